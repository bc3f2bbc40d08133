/** A daemon that runs as a child of this process, with a bounded log and restarts that back off. */
import type { ChildProcess } from 'node:child_process';
import * as fs from 'node:fs';
import type { Clock } from '../clock.ts';
import { ifThere } from '../if-there.ts';
import type { Logger } from '../log.ts';
import { startDaemon } from './daemon.ts';
import { systemPath } from './distribution.ts';
import { signalProcess, stopProcess } from './processes.ts';

export interface DaemonCommand {
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

interface DaemonParts {
  readonly name: string;
  readonly pidFile: string;
  readonly logFile: string;
  readonly clock: Clock;
  readonly log: Logger;
  /** The time between SIGTERM and SIGKILL. */
  readonly graceMs: number;
}

const logBytesMax = 8 * 1024 ** 2;
const steadyMs = 20_000;
const pauseMsMax = 10_000;

export class ChildDaemon {
  private readonly parts: DaemonParts;
  private running: { readonly child: ChildProcess; readonly ended: Promise<void> } | undefined;
  private identity: string | undefined;
  private startedMs = 0;
  private failures = 0;
  private lastEnd = '';

  constructor(parts: DaemonParts) {
    this.parts = parts;
  }

  get problem(): string | undefined {
    return this.failures < 2
      ? undefined
      : `${this.parts.name} keeps exiting (${this.lastEnd}); see ${this.parts.logFile}`;
  }

  get isCrashLooping(): boolean {
    return this.running === undefined && this.failures >= 5;
  }

  /** Starts the daemon unless it runs, and restarts it when `identity` has changed. */
  async ensure(identity: string, prepare: () => Promise<DaemonCommand>): Promise<void> {
    if (identity !== this.identity) await this.stop();
    this.identity = identity;
    const sinceMs = this.parts.clock.monotonicMs() - this.startedMs;
    if (this.running === undefined) {
      if (sinceMs >= Math.min(pauseMsMax, 1_000 * this.failures)) this.start(await prepare());
    } else if (sinceMs > steadyMs) this.failures = 0;
    await rotateIfFull(this.parts.logFile);
  }

  async stop(): Promise<void> {
    const { running } = this;
    const { pidFile, clock, graceMs } = this.parts;
    this.running = undefined;
    this.failures = 0;
    if (running?.child.pid === undefined) {
      // The child of an earlier process that crashed may still be shutting down.
      signalProcess(pidFile, 'SIGKILL');
      return fs.rmSync(pidFile, { force: true });
    }
    await stopProcess(running.child.pid, { clock, graceMs, killMs: 0 });
    await running.ended;
  }

  /** For a daemon that hangs. `ensure` starts it again. */
  kill(): void {
    this.running?.child.kill('SIGKILL');
  }

  private start({ command, env }: DaemonCommand): void {
    const { name, pidFile, logFile, clock, log } = this.parts;
    // The daemon gets its own session, so that Ctrl-C in a terminal does not stop daemons out of
    // order.
    const child = startDaemon(command, {
      pidFile,
      logFile,
      cwd: '/',
      env: { PATH: systemPath, LANG: 'C.UTF-8', ...env },
    });
    child.ref();
    const ended = new Promise<string>((resolve) => {
      child.on('error', (error) => resolve(error.message));
      child.once('exit', (status, signal) => resolve(signal ?? `status ${status}`));
    }).then((how) => {
      if (this.running?.child !== child) return;
      this.running = undefined;
      this.failures++;
      this.lastEnd = how;
      log.warn({ how }, `${name} exited`);
    });
    this.running = { child, ended };
    this.startedMs = clock.monotonicMs();
  }
}

/** Copies and truncates, because the daemon keeps the file open. */
async function rotateIfFull(logFile: string): Promise<void> {
  if ((ifThere(() => fs.statSync(logFile).size) ?? 0) < logBytesMax) return;
  await fs.promises.copyFile(logFile, `${logFile}.1`).finally(() => fs.truncateSync(logFile));
}
