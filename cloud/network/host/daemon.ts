/**
 * An Open vSwitch or OVN daemon. It detaches and writes its PID file itself, and outlives this
 * process.
 *
 * A daemon that guests depend on runs with `--monitor`: a second process restarts it after a crash,
 * also while Pileus is down. After any other exit, `ensure` restarts it.
 */

import { join } from 'node:path';
import { type Clock, Failure } from '#common';
import { commandLineOf, findProcess, parentPidOf, stopProcess } from '#common/system/processes';
import { run } from './commands.ts';

export interface OvsDaemonPlan {
  readonly name: string;
  readonly program: string;
  readonly args: readonly string[];
  /** Holds its PID file, control socket and log. */
  readonly folder: string;
  readonly namespace?: string | undefined;
  readonly monitored?: boolean;
}

const endMs = 5_000;
const restartGraceMs = 2_000;

export class OvsDaemon {
  readonly plan: OvsDaemonPlan;
  private readonly clock: Clock;
  private starting: Promise<void> | undefined;
  private lastMonitor: number | undefined;
  private downSinceMs: number | undefined;

  constructor(plan: OvsDaemonPlan, clock: Clock) {
    this.plan = plan;
    this.clock = clock;
  }

  private get pidFile(): string {
    return join(this.plan.folder, `${this.plan.name}.pid`);
  }

  /** Undefined unless the process runs this program with this PID file. */
  get pid(): number | undefined {
    const { pidFile, plan } = this;
    return findProcess(pidFile, (line) => line.includes(plan.program) && line.includes(pidFile));
  }

  /** Starts the daemon unless it runs. Only one of several concurrent callers gets `started`. */
  async ensure(): Promise<'ran' | 'started'> {
    if (this.starting === undefined) {
      if (this.isRunning()) return 'ran';
      this.starting = this.start().finally(() => {
        this.starting = undefined;
      });
      await this.starting;
      return 'started';
    }
    await this.starting;
    return 'ran';
  }

  /** Down for 2 s counts as missing: the monitor's delay of 10 s is too long for guests. */
  private isRunning(): boolean {
    if (this.pid !== undefined) {
      this.downSinceMs = undefined;
      return true;
    }
    const nowMs = this.clock.monotonicMs();
    this.downSinceMs ??= nowMs;
    return nowMs - this.downSinceMs < restartGraceMs && this.monitor !== undefined;
  }

  private get monitor(): number | undefined {
    if (this.plan.monitored !== true) return undefined;
    this.noteMonitor();
    const monitor = this.lastMonitor;
    if (monitor === undefined) return undefined;
    // A daemon that an earlier release started has no monitor as its parent.
    const title = `${this.plan.program}: monitoring`;
    return commandLineOf(monitor).startsWith(title) ? monitor : undefined;
  }

  /** The monitor can be found only while the daemon runs, as its parent. */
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
