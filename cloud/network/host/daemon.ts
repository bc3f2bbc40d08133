/**
 * One daemon that outlives this process: started detached with a pid file, found again by it, ended on request.
 * A pid is believed only when that process really runs this program on this folder.
 *
 * One that guests cannot do without for a moment has a second process of its own program beside it (`--monitor` of Open vSwitch), which starts it
 * again when it crashes, also while this process is not there. It gives up after any other end; that is for `ensure`.
 */

import { join } from 'node:path';
import { type Clock, Failure } from '#common';
import { commandLineOf, findProcess, parentPidOf, stopProcess } from '#common/system/processes';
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
    const { pidFile, plan } = this;
    return findProcess(pidFile, (line) => line.includes(plan.program) && line.includes(pidFile));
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
    return commandLineOf(monitor).startsWith(title) ? monitor : undefined;
  }

  /** While there is a process to ask. */
  private noteMonitor(): void {
    const { pid } = this;
    if (pid !== undefined) this.lastMonitor = parentPidOf(pid);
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

  /** Waits until the process has exited. `terminate` replaces SIGTERM, unless it returns false. */
  async stop(terminate?: () => Promise<unknown>): Promise<void> {
    await this.endMonitor();
    const { pid, clock } = this;
    if (pid === undefined) return;
    if (await stopProcess(pid, { clock, terminate, graceMs: endMs, killMs: endMs })) return;
    const message = `${this.plan.program} did not exit after SIGKILL: check dmesg for a blocked process`;
    throw new Failure('busy', 'daemon-stays', message, { facts: { pid } });
  }

  /** The monitor could start another daemon, and ignores other signals while it waits. */
  private async endMonitor(): Promise<void> {
    const { monitor, clock } = this;
    if (monitor !== undefined) await stopProcess(monitor, { clock, killMs: endMs });
  }
}
