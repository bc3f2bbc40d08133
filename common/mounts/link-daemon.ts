/** Starts and stops the link of one folder. The link outlives this process, and serves `socket`. */
import { hash } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Clock } from '../clock.ts';
import { Cgroup } from '../confinement/cgroups.ts';
import { Failure } from '../failure.ts';
import { startDaemon, stopDaemon } from '../system/daemon.ts';
import { findProcess, signalProcess } from '../system/processes.ts';
import { pollUntil } from '../time/poll.ts';
import { LinkFiles } from './link/link-files.ts';

const linkMain = new URL('./link/link-main.ts', import.meta.url);
const linkFlags = ['--disable-warning=ExperimentalWarning', '--max-semi-space-size=2'];
/** The limits of the link, and of the tools that format and grow a file system. */
const limits = { memoryBytes: 2 ** 30, cpus: 2, tasks: 256 } as const;
const stopMs = 5_000;

export class LinkDaemon extends LinkFiles {
  private readonly clock: Clock;
  private readonly cgroup: Cgroup;

  constructor(folder: string, clock: Clock) {
    super(folder);
    this.clock = clock;
    this.cgroup = new Cgroup('helpers', `link-${hash('sha256', folder).slice(0, 24)}`);
  }

  get isRunning(): boolean {
    return findProcess(this.pid) !== undefined;
  }

  /** Why the requests of a running link wait or fail, as a clause. */
  get problem(): string | undefined {
    const { condition = 'connected', detail } = this.status ?? {};
    return {
      connected: undefined,
      full: 'the cloud is full',
      unreachable: `no gateway opens the volume (${detail})`,
      revoked: 'its export has been revoked',
      outdated: 'another host has the volume, or the volume was restored. See pileus volume show',
    }[condition];
  }

  /** Runs a command in the link's cgroup. */
  get prefix(): string[] {
    return this.cgroup.ensure(limits);
  }

  /** Connects to the `source` that was written. Returns the volume's size. */
  async start(): Promise<number> {
    const command = [process.execPath, ...linkFlags, fileURLToPath(linkMain), this.folder];
    const options = { pidFile: this.pid, logFile: this.log };
    await once(startDaemon([...this.prefix, ...command], options), 'spawn');
    // The link limits each attempt, and exits after the last.
    const hasSettled = () => !!this.status?.sizeBytes || !this.isRunning;
    await pollUntil({ clock: this.clock, everyMs: 10, limitMs: Infinity }, hasSettled);
    const { condition, detail, sizeBytes = 0 } = this.status ?? {};
    if (sizeBytes > 0) return sizeBytes;
    if (condition !== 'revoked')
      throw unreachable(detail ?? (fs.readFileSync(this.log, 'utf8').slice(-300) || 'interrupted'));
    const message = `The export has been revoked, or its address is wrong (${detail}). Export the volume again`;
    throw new Failure('denied', 'export-revoked', message);
  }

  /**
   * Without `force`, the gateway learns that its client has stopped, and the call fails while the
   * link cannot store its unflushed writes. The link then keeps trying, and exits once it has
   * stored them.
   */
  async stop({ force = false } = {}): Promise<void> {
    if (!force) await this.leave();
    await stopDaemon(this.pid, { clock: this.clock, killMs: stopMs });
  }

  private async leave(): Promise<void> {
    signalProcess(this.pid, 'SIGTERM');
    const polling = { clock: this.clock, everyMs: 10, limitMs: stopMs };
    while (!(await pollUntil(polling, () => !this.isRunning))) {
      const { problem, status } = this;
      if (status?.keepsWrites !== true) return;
      if (problem !== undefined) throw writesWait('the volume', problem);
    }
  }

  /** Follows `stop`, once the other processes of its cgroup have ended. The folder stays. */
  async remove(): Promise<void> {
    await this.cgroup.remove(this.clock);
    for (const name of ['status', 'source']) fs.rmSync(join(this.folder, name), { force: true });
  }
}

export const unreachable = (cause: string) =>
  new Failure(
    'unreachable',
    'export-unreachable',
    `The volume could not be opened: ${cause}. Check the export and pileus status`,
  );

export const writesWait = (device: string, cause: string) =>
  new Failure(
    'busy',
    'mount-busy',
    `The writes to ${device} wait, because ${cause}. Check pileus status, and then repeat this command. With --force they are lost`,
  );
