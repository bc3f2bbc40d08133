/** The type checker and the linter. */
import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { print } from '../commands/options.ts';
import { root } from './test-files.ts';

export interface Check {
  readonly name: string;
  readonly passed: boolean;
  readonly output: string;
}

/** Sequential, because the tests run at the same time. */
export async function runChecks(): Promise<Check[]> {
  // Each further checker would repeat most of the work of the first.
  const types = (project: string, name: string) => [
    ...['--noEmit', '--checkers', '1', '-p', project],
    // The launcher's cache belongs to this user, even when root tests another user's clone.
    ...[
      '--tsBuildInfoFile',
      join(process.env.NODE_COMPILE_CACHE ?? '.cache', `${name}.tsbuildinfo`),
    ],
  ];
  return [
    await check('format and lint', 'biome', ['check', '--error-on-warnings', '.']),
    await check('types', 'tsc', types('.', 'types')),
    await check('dashboard types', 'tsc', types('dashboard', 'dashboard')),
  ];
}

async function check(name: string, tool: string, args: readonly string[]): Promise<Check> {
  const child = spawn(join(root, 'node_modules/.bin', tool), args, {
    cwd: root,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const pieces: Buffer[] = [];
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (piece: Buffer) => pieces.push(piece));
  const { status, description } = await waitForProcess(child);
  const output = Buffer.concat(pieces).toString();
  print(`── ${name}: ${status === 0 ? 'passed' : `failed\n${output.trimEnd()}`}`);
  return { name, passed: status === 0, output: `${output}${tool} ${description}` };
}

export interface ProcessExit {
  readonly status: number | undefined;
  readonly description: string;
}

export const waitForProcess = (child: ChildProcess): Promise<ProcessExit> =>
  new Promise((resolve) => {
    child.on('error', (error) => resolve({ status: undefined, description: error.message }));
    child.on('close', (status, signal) =>
      resolve({ status: status ?? undefined, description: `ended with ${signal ?? status}` }),
    );
  });
