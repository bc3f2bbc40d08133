/** The marker file of a replaced device. It is written before `device.json` and deleted when the refill is complete. */
import { type Clock, type Disk, joinPath, replaceWhole } from '#common';
import type { RowWrite } from '#wire';
import { refilling } from '../failures.ts';

const fileName = 'refilling';
const text = 'This device has lost data. It serves no reads until it is refilled.\n';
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
