/**
 * An NBD export as a block device: loop device → FUSE or the kernel's nbd → link → gateway. Its
 * daemons outlive this process, and all its state is in one folder under `/run`, so any process can
 * continue after a kill. Callers must not use one folder at the same time.
 *
 * A device that release 0.6 attached has QEMU in place of the link. It can be inspected and
 * detached, but does not grow.
 */
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import type { Clock } from '../clock.ts';
import { assert, Failure } from '../failure.ts';
import { ifThere } from '../if-there.ts';
import { systemNet } from '../net.ts';
import { attachmentOf, limitLoopDevice, needsDetaching } from '../system/loop-devices.ts';
import { NbdFile } from '../system/nbd-file.ts';
import { findProcess, signalProcess } from '../system/processes.ts';
import { runTool, tryTool } from '../system/tools.ts';
import { pollUntil } from '../time/poll.ts';
import { isSameExport } from './export-address.ts';
import { hasFailed } from './link/link.ts';
import type { DeviceSource } from './link/link-files.ts';
import { isUnwritten } from './link/unwritten.ts';
import { LinkDaemon, unreachable, writesWait } from './link-daemon.ts';

export type { DeviceSource };

/** For tools that wait for the cloud, as every request to the device does. */
export const waiting = { timeoutMs: Infinity } as const;

const releaseMs = 5_000;
const growMs = 30_000;

export class ExportDevice {
  readonly folder: string;
  private readonly clock: Clock;
  private readonly link: LinkDaemon;
  private readonly file: NbdFile;

  /** `folder` is removed with the device. Its path must be short enough for a socket in it. */
  constructor(folder: string, clock: Clock) {
    this.folder = folder;
    this.clock = clock;
    this.link = new LinkDaemon(folder, clock);
    this.file = new NbdFile(join(folder, 'nbd'), clock);
  }

  /** The loop device, while it is attached. */
  get path(): string | undefined {
    return this.recordedLoop ?? this.loops[0];
  }

  get sizeBytes(): number {
    const sectors = fs.readFileSync(`/sys/block/${basename(this.attached)}/size`, 'utf8');
    return Number(sectors) * 512;
  }

  get isReadOnly(): boolean {
    return this.link.source?.readOnly === true;
  }

  /** Whether the device has grown since it was attached. */
  get hasGrown(): boolean {
    return fs.existsSync(join(this.folder, 'grown'));
  }

  /** Whether all I/O of the device fails, until it is detached and attached again. */
  get isDead(): boolean {
    return !this.hasDaemons || hasFailed(this.link.status);
  }

  /** Whether its writes wait for space in the cloud. */
  get isFull(): boolean {
    return this.link.status?.condition === 'full';
  }

  /** Why the device's I/O waits or fails, as a clause. This does not touch the device. */
  get problem(): string | undefined {
    if (!this.hasDaemons) return 'its helper processes have ended';
    return this.link.problem;
  }

  /** The device's `problem`, if that makes its I/O wait and not fail. */
  get whyWaiting(): string | undefined {
    return this.path === undefined || this.isDead ? undefined : this.problem;
  }

  /** Never writes. A repetition returns the same device, and applies the source's addresses. */
  async attach(source: DeviceSource): Promise<string> {
    const { path } = this;
    if (path !== undefined) {
      this.readdress(source);
      if (!this.isDead) return path;
      throw inUse(`${path} is unusable: ${this.problem}. Detach it first`);
    }
    await this.stop({ force: true });
    fs.mkdirSync(this.folder, { recursive: true, mode: 0o700 });
    this.link.write('source', source);
    try {
      const sizeBytes = await this.link.start();
      const disk = await this.openDisk(source);
      const { partition } = source;
      const range =
        partition === undefined ? [`--sizelimit=${sizeBytes}`] : await rangeOf(disk, partition);
      const attach = ['losetup', '--find', '--show', '--direct-io=on', ...range, disk];
      const device = (await runTool(attach, waiting)).trim();
      fs.writeFileSync(join(this.folder, 'loop'), `${device} ${attachmentOf(device)}`);
      return device;
    } catch (error) {
      await this.stop({ force: false });
      throw error;
    }
  }

  /** Whether the device works, and has this export with this secret. */
  serves(source: DeviceSource): boolean {
    const known = this.link.source;
    return !this.isDead && (known === undefined || isSameExport(known, source));
  }

  /** The link uses the source's addresses from its next connection on. */
  readdress(source: DeviceSource): void {
    const known = this.link.source;
    if (known === undefined) return;
    if (!isSameExport(known, source) || known.readOnly !== source.readOnly)
      throw inUse(`${this.path} serves another export. Detach it first`);
    this.link.write('source', { ...known, uri: source.uri, addresses: source.addresses });
  }

  /** Whether the volume has no data, according to the gateway's block status. */
  async isUnwritten(): Promise<boolean> {
    const { source, status } = this.link;
    if (source === undefined || status === undefined || this.problem !== undefined)
      throw unreachable(this.problem ?? 'it is not attached');
    const dialing = { net: systemNet, clock: this.clock, greetingMs: growMs };
    return await isUnwritten(source, { ...dialing, gateway: status.detail });
  }

  /** Gives the device the size of its volume, and returns whether that is larger. */
  async grow(atLeastBytes = 0): Promise<boolean> {
    const { source } = this.link;
    if (source === undefined || source.readOnly || source.partition !== undefined) return false;
    const volumeBytes = () => this.link.status?.sizeBytes ?? 0;
    if (volumeBytes() < atLeastBytes) {
      signalProcess(this.link.pid, 'SIGHUP');
      const polling = { clock: this.clock, everyMs: 20, limitMs: growMs };
      if (!(await pollUntil(polling, () => volumeBytes() >= atLeastBytes)))
        throw unreachable(this.problem ?? `it has fewer than ${atLeastBytes} bytes`);
    }
    if (volumeBytes() <= this.sizeBytes) return false;
    fs.writeFileSync(join(this.folder, 'grown'), '');
    await limitLoopDevice(this.attached, volumeBytes());
    return true;
  }

  /** The prefix that runs a tool with the daemons, so that it outlives this process's cgroup. */
  get besideDaemons(): string[] {
    return this.link.prefix;
  }

  /** Fails all waiting and later I/O. */
  disconnect(): void {
    this.file.disconnect();
    signalProcess(this.link.pid, 'SIGKILL');
  }

  /**
   * Undoes whatever part of `attach` has happened. A device in use stays, unless an option is set.
   * Only `force` drops the link's unflushed writes. A refusal because of such writes leaves the
   * device dead.
   */
  async detach({ force = false, evenInUse = false } = {}): Promise<void> {
    if (!fs.existsSync(this.folder)) return;
    for (const device of this.loops)
      if (needsDetaching(device)) await runTool(['losetup', '--detach', device], waiting);
    // A loop device outlasts its detachment while a mount uses it, as in a container.
    const polling = { clock: this.clock, everyMs: 20, limitMs: releaseMs };
    if (!force && !evenInUse && !(await pollUntil(polling, () => this.loops.length === 0))) {
      const { path, whyWaiting } = this;
      if (whyWaiting !== undefined) throw writesWait(`${path}`, whyWaiting);
      const message = `The file system on ${path} is still mounted elsewhere, as in a container. Unmount it there and repeat this command, or run sync and add --force`;
      throw new Failure('busy', 'mount-busy', message);
    }
    await this.stop({ force });
    fs.rmSync(this.folder, { recursive: true });
  }

  /** `path`, for a caller that has attached the device. */
  get attached(): string {
    const { path } = this;
    assert(path !== undefined, 'the device is attached');
    return path;
  }

  private get kernelDevice(): string | undefined {
    return ifThere(() => fs.readFileSync(join(this.folder, 'device'), 'utf8'));
  }

  /** The kernel forgets a backing file's path when the mount namespace that attached it ends. */
  private get recordedLoop(): string | undefined {
    const recorded = ifThere(() => fs.readFileSync(join(this.folder, 'loop'), 'utf8')) ?? '';
    const [device = '', attachment] = recorded.split(' ');
    return attachment !== undefined && attachmentOf(device) === attachment ? device : undefined;
  }

  /** This scans all loop devices of the machine. */
  private get loops(): string[] {
    const own = this.recordedLoop;
    return [...new Set([...this.file.loopDevices(this.kernelDevice), ...(own ? [own] : [])])];
  }

  private get hasDaemons(): boolean {
    const { source, pid } = this.link;
    if (source !== undefined && findProcess(pid) === undefined) return false;
    if (this.kernelDevice === undefined) return this.file.isOpen;
    return (source !== undefined && source.overlay !== true) || this.file.isServed;
  }

  /** The file or device under the loop device. */
  private async openDisk({ readOnly, overlay = false, kernelNbd }: DeviceSource): Promise<string> {
    const socketPath = this.link.socket;
    const local = { socketPath, exportName: '', readOnly, overlay, isLasting: !overlay };
    if (kernelNbd !== true) {
      await this.file.open(local);
      return this.file.path;
    }
    if (!fs.existsSync('/sys/module/nbd')) {
      const { failure } = await tryTool(['modprobe', 'nbd']);
      const message = 'This kernel has no nbd driver. Omit --kernel-nbd';
      if (failure) throw new Failure('missing', 'tool-missing', message, { cause: failure });
    }
    if (overlay) await this.file.serve(local);
    const socket = overlay ? this.file.socketPath : socketPath;
    const said = await runTool(['nbd-client', '-unix', socket, '-name', '']);
    const [device] = /\/dev\/nbd\d+/.exec(said) ?? [];
    if (device === undefined)
      throw new Failure('unreachable', 'tool-failed', `nbd-client named no device: ${said}`);
    fs.writeFileSync(join(this.folder, 'device'), device);
    return device;
  }

  /** Ends the daemons. Without `force`, the gateway learns that its client has stopped. */
  private async stop({ force }: { readonly force: boolean }): Promise<void> {
    const { kernelDevice } = this;
    if (kernelDevice !== undefined) await runTool(['nbd-client', '-d', kernelDevice], waiting);
    // If the link refuses to stop, another mount may have the number before the next attempt.
    fs.rmSync(join(this.folder, 'device'), { force: true });
    if (!force) await this.file.leave();
    await this.link.stop({ force });
    await this.file.close();
    await this.link.remove();
    for (const name of ['loop', 'grown', 'formatting'])
      fs.rmSync(join(this.folder, name), { force: true });
  }
}

/** The options of `losetup` for one partition. */
async function rangeOf(disk: string, partition: number): Promise<string[]> {
  const list = ['partx', '--noheadings', '--output=START,SECTORS', `--nr=${partition}`, disk];
  const [start = '', sectors] = (await runTool(list, waiting)).trim().split(/\s+/);
  const message = `The volume has no partition ${partition}. Check its number`;
  if (sectors === undefined) throw new Failure('missing', 'no-file-system', message);
  return [`--offset=${BigInt(start) * 512n}`, `--sizelimit=${BigInt(sectors) * 512n}`];
}

const inUse = (message: string) => new Failure('conflict', 'mount-busy', message);
