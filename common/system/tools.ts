/** Runs system programs: tools that finish, and daemons that a later process must find again. */
import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import { Failure, systemCodeOf } from '../failure.ts';
import { ifThere } from '../if-there.ts';
import { systemPath } from './distribution.ts';

export interface ToolOptions {
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}

export const toolEnvironment = { PATH: systemPath, LC_ALL: 'C' } as const;

/** Returns standard output, of at most 1 MiB. The failure has the end of standard error, and never the arguments. */
export function runTool(
  [program = '', ...args]: readonly string[],
  { env, timeoutMs = 60_000, ...options }: ToolOptions = {},
): Promise<string> {
  const all = { ...options, env: { ...toolEnvironment, ...env }, timeout: timeoutMs };
  return new Promise((resolve, reject) => {
    execFile(program, args, { ...all, killSignal: 'SIGKILL' }, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      const message = stderr.trim().slice(-500).replaceAll('\n', ' ');
      reject(
        new Failure(
          'unreachable',
          'tool-failed',
          message || `${program} ended with ${error.signal ?? error.code}`,
        ),
      );
    }).stdin?.end();
  });
}

/** Several tools for one fork of this process. Values reach the script only as variables. */
export const runScript = (script: string, options: ToolOptions): Promise<string> =>
  runTool(['sh', '-euc', script], options);

/** Records the start time too, because process IDs are reused. The file must not outlive a reboot. */
export function recordProcess(file: string, pid: number): void {
  fs.writeFileSync(file, `${pid} ${startTimeOf(pid)}`, { mode: 0o600 });
}

/** The recorded process, if it still runs. */
export function findProcess(file: string): number | undefined {
  const [pid, startTime] = ifThere(() => fs.readFileSync(file, 'utf8'))?.split(' ') ?? [];
  return startTime !== undefined && startTimeOf(Number(pid)) === startTime
    ? Number(pid)
    : undefined;
}

export function signalProcess(file: string, signal: string | number): void {
  const pid = findProcess(file);
  if (pid !== undefined) unlessExited(() => process.kill(pid, signal));
}

/** A file of `/proc/PID`; empty if the process has exited. */
export const readProcessFile = (pid: number, name: string): string =>
  unlessExited(() => fs.readFileSync(`/proc/${pid}/${name}`, 'latin1')) ?? '';

function startTimeOf(pid: number): string | undefined {
  const stat = readProcessFile(pid, 'stat');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  // The first thread is a zombie also while others still run.
  return fields[0] === 'Z' && fields[17] === '1' ? undefined : fields[19];
}

function unlessExited<T>(work: () => T): T | undefined {
  try {
    return ifThere(work);
  } catch (error) {
    if (systemCodeOf(error) !== 'ESRCH') throw error;
    return undefined;
  }
}
