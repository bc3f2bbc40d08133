/**
 * The marker of a replaced device. It is written before `device.json`, renamed after the refill,
 * and deleted when the device's erasure-coded fragments have been rebuilt.
 */
import { type Clock, type Disk, joinPath, readWhole, replaceWhole } from '#common';
import type { RowWrite } from '#wire';
import { refilling } from '../failures.ts';

const fileName = 'refilling';
const rebuildFileName = 'rebuilding';
const text = 'This device has lost data. It serves no reads until it is refilled.\n';
const rolledBackText =
  'This device went back to an earlier state. It serves no reads until it is refilled.\n';
const inheritedText = 'This store is refilled with its device.\n';
/** Longer than any write's timeout, and far shorter than the retention of tombstones. */
const lateUs = 3_600_000_000;

export class RefillMark {
  private readonly disk: Disk;
  private readonly folder: string;
  private readonly path: string;
  private readonly rebuildPath: string;
  active: boolean;
  lacksFragments = false;
  /** During a refill, whether the device still has the data of an earlier state. */
  isRolledBack = false;

  private constructor(disk: Disk, folder: string, active: boolean) {
    this.disk = disk;
    this.folder = folder;
    this.path = joinPath(folder, fileName);
    this.rebuildPath = joinPath(folder, rebuildFileName);
    this.active = active;
  }

  /** `replaced`: an empty folder replaces a device that was in use. */
  static async open(disk: Disk, folder: string, replaced: boolean): Promise<RefillMark> {
    const path = joinPath(folder, fileName);
    const isNew = !(await disk.exists(joinPath(folder, 'device.json')));
    if (isNew && replaced) {
      await replaceWhole(disk, path, Buffer.from(text));
    }
    const mark = new RefillMark(disk, folder, await disk.exists(path));
    if (mark.active) mark.isRolledBack = (await readText(disk, path)) === rolledBackText;
    mark.lacksFragments = await disk.exists(mark.rebuildPath);
    return mark;
  }

  async begin(): Promise<void> {
    await replaceWhole(this.disk, this.path, Buffer.from(text));
    this.active = true;
  }

  async beginAfterRollback(): Promise<void> {
    await replaceWhole(this.disk, this.path, Buffer.from(rolledBackText));
    this.active = true;
    this.isRolledBack = true;
  }

  async inherit(): Promise<void> {
    await replaceWhole(this.disk, this.path, Buffer.from(inheritedText));
    this.active = true;
  }

  /** Rejects a request whose result could depend on lost data. */
  check(): void {
    if (this.active) throw refilling();
  }

  /** The purge fence is lost too, so a late write could resurrect a purged row through repair. */
  checkWrite({ copied, version, expected }: RowWrite, clock: Clock): void {
    if (expected !== undefined) this.check();
    if (this.active && copied !== true && version.timeUs < clock.latestUs() - lateUs)
      throw refilling();
  }

  async end(): Promise<void> {
    if (!this.active) return;
    // An earlier attempt may have failed after the rename.
    if (await this.disk.exists(this.path)) await this.disk.rename(this.path, this.rebuildPath);
    // A marker that reappeared after a power loss would take another replica out of read quorums.
    await this.disk.syncDirectory(this.folder);
    this.lacksFragments = true;
    this.active = false;
  }

  /** A marker that reappears after a power loss only causes another rebuild pass. */
  async endRebuild(): Promise<void> {
    if (this.active || !this.lacksFragments) return;
    await this.disk.remove(this.rebuildPath);
    this.lacksFragments = false;
  }
}

const readText = async (disk: Disk, path: string): Promise<string> =>
  (await readWhole(disk, path, 64 * 1024)).toString();

/** Deleting the device's marker accepts the loss, also for markers that its stores inherited. */
export async function dropInheritedMark(
  disk: Disk,
  folders: { readonly store: string; readonly device: string },
): Promise<void> {
  const path = joinPath(folders.store, fileName);
  if (!(await disk.exists(path)) || (await disk.exists(joinPath(folders.device, fileName)))) return;
  if ((await readText(disk, path)) !== inheritedText) return;
  await (await RefillMark.open(disk, folders.store, false)).end();
}
