/**
 * One daemon that outlives this process: started detached with a pid file, found again by it, ended on request.
 * A pid is believed only when that process really runs this program on this folder.
 *
 * One that guests cannot do without for a moment has a second process of its own program beside it (`--monitor` of Open vSwitch), which starts it
 * again when it crashes, also while this process is not there. It gives up after any other end; that is for `ensure`.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { type Clock, Failure } from '#common';
import { run } from './commands.ts';

export interface DaemonPlan {
  readonly name: string;
  readonly program: string;
  readonly args: readonly string[];
  /** Where its pid, its control socket and its log are. */
  readonly folder: string;
  readonly namespace?: string | undefined;
  /** Crashes are for its monitor. */
  readonly monitored?: boolean;
}

const endMs = 5_000;
const stepMs = 50;
const comesBackMs = 2_000;

export class Daemon {
  readonly plan: DaemonPlan;
  private readonly clock: Clock;
  private starting: Promise<void> | undefined;
  private lastMonitor: number | undefined;
  private awaySinceMs: number | undefined;

  constructor(plan: DaemonPlan, clock: Clock) {
    this.plan = plan;
    this.clock = clock;
  }

  private get pidFile(): string {
    return join(this.plan.folder, `${this.plan.name}.pid`);
  }

  /** The running process, if it is ours. */
  get pid(): number | undefined {
    try {
      const pid = Number(fs.readFileSync(this.pidFile, 'utf8').trim());
      const line = commandLine(pid);
      return line.includes(this.plan.program) && line.includes(this.pidFile) ? pid : undefined;
    } catch {
      // There is no pid file.
      return undefined;
    }
  }

  /** Starts it unless it runs; ready when this returns. Of several who ask at once, one is told that it was started. */
  async ensure(): Promise<'ran' | 'started'> {
    if (this.starting === undefined) {
      if (this.isThere()) return 'ran';
      this.starting = this.start().finally(() => {
        this.starting = undefined;
      });
      await this.starting;
      return 'started';
    }
    await this.starting;
    return 'ran';
  }

  /**
   * Its monitor starts it again at once, but waits for ten seconds when the last crash was not long ago. That is too long for guests: whoever looks
   * after it has been away for two starts it.
   */
  private isThere(): boolean {
    if (this.pid !== undefined) {
      this.awaySinceMs = undefined;
      return true;
    }
    const nowMs = this.clock.monotonicMs();
    this.awaySinceMs ??= nowMs;
    return nowMs - this.awaySinceMs < comesBackMs && this.monitor !== undefined;
  }

  /** The process that starts it again after a crash, as long as there is one. */
  private get monitor(): number | undefined {
    if (this.plan.monitored !== true) return undefined;
    this.noteMonitor();
    const monitor = this.lastMonitor;
    if (monitor === undefined) return undefined;
    // One that was started by an earlier version has another parent.
    const title = `${this.plan.program}: monitoring`;
    return commandLine(monitor).startsWith(title) ? monitor : undefined;
  }

  /** While there is a process to ask. */
  private noteMonitor(): void {
    const { pid } = this;
    if (pid !== undefined) this.lastMonitor = parentOf(pid);
  }

  private async start(): Promise<void> {
    const { program, args, folder, name, namespace, monitored } = this.plan;
    await this.endMonitor();
    await run(
      program,
      [
        ...args,
        '--detach',
        ...(monitored === true ? ['--monitor'] : []),
        `--pidfile=${this.pidFile}`,
        `--log-file=${join(folder, `${name}.log`)}`,
        '-vconsole:off',
        '-vsyslog:off',
        '-vfile:warn',
      ],
      {
        namespace,
        env: { OVS_RUNDIR: folder, OVN_RUNDIR: folder, OVS_LOGDIR: folder, OVN_LOGDIR: folder },
      },
    );
    this.noteMonitor();
  }

  /** Ends it, by a signal unless `end` knows a better way, and waits until it is gone. */
  async stop(end?: () => Promise<unknown>): Promise<void> {
    await this.endMonitor();
    const { pid } = this;
    if (pid === undefined) return;
    if (end === undefined || (await end()) === false) process.kill(pid, 'SIGTERM');
    // Its pid file goes first, the process and its devices later.
    if (await this.gone(pid, endMs)) return;
    process.kill(pid, 'SIGKILL');
    if (!(await this.gone(pid, endMs)))
      throw new Failure(
        'busy',
        'daemon-stays',
        `${this.plan.program} did not exit after SIGKILL: check dmesg for a blocked process`,
        {
          facts: { pid },
        },
      );
  }

  /** It might start another. It hears no other signal while it waits. */
  private async endMonitor(): Promise<void> {
    const { monitor } = this;
    if (monitor === undefined) return;
    process.kill(monitor, 'SIGKILL');
    await this.gone(monitor, endMs);
  }

  private async gone(pid: number, withinMs: number): Promise<boolean> {
    const until = this.clock.monotonicMs() + withinMs;
    while (commandLine(pid) !== '') {
      if (this.clock.monotonicMs() > until) return false;
      await this.clock.sleep(stepMs);
    }
    return true;
  }
}

/** Empty when there is no such process any more, and when it has ended and nobody has asked after it yet. */
export function commandLine(pid: number): string {
  try {
    return fs.readFileSync(`/proc/${pid}/cmdline`, 'utf8');
  } catch {
    return '';
  }
}

export function parentOf(pid: number): number | undefined {
  try {
    const [, parent] = /^PPid:\t(\d+)$/m.exec(fs.readFileSync(`/proc/${pid}/status`, 'utf8')) ?? [];
    return parent === undefined ? undefined : Number(parent);
  } catch {
    // It ended just now.
    return undefined;
  }
}
