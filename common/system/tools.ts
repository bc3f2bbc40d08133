/** Runs a system program to its end and collects its output. Daemons are in `daemon.ts`. */

import { type ChildProcess, execFile, spawnSync } from 'node:child_process';
import { Socket } from 'node:net';
import { systemClock } from '../clock.ts';
import { Failure } from '../failure.ts';
import { systemPath } from './distribution.ts';
import { operatorEnvironment } from './environment.ts';

export interface ToolOptions {
  readonly env?: Readonly<Record<string, string | undefined>> | undefined;
  /** Adds `env` to the operator's environment, and not to `toolEnvironment`. */
  readonly inheritsEnvironment?: boolean;
  readonly cwd?: string | undefined;
  /** Runs the tool as this user and group. Needs root. */
  readonly user?: { readonly uid: number; readonly gid: number } | undefined;
  /** Standard input, which is otherwise empty. */
  readonly input?: string | Uint8Array | undefined;
  /** For each of standard output and standard error. The default is 1 MiB. */
  readonly outputBytesMax?: number;
  /** The default is one minute. `Infinity` sets no limit. */
  readonly timeoutMs?: number;
  /** Sent at a limit. The default is SIGKILL. */
  readonly killSignal?: NodeJS.Signals;
  readonly signal?: AbortSignal | undefined;
  /** This process may exit while the tool runs. Not for the blocking functions. */
  readonly isBackground?: boolean;
}

export interface ToolResult<Output = string> {
  readonly stdout: Output;
  readonly stderr: string;
  /** Undefined if the tool did not start or was killed. */
  readonly status: number | undefined;
  /**
   * Undefined after exit status 0. The message is the end of standard error, and never has the
   * arguments. The facts are `status`, `stderr` and `reason`: a signal, or a code like `ENOENT`.
   */
  readonly failure: Failure | undefined;
}

export const toolEnvironment = { PATH: systemPath, LC_ALL: 'C' } as const;

/** Returns standard output, or fails with `tool-failed`. */
export const runTool = async (command: readonly string[], options?: ToolOptions): Promise<string> =>
  outputOf(await tryTool(command, options));

export const runToolBinary = async (
  command: readonly string[],
  options?: ToolOptions,
): Promise<Buffer> => outputOf(await execute(command, options));

/** Blocks the event loop, so it is for commands and for startup only. */
export const runToolSync = (command: readonly string[], options?: ToolOptions): string =>
  outputOf(tryToolSync(command, options));

/** Several tools for one fork of this process. Values reach the script only as variables. */
export const runScript = (script: string, options: ToolOptions): Promise<string> =>
  runTool(['sh', '-euc', script], options);

/** Returns the failure in the result, for tools whose status or output matters in any case. */
export async function tryTool(
  command: readonly string[],
  options?: ToolOptions,
): Promise<ToolResult> {
  const result = await execute(command, options);
  return { ...result, stdout: result.stdout.toString() };
}

export function tryToolSync(
  [program = '', ...args]: readonly string[],
  options: ToolOptions = {},
): ToolResult {
  const child = spawnSync(program, args, { ...spawnOptions(options), input: options.input });
  const { error, signal, status } = child;
  const reason = signal ?? (error && 'code' in error ? String(error.code) : undefined);
  const [stdout, stderr] = [String(child.stdout ?? ''), String(child.stderr ?? '')];
  // A tool may succeed without reading its input.
  return resultOf(program, stdout, stderr, reason === 'EPIPE' ? status : (reason ?? status));
}

/** The cause of a script's failure: its last line of standard error, or how it ended. */
export const lastErrorLine = ({ stderr, failure }: ToolResult): string =>
  stderr.trim().split('\n').at(-1) || (failure?.message ?? '');

function execute(
  [program = '', ...args]: readonly string[],
  options: ToolOptions = {},
): Promise<ToolResult<Buffer>> {
  const all = { ...spawnOptions(options), signal: options.signal, encoding: 'buffer' as const };
  return new Promise((resolve) => {
    const timeout = options.isBackground ? 0 : all.timeout;
    const child = execFile(program, args, { ...all, timeout }, (error, stdout, stderr) => {
      const end = error === null ? 0 : (error.signal ?? error.code ?? null);
      resolve(resultOf(program, stdout, stderr.toString(), end));
    });
    if (options.isBackground) unref(child, all);
    // The pipe breaks if the tool exits without reading. Its exit status decides the result.
    child.stdin?.on('error', () => undefined).end(options.input);
  });
}

/** The pipes and the timer of `execFile` would keep this process alive too. */
function unref(
  child: ChildProcess,
  { timeout, killSignal }: ReturnType<typeof spawnOptions>,
): void {
  child.unref();
  for (const pipe of child.stdio) if (pipe instanceof Socket) pipe.unref();
  if (timeout > 0)
    child.once('close', systemClock.after(timeout, () => child.kill(killSignal)).cancel);
}

function spawnOptions(options: ToolOptions) {
  const { timeoutMs = 60_000, outputBytesMax = 1024 * 1024, killSignal = 'SIGKILL' } = options;
  const base = options.inheritsEnvironment ? operatorEnvironment() : toolEnvironment;
  return {
    cwd: options.cwd,
    uid: options.user?.uid,
    gid: options.user?.gid,
    env: { ...base, ...options.env },
    timeout: Number.isFinite(timeoutMs) ? Math.ceil(timeoutMs) : 0,
    maxBuffer: outputBytesMax,
    killSignal,
  };
}

/** `end` is the exit status, a signal or an error code. */
function resultOf<Output>(
  program: string,
  stdout: Output,
  stderr: string,
  end: number | string | null,
): ToolResult<Output> {
  const status = typeof end === 'number' ? end : undefined;
  if (status === 0) return { stdout, stderr, status, failure: undefined };
  const tail = stderr.trim().slice(-500);
  const message = tail.replaceAll('\n', ' ') || `${program} ended with ${end}`;
  const facts = { status, reason: typeof end === 'string' ? end : undefined, stderr: tail };
  const failure = new Failure('unreachable', 'tool-failed', message, { facts, worded: true });
  return { stdout, stderr, status, failure };
}

function outputOf<Output>({ stdout, failure }: ToolResult<Output>): Output {
  if (failure !== undefined) throw failure;
  return stdout;
}
