/** Runs network tools with time and output limits, optionally in a network namespace. */

import * as fs from 'node:fs';
import { Failure, ifThere } from '#common';
import { sharesNamespace } from '#common/system/processes';
import { toolEnvironment, tryTool } from '#common/system/tools';

const timeoutMs = 20_000;
const outputBytesMax = 4 * 1024 * 1024;

export interface RunOptions {
  readonly namespace?: string | undefined;
  readonly env?: Readonly<Record<string, string>>;
}

export interface ToolInvocation {
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
  readonly outputBytesMax: number;
}

export interface ToolOutput {
  readonly stdout: string;
  readonly stderr: string;
  readonly failure?: string;
}

async function launchChild({ command, ...options }: ToolInvocation): Promise<ToolOutput> {
  const { stdout, stderr, failure } = await tryTool(command, { ...options, killSignal: 'SIGTERM' });
  return { stdout, stderr, ...(failure && { failure: failure.message }) };
}

let launcher = launchChild;

/** Changes how this whole process starts tools. Without an argument, it forks for each. */
export function launchToolsWith(launch = launchChild): void {
  launcher = launch;
}

export async function run(
  program: string,
  args: readonly string[],
  options: RunOptions = {},
): Promise<string> {
  const enter = options.namespace === undefined ? [] : ['ip', 'netns', 'exec', options.namespace];
  const command = [...enter, program, ...args];
  const env = { ...toolEnvironment, ...options.env };
  const { stdout, stderr, failure } = await launcher({ command, env, timeoutMs, outputBytesMax });
  if (failure === undefined) return stdout;
  const stderrTail = stderr.trim().split('\n').slice(-3).join(' ');
  throw new Failure(
    'unreachable',
    'network-tool-failed',
    `${program} failed: ${stderrTail || failure}`,
    {
      facts: { program, arguments: args.join(' ').slice(0, 300) },
    },
  );
}

export async function succeeds(
  program: string,
  args: readonly string[],
  options: RunOptions = {},
): Promise<boolean> {
  return await run(program, args, options).then(
    () => true,
    () => false,
  );
}

/** The arguments of `ip` that create a veth pair, with `inner` in `namespace` if one is given. */
export function addVethArgs(outer: string, inner: string, namespace: string | undefined): string[] {
  const target = namespace === undefined ? [] : ['netns', namespace];
  return ['link', 'add', outer, 'type', 'veth', 'peer', 'name', inner, ...target];
}

export const hasDevice = (device: string, namespace?: string): Promise<boolean> =>
  succeeds('ip', ['link', 'show', 'dev', device], { namespace });

/** The `statfs` type of a namespace file (`nsfs`). */
const namespaceType = 0x6e_73_66_73;

export const hasNamespace = (name: string): boolean =>
  ifThere(() => fs.statfsSync(`/run/netns/${name}`).type) === namespaceType;

/** Returns true if it was created. `inhabitant`, a process in it, restores a lost name. */
export async function ensureNamespace(name: string, inhabitant?: number): Promise<boolean> {
  if (hasNamespace(name)) return false;
  // A restart of the enclosing container leaves the names without their namespaces.
  fs.rmSync(`/run/netns/${name}`, { force: true });
  if (inhabitant !== undefined && sharesNamespace(inhabitant, 'net') === false)
    await run('ip', ['netns', 'attach', name, String(inhabitant)]);
  else await run('ip', ['netns', 'add', name]);
  return true;
}
