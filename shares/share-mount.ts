/**
 * The mounted volume of a share. Its root has `files`, which clients see, and `nfs`, which lists
 * the clients that may reclaim locks. Only child processes touch it: this process may serve its
 * blocks, and would wait for itself.
 */
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import { type Clock, Failure, ifThere, isFailure } from '#common';
import type { ExportAddress } from '#common/mounts/export-address';
import { ExportDevice, waiting } from '#common/mounts/export-device';
import {
  checkFileSystem,
  ensureFileSystem,
  growFileSystem,
  hasMountOption,
  mountedDevice,
  mountFileSystem,
} from '#common/mounts/file-system';
import { runScript, runTool, tryTool } from '#common/system/tools';
import { ownerId } from './smb-config.ts';

/** The server follows no symbolic link. The volume's unwritten inode tables read as zeros. */
const always = 'nosymfollow,noexec,discard,noinit_itable';

/** The root is immutable, so that a forged NFS handle cannot replace a served folder. */
const prepare = `cd "$folder"
  fsfreeze --unfreeze . 2>/dev/null || true # A killed flush may have left it frozen.
  if [ ! -d files ]; then
    install -d -m 700 nfs
    install -d -m 777 -o ${ownerId} -g ${ownerId} new
    mv new files
  fi
  chattr +i .
  sync .`;

/** Also empties the journal, which a snapshot would have to replay into memory. */
const freeze = 'fsfreeze --freeze "$folder" || true; fsfreeze --unfreeze "$folder"';

export class ShareMount {
  private readonly device: ExportDevice;
  private readonly folder: string;
  private isFresh = false;
  /** Those that the check before the mount has left. */
  private oldErrors = 0;
  private flushed: Promise<unknown> = Promise.resolve();
  private nextFlush: Promise<void> | undefined;

  constructor({ state, folder }: Record<'state' | 'folder', string>, clock: Clock) {
    this.device = new ExportDevice(state, clock);
    this.folder = folder;
  }

  /** Whether the device still has its hold. An earlier process may have attached it. */
  get isAttached(): boolean {
    return this.device.path !== undefined && !this.device.isDead;
  }

  /** Whether the file system has had an error, after which it is read-only until it is checked. */
  get hasFailed(): boolean {
    return this.errors > this.oldErrors;
  }

  /** Whether it is mounted with the wrong `dirsync`, which a remount cannot change. */
  isUnfit(hasNfs: boolean): boolean {
    const { folder } = this;
    return mountedDevice(folder) !== undefined && hasMountOption(folder, 'dirsync') !== hasNfs;
  }

  private get errors(): number {
    const device = this.device.path;
    const path = device && `/sys/fs/ext4/${basename(device)}/errors_count`;
    return Number((path && ifThere(() => fs.readFileSync(path, 'utf8'))) ?? 0);
  }

  get whyWaiting(): string | undefined {
    return this.device.whyWaiting;
  }

  async attach(address: ExportAddress): Promise<void> {
    await this.device.attach({ ...address, readOnly: false });
    this.isFresh = true;
  }

  /** Idempotent. It formats only a volume that was never written. */
  async mount(hasNfs: boolean): Promise<void> {
    const { device, folder } = this;
    // While this file exists, nothing opens the device, which the operator's repair needs.
    const marker = join(device.folder, 'damaged');
    const known = ifThere(() => fs.readFileSync(marker, 'utf8'));
    if (known !== undefined) throw new Failure('corrupt', 'no-file-system', known);
    if (mountedDevice(folder) === undefined) {
      const { type } = await ensureFileSystem(device);
      // The mount of an earlier process may live on, in a mount namespace that has only helpers.
      const damage = this.isFresh ? await checkFileSystem(device, type) : undefined;
      if (damage !== undefined) {
        const message = `its file system is damaged (${damage}). Repair it on its server with: e2fsck ${device.attached}; rm ${marker}`;
        fs.writeFileSync(marker, message);
        throw new Failure('corrupt', 'no-file-system', message);
      }
      fs.mkdirSync(folder, { recursive: true });
      // NFS promises that a changed directory is stable, and Ganesha does not sync it.
      const options = hasNfs ? `${always},dirsync` : always;
      await mountFileSystem(device, folder, { type: 'ext4', readOnly: false, options });
      this.oldErrors = this.errors;
    }
    await runScript(prepare, { ...waiting, env: { folder } });
  }

  /** Returns why the file system has kept its size, with which it is still usable. */
  async grow(sizeGib: number): Promise<string | undefined> {
    try {
      await this.device.grow((sizeGib - 1) * 2 ** 30 + 1);
      await growFileSystem(this.device, this.folder);
      return undefined;
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      return `its file system has not grown to ${sizeGib} GiB (${error.sentence}). Check that Pileus has CAP_SYS_RESOURCE, and set the size again`;
    }
  }

  /**
   * Stores the changes that were cached at the call. A device that is dead or whose cloud is full
   * can store none, and must not keep the stored files from being backed up.
   */
  async flush(): Promise<void> {
    if (mountedDevice(this.folder) === undefined || !this.isAttached || this.device.isFull) return;
    // One freeze at a time, since a second would thaw the first. Those who wait share the next.
    this.nextFlush ??= this.flushed.then(async () => {
      this.nextFlush = undefined;
      await runScript(freeze, { ...waiting, env: { folder: this.folder } });
    });
    this.flushed = Promise.allSettled([this.nextFlush]);
    await this.nextFlush;
  }

  /** Fails all waiting and later I/O. */
  disconnect(): void {
    this.device.disconnect();
  }

  /** Stores the cached changes, unless the device has failed or is disconnected meanwhile. */
  async release(): Promise<void> {
    const { device, folder } = this;
    if (mountedDevice(folder) !== undefined) {
      if (this.isAttached) await tryTool(['sync', '--file-system', folder], waiting);
      await runTool(['umount', '--lazy', '--no-canonicalize', folder], waiting);
    }
    try {
      await device.detach({ force: !this.isAttached });
    } catch (error) {
      // A daemon still has a file open, or the link cannot store what followed the sync.
      if (!isFailure(error) || error.kind === 'bug') throw error;
      device.disconnect();
      await device.detach({ force: true });
    }
  }
}
