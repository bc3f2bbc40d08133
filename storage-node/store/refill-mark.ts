/** The marker file of a replaced device. It is written before `device.json` and deleted when the refill is complete. */
import { type Clock, type Disk, joinPath, readWhole, replaceWhole } from '#common';
import type { RowWrite } from '#wire';
import { refilling } from '../failures.ts';

const fileName = 'refilling';
const text = 'This device has lost data. It serves no reads until it is refilled.\n';
const inheritedText = 'This store is refilled with its device.\n';
/** Longer than any write waits for its answer, and far shorter than tombstones are kept. */
const lateUs = 3_600_000_000;

export class RefillMark {
  private readonly disk: Disk;
  private readonly folder: string;
  private readonly path: string;
  active: boolean;

  private constructor(disk: Disk, folder: string, active: boolean) {
    this.disk = disk;
    this.folder = folder;
    this.path = joinPath(folder, fileName);
    this.active = active;
  }

  /** `replaced`: an empty folder stands in the place of one that was filled. */
  static async open(disk: Disk, folder: string, replaced: boolean): Promise<RefillMark> {
    const path = joinPath(folder, fileName);
    const isNew = !(await disk.exists(joinPath(folder, 'device.json')));
    if (isNew && replaced) {
      await replaceWhole(disk, path, Buffer.from(text));
    }
    return new RefillMark(disk, folder, await disk.exists(path));
  }

  /** The device found out that it has forgotten something. */
  async begin(): Promise<void> {
    await replaceWhole(this.disk, this.path, Buffer.from(text));
    this.active = true;
  }

  /** For a new store of a device that is being refilled. */
  async inherit(): Promise<void> {
    await replaceWhole(this.disk, this.path, Buffer.from(inheritedText));
    this.active = true;
  }

  /** For questions whose answer may have been forgotten. */
  check(): void {
    if (this.active) throw refilling();
  }

  /** Nor does it know which tombstones were forgotten: a write that comes late may be older than one of them, and repair would spread it. */
  checkWrite({ copied, version }: RowWrite, clock: Clock): void {
    if (this.active && copied !== true && version.timeUs < clock.nowUs() - lateUs)
      throw refilling();
  }

  async end(): Promise<void> {
    if (!this.active) return;
    await this.disk.remove(this.path);
    // Come back with a power loss, it would make one more device that cannot say what it holds.
    await this.disk.syncDirectory(this.folder);
    this.active = false;
  }
}

/** An operator accepts a loss by deleting the device's marker. That covers the markers which its stores inherited, but no store's own. */
export async function dropInheritedMark(
  disk: Disk,
  folders: { readonly store: string; readonly device: string },
): Promise<void> {
  const path = joinPath(folders.store, fileName);
  if (!(await disk.exists(path)) || (await disk.exists(joinPath(folders.device, fileName)))) return;
  if ((await readWhole(disk, path, 64 * 1024)).toString() !== inheritedText) return;
  await (await RefillMark.open(disk, folders.store, false)).end();
}
