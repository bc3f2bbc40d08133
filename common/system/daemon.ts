/**
 * Starts and stops daemons. Each has a PID file, by which a later process finds it again.
 * `ChildDaemon` adds restarts for those that run only as long as this process does.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import {
  findProcess,
  recordPid,
  recordProcess,
  type StopOptions,
  stopProcess,
} from './processes.ts';
import { toolEnvironment } from './tools.ts';

export interface DaemonOptions {
  readonly pidFile: string;
  /** Omits the start time, for a PID file that scripts or older releases read. */
  readonly isPidPlain?: boolean;
  readonly cwd?: string;
  /** The whole environment. The default is `toolEnvironment`. */
  readonly env?: NodeJS.ProcessEnv;
  /** `log` appends to `logFile`. By default the output goes there, and the input is empty. */
  readonly stdio?: readonly ('ignore' | 'pipe' | 'log' | number)[];
  /** Without a log file, the output is discarded. */
  readonly logFile?: string;
}

/** The daemon does not keep this process alive. A failed start is an `error` event. */
export function startDaemon(command: readonly string[], options: DaemonOptions): ChildProcess {
  const { pidFile, cwd, env = toolEnvironment, logFile } = options;
  const [program = '', ...args] = command;
  const log = logFile === undefined ? 'ignore' : fs.openSync(logFile, 'a', 0o600);
  try {
    const streams = options.stdio ?? (['ignore', 'log', 'log'] as const);
    const stdio = streams.map((stream) => (stream === 'log' ? log : stream));
    const child = spawn(program, args, { cwd, env, stdio, detached: true });
    child.unref();
    const record = options.isPidPlain ? recordPid : recordProcess;
    if (child.pid !== undefined) record(pidFile, child.pid);
    return child;
  } finally {
    if (log !== 'ignore') fs.closeSync(log);
  }
}

/** Removes the PID file too. Returns false, and keeps the file, if the daemon survives SIGKILL. */
export async function stopDaemon(pidFile: string, options: StopOptions): Promise<boolean> {
  const pid = findProcess(pidFile);
  if (pid !== undefined && !(await stopProcess(pid, options))) return false;
  fs.rmSync(pidFile, { force: true });
  return true;
}
