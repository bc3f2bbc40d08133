/** A mounted volume. Its state is a folder under `/run`, found again by the mount point. */
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import { Failure, ifThere, isFailure, systemClock } from '#common';
import { type ExportAddress, volumeIdOf } from '#common/mounts/export-address';
import { ExportDevice, waiting } from '#common/mounts/export-device';
import {
  ensureFileSystem,
  growFileSystem,
  hasReadOnlyType,
  mountedDevice,
  mountFileSystem,
  requireWritable,
} from '#common/mounts/file-system';
import { findProcess, recordProcess } from '#common/system/processes';
import { runTool } from '#common/system/tools';

export interface MountOptions {
  readonly readOnly?: boolean;
  readonly partition?: number;
  readonly options?: string;
  readonly kernelNbd?: boolean;
}

/** An export that was created for this mount, and ends with it. */
export interface OwnExport {
  readonly data: string;
  /** The export was made with an `openrc`. */
  readonly wasRemote?: boolean;
  readonly volume: string;
  readonly attachment: string;
}

export interface MountRecord extends ExportAddress {
  readonly folder: string;
  readonly readOnly: boolean;
  readonly own?: OwnExport | undefined;
}

const stateRoot = '/run/pileus-mounts';

/** Only this command writes the file, and only root can. */
export const readRecord = (path: string): MountRecord | undefined =>
  ifThere(() => JSON.parse(fs.readFileSync(path, 'utf8')) as MountRecord);

export class MountPoint {
  /** An absolute path without symbolic links. */
  readonly folder: string;
  /** Unique on this host, and valid in the name of a systemd unit. */
  readonly name: string;
  private readonly state: string;
  private readonly device: ExportDevice;

  constructor(folder: string) {
    const label = basename(folder).replace(/\W/g, '').slice(0, 16);
    this.folder = folder;
    this.name = `${label}-${hash('sha256', folder).slice(0, 8)}`;
    this.state = join(stateRoot, this.name);
    this.device = new ExportDevice(this.state, systemClock);
  }

  get record(): MountRecord | undefined {
    return readRecord(join(this.state, 'record'));
  }

  get mountedDevice(): string | undefined {
    return mountedDevice(this.folder);
  }

  /** Whether the folder shows the volume, and not nothing or another file system. */
  get isMounted(): boolean {
    return this.mountedDevice !== undefined && this.mountedDevice === this.device.path;
  }

  get isReadOnly(): boolean {
    return this.record?.readOnly === true || hasReadOnlyType(this.folder);
  }

  get whyWaiting(): string | undefined {
    return this.device.whyWaiting;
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

  /** Returns whether the volume was formatted. After a failure, call `release`. */
  async mount(record: MountRecord, how: MountOptions): Promise<boolean> {
    const { device, folder } = this;
    const { uri, psk, addresses, readOnly } = record;
    const { partition, kernelNbd, options } = how;
    refuseSecondWriter(record);
    fs.mkdirSync(this.state, { recursive: true, mode: 0o700 });
    fs.writeFileSync(join(this.state, 'record'), JSON.stringify(record), { mode: 0o600 });
    // A read-only mount gets an overlay, into which the file system can replay its journal.
    const terms = { readOnly, overlay: readOnly, partition, kernelNbd, growsAt: folder };
    await device.attach({ uri, psk, addresses, ...terms });
    const { type, isNew } = await ensureFileSystem(device);
    await mountFileSystem(device, folder, { type, readOnly, options });
    // Giving up would not help: the unmounting waits for the same writes.
    if (!this.isReadOnly) await requireWritable(device, folder, { isPatient: true });
    return isNew;
  }

  /** For a repeated command: applies the record's addresses, checks the mount, and grows it. */
  async confirm(record: MountRecord): Promise<void> {
    const { device, folder } = this;
    const remedy = `Mount it again after: pileus volume unmount ${folder} --force`;
    device.readdress(record);
    if (device.isDead) {
      const message = `The mount on ${folder} has failed: ${device.problem}. ${remedy}`;
      throw new Failure('conflict', 'mount-busy', message);
    }
    if (this.isReadOnly) return;
    await requireWritable(device, folder).catch((cause: unknown) => {
      if (!isFailure(cause)) throw cause;
      const next = cause.kind === 'busy' ? 'Its writes wait. Check pileus status' : remedy;
      throw new Failure(cause.kind, cause.code, `${cause.sentence}. ${next}`, { cause });
    });
    await device.grow();
    if (device.hasGrown) await growFileSystem(device, folder);
  }

  /** Fails all waiting and later I/O. */
  disconnect(): void {
    this.device.disconnect();
  }

  /** Undoes whatever part of `mount` has happened. Without `force`, a file system in use stays. */
  async release({ force = false } = {}): Promise<void> {
    if (this.isMounted)
      await runTool(['umount', ...(force ? ['--lazy'] : []), this.folder], waiting);
    await this.device.detach({ force });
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
