/**
 * An NBD export as a regular file, for programs that do not speak NBD: nbdfuse →
 * qemu-storage-daemon → the server. nbdfuse turns fsync into FLUSH and hole punching into TRIM.
 * QEMU reconnects and resends requests. Both daemons outlive this process, unless it stops them.
 *
 * Only child processes may touch the file: this process may be the NBD server, and would wait for
 * itself.
 */

import { hash } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Clock } from '../clock.ts';
import { Cgroup } from '../confinement/cgroups.ts';
import { Failure } from '../failure.ts';
import { pollUntil } from '../time/poll.ts';
import { startDaemon } from './daemon.ts';
import { loopDevicesOn } from './loop-devices.ts';
import { findProcess, signalProcess } from './processes.ts';
import { runScript, runTool } from './tools.ts';

export interface NbdExport {
  readonly socketPath: string;
  /** A secret, which never appears on a command line. */
  readonly exportName: string;
  readonly readOnly: boolean;
  /** The file accepts writes, and keeps them in its folder until it is closed. */
  readonly overlay?: boolean;
  /**
   * The socket serves the export under the empty name and never disconnects, so QEMU is left out.
   */
  readonly isLasting?: boolean;
}

type Execute = (command: string, values?: object) => Promise<unknown>;

const reconnectS = 3_600;
const openMs = 60_000;
const leaveMs = 5_000;
const daemons = ['nbdfuse', 'qemu-storage-daemon'] as const;
/**
 * The limits of both daemons. QEMU holds up to 16 requests, and FUSE sends at most 1 MiB in one.
 */
const limits = { memoryBytes: 512 * 2 ** 20, cpus: 2, tasks: 256 } as const;

export class NbdFile {
  readonly path: string;
  /** Serves the export under the empty name, and survives a reconnection. */
  readonly socketPath: string;
  private readonly folder: string;
  private readonly clock: Clock;
  private readonly cgroup: Cgroup;

  /** `folder` is created and removed with the file. It belongs under `/run`. */
  constructor(folder: string, clock: Clock) {
    this.folder = folder;
    this.clock = clock;
    this.cgroup = new Cgroup('helpers', `disk-${hash('sha256', folder).slice(0, 24)}`);
    this.path = join(folder, 'mount', 'disk');
    this.socketPath = join(folder, 'socket');
  }

  get isOpen(): boolean {
    const started = daemons.map((name) => join(this.folder, name)).filter(fs.existsSync);
    return (
      fs.existsSync(join(this.folder, 'ready')) &&
      started.every((pidFile) => findProcess(pidFile) !== undefined)
    );
  }

  get isServed(): boolean {
    return findProcess(join(this.folder, 'qemu-storage-daemon')) !== undefined;
  }

  async open(source: NbdExport): Promise<void> {
    if (!this.isOpen) await this.begin(source, () => this.mount(source));
  }

  /** Offers the export only on `socketPath`, without the file. */
  serve(source: NbdExport): Promise<void> {
    return this.begin(source, async () => {});
  }

  /** The loop devices on the file, or on `device`. Neither the file nor the device is accessed. */
  loopDevices(device?: string): string[] {
    return loopDevicesOn(
      (file) => file.startsWith(`${this.folder}/`) || (!!device && file === device),
    );
  }

  /** Fails all waiting and later I/O. */
  disconnect(): void {
    for (const name of daemons) signalProcess(join(this.folder, name), 'SIGKILL');
  }

  /**
   * Lets QEMU tell the server that its client has stopped. Gives up if the server is unreachable.
   */
  async leave(): Promise<void> {
    signalProcess(join(this.folder, 'nbdfuse'), 'SIGKILL');
    signalProcess(join(this.folder, 'qemu-storage-daemon'), 'SIGTERM');
    await pollUntil({ clock: this.clock, everyMs: 10, limitMs: leaveMs }, () => !this.isServed);
  }

  /** Does not flush. */
  async close(): Promise<void> {
    if (!fs.existsSync(this.folder)) return;
    this.disconnect();
    // The file may be unmounted already. If it stays mounted, the removal fails.
    await runScript('umount -lc "$folder/mount" || true; rm -rf --one-file-system "$folder"', {
      env: { folder: this.folder },
    });
    await this.cgroup.remove(this.clock);
  }

  private async begin(source: NbdExport, then: () => Promise<void>): Promise<void> {
    await this.close();
    fs.mkdirSync(join(this.folder, 'mount'), { recursive: true, mode: 0o700 });
    const deadline = this.clock.after(openMs, () => this.disconnect());
    try {
      if (source.isLasting !== true) await this.connect(source);
      await then();
    } catch (error) {
      await this.close();
      throw error;
    } finally {
      deadline.cancel();
    }
  }

  private async connect(source: NbdExport): Promise<void> {
    const { stdin, stdout } = await this.start('qemu-storage-daemon', [
      '--chardev=stdio,id=qmp',
      '--monitor=qmp',
      '--nbd-server=addr.type=unix,addr.path=socket',
    ]);
    if (stdin === null || stdout === null) throw this.failure();
    // The daemon's early exit also ends its output, and is reported below.
    stdin.on('error', () => stdin.destroy());
    const lines = createInterface({ input: stdout })[Symbol.asyncIterator]();
    const answer = async (): Promise<unknown> => {
      const { value, done } = await lines.next();
      if (done === true) throw this.failure();
      const reply = JSON.parse(value) as {
        error?: { desc: string };
        event?: string;
        return?: unknown;
      };
      if (reply.error) throw this.failure(reply.error.desc.replaceAll(source.exportName, '…'));
      return reply.event === undefined ? reply.return : await answer();
    };
    try {
      await answer();
      await this.configure(source, (execute, values = {}) => {
        stdin.write(JSON.stringify({ execute, arguments: values }));
        return answer();
      });
    } finally {
      stdin.destroy();
      stdout.destroy();
    }
  }

  private async configure(source: NbdExport, execute: Execute): Promise<void> {
    const { socketPath, exportName, readOnly, overlay = false } = source;
    await execute('qmp_capabilities');
    await execute('blockdev-add', {
      'node-name': 'disk',
      driver: 'nbd',
      server: { type: 'unix', path: socketPath },
      export: exportName,
      'reconnect-delay': reconnectS,
      'read-only': readOnly,
      discard: 'unmap',
    });
    if (overlay) await this.addOverlay(execute);
    const node = { 'node-name': overlay ? 'overlay' : 'disk', writable: overlay || !readOnly };
    await execute('block-export-add', { ...node, type: 'nbd', id: 'disk', name: '' });
  }

  private async addOverlay(execute: Execute): Promise<void> {
    const nodes = (await execute('query-named-block-nodes')) as { image: Record<string, number> }[];
    const size = String(nodes[0]?.image['virtual-size']);
    await runTool(['qemu-img', 'create', '-f', 'qcow2', 'overlay', size], { cwd: this.folder });
    const file = { driver: 'file', filename: 'overlay' };
    await execute('blockdev-add', {
      'node-name': 'overlay',
      driver: 'qcow2',
      file,
      backing: 'disk',
    });
  }

  private async mount(source: NbdExport): Promise<void> {
    const readOnly = source.readOnly && source.overlay !== true;
    const options = ['-C', '1', '-o', 'allow_other', '-P', 'ready', ...(readOnly ? ['-r'] : [])];
    const socket = source.isLasting === true ? source.socketPath : 'socket';
    await this.start('nbdfuse', [...options, this.path, '--unix', socket]);
    // The deadline in `open` kills nbdfuse, which ends this wait.
    await pollUntil({ clock: this.clock, everyMs: 5, limitMs: Infinity }, () => {
      if (fs.existsSync(join(this.folder, 'ready'))) return true;
      if (findProcess(join(this.folder, 'nbdfuse')) === undefined) throw this.failure();
      return false;
    });
  }

  private async start(name: (typeof daemons)[number], args: readonly string[]) {
    const stream = name === 'nbdfuse' ? 'ignore' : 'pipe';
    const child = startDaemon([...this.cgroup.ensure(limits), name, ...args], {
      cwd: this.folder,
      pidFile: join(this.folder, name),
      logFile: join(this.folder, 'log'),
      stdio: [stream, stream, 'log'],
    });
    await once(child, 'spawn');
    return child;
  }

  private failure(
    cause = fs.readFileSync(join(this.folder, 'log'), 'utf8').trim().slice(-300),
  ): Failure {
    return new Failure(
      'unreachable',
      'nbd-file-failed',
      `The volume could not be opened: ${cause || 'timed out'}. Check the export and its holder with pileus access list, the cloud with pileus status, and that /dev/fuse exists`,
    );
  }
}
