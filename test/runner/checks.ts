/** The type checker and the linter. */
import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { print } from '../../cli/commands/options.ts';
import { findUnchecked } from './passed-lint.ts';
import { root } from './test-files.ts';

export interface Check {
  readonly name: string;
  readonly passed: boolean;
  readonly output: string;
}

/** The launcher's cache belongs to this user, even when root tests another user's clone. */
const cacheFile = (name: string) => join(process.env.NODE_COMPILE_CACHE ?? '.cache', name);

/** Sequential, because the tests run at the same time. */
export async function runChecks(): Promise<Check[]> {
  // Each further checker would repeat most of the work of the first.
  const types = (project: string, name: string) => [
    ...['--noEmit', '--checkers', '1', '-p', project],
    ...['--tsBuildInfoFile', cacheFile(`${name}.tsbuildinfo`)],
  ];
  return [
    await lint(),
    await check('types', 'tsc', types('.', 'types')),
    await check('dashboard types', 'tsc', types('dashboard', 'dashboard')),
  ];
}

async function lint(): Promise<Check> {
  const { paths, notePassed } = findUnchecked(cacheFile('passed-lint.txt'));
  // Without a path, it would check the whole tree.
  const args = ['check', '--error-on-warnings', '--no-errors-on-unmatched', 'biome.json', ...paths];
  const result = await check('format and lint', 'biome', args);
  if (result.passed) notePassed();
  return result;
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
