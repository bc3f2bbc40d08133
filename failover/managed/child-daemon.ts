/** A daemon that runs as a child of the data plane, with a bounded log and restarts that back off. */
import { type ChildProcess, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { type Clock, ifThere, type Logger } from '#common';
import { systemPath } from '#common/system/distribution';
import { type DataFolder, startTimeOf } from '#membership/folder/data-folder';

export interface Launch {
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

interface DaemonParts {
  readonly name: string;
  readonly folder: DataFolder;
  readonly clock: Clock;
  readonly log: Logger;
  /** It is killed this long after SIGTERM. */
  readonly stopMsMax: number;
}

const logBytesMax = 8 * 1024 ** 2;
const steadyMs = 20_000;
const pauseMsMax = 10_000;

export class ChildDaemon {
  private readonly parts: DaemonParts;
  private readonly logPath: string;
  private readonly pidPath: string;
  private running: { readonly child: ChildProcess; readonly ended: Promise<void> } | undefined;
  private identity: string | undefined;
  private startedMs = 0;
  private failures = 0;
  private lastEnd = '';

  constructor(parts: DaemonParts) {
    this.parts = parts;
    this.logPath = parts.folder.path('log', `${parts.name}.log`);
    this.pidPath = parts.folder.path('run', `${parts.name}.pid`);
  }

  get problem(): string | undefined {
    return this.failures < 2
      ? undefined
      : `${this.parts.name} keeps exiting (${this.lastEnd}); see ${this.logPath}`;
  }

  get isCrashLooping(): boolean {
    return this.running === undefined && this.failures >= 5;
  }

  /** Starts the daemon unless it runs, and restarts it when `identity` has changed. */
  async ensure(identity: string, prepare: () => Promise<Launch>): Promise<void> {
    if (identity !== this.identity) await this.stop();
    this.identity = identity;
    const sinceMs = this.parts.clock.monotonicMs() - this.startedMs;
    if (this.running === undefined) {
      if (sinceMs >= Math.min(pauseMsMax, 1_000 * this.failures)) this.start(await prepare());
    } else if (sinceMs > steadyMs) this.failures = 0;
    if ((ifThere(() => fs.statSync(this.logPath).size) ?? 0) < logBytesMax) return;
    await fs.promises
      .copyFile(this.logPath, `${this.logPath}.1`)
      .finally(() => fs.truncateSync(this.logPath));
  }

  async stop(): Promise<void> {
    const { running } = this;
    this.running = undefined;
    this.failures = 0;
    if (running === undefined) return this.killLeftover();
    running.child.kill('SIGTERM');
    const limit = this.parts.clock.after(this.parts.stopMsMax, () => running.child.kill('SIGKILL'));
    await running.ended;
    limit.cancel();
  }

  /** For one that hangs. `ensure` starts it again. */
  kill(): void {
    this.running?.child.kill('SIGKILL');
  }

  private start({ command: [program = '', ...args], env }: Launch): void {
    const { name, clock, log } = this.parts;
    const output = fs.openSync(this.logPath, 'a', 0o600);
    // Detached, so that Ctrl-C in a terminal does not stop the daemons out of order.
    const child = spawn(program, args, {
      cwd: '/',
      detached: true,
      stdio: ['ignore', output, output],
      env: { PATH: systemPath, LANG: 'C.UTF-8', ...env },
    });
    fs.closeSync(output);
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
    if (child.pid !== undefined)
      fs.writeFileSync(this.pidPath, `${child.pid} ${startTimeOf(child.pid)}\n`);
  }

  /** The child of a data plane that crashed may still be shutting down. */
  private killLeftover(): void {
    const [pid, started] =
      ifThere(() => fs.readFileSync(this.pidPath, 'utf8'))
        ?.trim()
        .split(' ') ?? [];
    if (started === undefined) return;
    if (startTimeOf(Number(pid)) === started) process.kill(Number(pid), 'SIGKILL');
    fs.rmSync(this.pidPath);
  }
}
