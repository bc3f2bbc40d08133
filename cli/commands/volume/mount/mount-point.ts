/**
 * A file system on an NBD export: mount → loop device → FUSE or the kernel's nbd → `NbdFile`.
 * Its state is a folder under `/run`, which a later command finds by the mount point.
 */
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import { Failure, ifThere, pollUntil, systemClock } from '#common';
import { NbdFile } from '#common/system/nbd-file';
import { findProcess, recordProcess } from '#common/system/processes';
import { runTool, tryTool } from '#common/system/tools';
import { type ExportAddress, endpointOf, volumeIdOf } from './export-address.ts';

export interface MountOptions {
  readonly readOnly?: boolean;
  readonly partition?: number;
  readonly options?: string;
  readonly kernelNbd?: boolean;
}

/** An export that was created for this mount, and ends with it. */
export interface OwnExport {
  readonly data: string;
  readonly volume: string;
  readonly attachment: string;
}

export interface MountRecord extends ExportAddress {
  readonly folder: string;
  readonly readOnly: boolean;
  readonly own?: OwnExport | undefined;
}

const stateRoot = '/run/pileus-mounts';
/** These wait for the cloud, as every request to the device does. */
const waiting = { timeoutMs: Infinity } as const;
const releaseMs = 5_000;

/** Only this command writes the file, and only root can. */
export const readRecord = (path: string): MountRecord | undefined =>
  ifThere(() => JSON.parse(fs.readFileSync(path, 'utf8')) as MountRecord);

export class MountPoint {
  /** An absolute path without symbolic links. */
  readonly folder: string;
  /** Unique on this host, and valid in the name of a systemd unit. */
  readonly name: string;
  private readonly state: string;
  private readonly file: NbdFile;

  constructor(folder: string) {
    const label = basename(folder).replace(/\W/g, '').slice(0, 16);
    this.folder = folder;
    this.name = `${label}-${hash('sha256', folder).slice(0, 8)}`;
    this.state = join(stateRoot, this.name);
    this.file = new NbdFile(join(this.state, 'nbd'), systemClock);
  }

  get record(): MountRecord | undefined {
    return readRecord(join(this.state, 'record'));
  }

  /** Reads the mount table, because a look at the folder could wait for the cloud. */
  get mountedDevice(): string | undefined {
    const escaped = this.folder.replace(
      /[ \t\n\\]/g,
      (one) => `\\${one.charCodeAt(0).toString(8).padStart(3, '0')}`,
    );
    const lines = fs.readFileSync('/proc/self/mounts', 'utf8').split('\n');
    return lines.map((line) => line.split(' ')).findLast((words) => words[1] === escaped)?.[0];
  }

  /** Whether the folder shows the volume, and not nothing or another file system. */
  get isMounted(): boolean {
    return this.loops.includes(this.mountedDevice ?? '');
  }

  private get kernelDevice(): string | undefined {
    return ifThere(() => fs.readFileSync(join(this.state, 'device'), 'utf8'));
  }

  private get loops(): string[] {
    return this.file.loopDevices(this.kernelDevice);
  }

  /** Keeps other commands away from this mount point while `work` runs. */
  async locked<T>(work: () => Promise<T>): Promise<T> {
    const lock = `${this.state}.lock`;
    const claim = `${lock}.${process.pid}`;
    fs.mkdirSync(stateRoot, { recursive: true, mode: 0o700 });
    if (fs.existsSync(lock) && findProcess(lock) === undefined) fs.rmSync(lock, { force: true });
    recordProcess(claim, process.pid);
    try {
      fs.linkSync(claim, lock);
    } catch (cause) {
      const message = `Another command is mounting or unmounting ${this.folder}. Wait for it, or stop it`;
      throw new Failure('busy', 'mount-busy', message, { cause });
    } finally {
      fs.rmSync(claim);
    }
    try {
      return await work();
    } finally {
      fs.rmSync(lock);
    }
  }

  /** Returns whether it formatted the volume. After a failure, call `release`. */
  async mount(record: MountRecord, how: MountOptions): Promise<boolean> {
    refuseSecondWriter(record);
    fs.mkdirSync(this.state, { mode: 0o700 });
    fs.writeFileSync(join(this.state, 'record'), JSON.stringify(record), { mode: 0o600 });
    const disk = await this.connect(record, how);
    const device = await partitionOf(disk, how.partition);
    let type = await probe(device, 'TYPE');
    const isNew = type === '';
    if (isNew) {
      await this.requireUnwritten(device, record);
      // The volume reads as zeros, so nothing needs to be cleared.
      const lazily = 'nodiscard,lazy_itable_init=1,lazy_journal_init=1';
      await runTool(['mkfs.ext4', '-q', '-m', '0', '-E', lazily, device], waiting);
      type = 'ext4';
    }
    const options = [
      ...[record.readOnly ? 'ro' : 'rw', 'nodev', 'nosuid'],
      ...(/^ext[234]$/.test(type) ? ['errors=remount-ro'] : []),
      // A snapshot or clone has the UUID of its source.
      ...(type === 'xfs' ? ['nouuid'] : []),
      ...(how.options === undefined ? [] : [how.options]),
    ];
    await runTool(['mount', '-t', type, '-o', options.join(), device, this.folder], waiting);
    return isNew;
  }

  /** A file system stays in the mount table after its helper processes have died. */
  requireConnected(): void {
    if (this.kernelDevice === undefined ? this.file.isOpen : this.file.isServed) return;
    const message = `The mount on ${this.folder} has lost its helper processes. Mount it again after: pileus volume unmount ${this.folder} --force`;
    throw new Failure('conflict', 'mount-busy', message);
  }

  /** Fails all waiting and later I/O. */
  disconnect(): void {
    this.file.disconnect();
  }

  /** Undoes whatever part of `mount` has happened. Without `force`, a file system in use stays. */
  async release({ force = false } = {}): Promise<void> {
    if (!fs.existsSync(this.state)) return;
    if (this.isMounted)
      await runTool(['umount', ...(force ? ['--lazy'] : []), this.folder], waiting);
    for (const device of this.loops) await runTool(['losetup', '--detach', device], waiting);
    if (!force) await this.requireDetached();
    const { kernelDevice } = this;
    if (kernelDevice !== undefined) await runTool(['nbd-client', '-d', kernelDevice], waiting);
    if (!force) await this.file.leave();
    await this.file.close();
    fs.rmSync(this.state, { recursive: true });
  }

  /** A read-only mount gets an overlay, into which the file system can replay its journal. */
  private async connect(record: MountRecord, { kernelNbd }: MountOptions): Promise<string> {
    const source = { ...endpointOf(record), readOnly: record.readOnly, overlay: record.readOnly };
    if (kernelNbd !== true) {
      await this.file.open(source);
      return this.file.path;
    }
    if (!fs.existsSync('/sys/module/nbd')) {
      const { failure } = await tryTool(['modprobe', 'nbd']);
      const message = 'This kernel has no nbd driver. Omit --kernel-nbd';
      if (failure) throw new Failure('missing', 'tool-missing', message, { cause: failure });
    }
    await this.file.serve(source);
    const said = await runTool(['nbd-client', '-unix', this.file.socketPath, '-name', '']);
    const [device] = /\/dev\/nbd\d+/.exec(said) ?? [];
    if (device === undefined)
      throw new Failure('unreachable', 'tool-failed', `nbd-client named no device: ${said}`);
    fs.writeFileSync(join(this.state, 'device'), device);
    return device;
  }

  /** Invariant: only the server's block status allows formatting, and never a failed probe. */
  private async requireUnwritten(device: string, { readOnly }: MountRecord): Promise<void> {
    const uri = `nbd+unix:///?socket=${this.file.socketPath}`;
    const totals = await runTool(['nbdinfo', '--map', '--totals', uri], waiting);
    const isUnwritten = /^\s*\d+\s+100\.0%\s+3 hole,zero\s*$/.test(totals);
    if (isUnwritten && !readOnly) return;
    const message = isUnwritten
      ? 'The volume is empty, and a read-only mount cannot format it. Check the snapshot'
      : (await probe(device, 'PTTYPE')) === ''
        ? 'The volume has data but no recognized file system, so it was not formatted. Check that it is the right volume, or create a new one'
        : 'The volume has a partition table. Choose a partition with --partition';
    throw new Failure('conflict', 'no-file-system', message);
  }

  /** A loop device outlasts its detachment while another mount uses it, as in a container. */
  private async requireDetached(): Promise<void> {
    const polling = { clock: systemClock, everyMs: 20, limitMs: releaseMs };
    if (await pollUntil(polling, () => this.loops.length === 0)) return;
    const message = `The file system of ${this.folder} is still mounted elsewhere, as in a container. Unmount it there and repeat this command, or run sync and add --force`;
    throw new Failure('busy', 'mount-busy', message);
  }
}

/** The second mount would fence the first. */
function refuseSecondWriter(record: MountRecord): void {
  const other = fs
    .readdirSync(stateRoot, { withFileTypes: true })
    .map((one) => (one.isDirectory() ? readRecord(join(stateRoot, one.name, 'record')) : undefined))
    .find((one) => one?.readOnly === false && volumeIdOf(one) === volumeIdOf(record));
  if (record.readOnly || other === undefined) return;
  const message = `The volume is mounted on ${other.folder}. Unmount it first`;
  throw new Failure('conflict', 'volume-in-use', message);
}

/** A loop device for the whole disk, or for one partition. */
async function partitionOf(disk: string, partition: number | undefined): Promise<string> {
  const range: string[] = [];
  if (partition !== undefined) {
    const list = ['partx', '--noheadings', '--output=START,SECTORS', `--nr=${partition}`, disk];
    const [start = '', sectors] = (await runTool(list, waiting)).trim().split(/\s+/);
    const message = `The volume has no partition ${partition}. Check its number`;
    if (sectors === undefined) throw new Failure('missing', 'no-file-system', message);
    range.push(`--offset=${BigInt(start) * 512n}`, `--sizelimit=${BigInt(sectors) * 512n}`);
  }
  const attach = ['losetup', '--find', '--show', '--direct-io=on', ...range, disk];
  return (await runTool(attach, waiting)).trim();
}

/** Empty if `blkid` finds nothing. */
async function probe(device: string, tag: 'TYPE' | 'PTTYPE'): Promise<string> {
  const command = ['blkid', '--probe', '--output=value', `--match-tag=${tag}`, device];
  const { stdout, status, failure } = await tryTool(command, waiting);
  if (failure !== undefined && status !== 2) throw failure;
  return stdout.trim();
}
