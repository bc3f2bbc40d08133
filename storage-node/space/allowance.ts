/**
 * Deleting a version or trimming a volume first needs writes, which are marked `frees`. They must
 * succeed even when free space is below the floors of `reserve.ts`, or a full disk could never be
 * emptied. A store therefore accepts them until its live data has grown by 1/128 of the reserve.
 * Blobs may use only half of this allowance, so that they cannot crowd out rows.
 */
import type { FreeingClass } from './reserve.ts';
import type { Space } from './space.ts';

/** The live bytes of a store's rows and blobs. Only their changes are meaningful. */
export type LiveBytes = Readonly<Record<FreeingClass, number>>;

/** The part of the reserve by which a store may grow. */
const growthShare = 1 / 128;

/** Lasts for one shortage, from the first write that finds no space for new data. */
export class Allowance {
  private readonly space: Space;
  private readonly liveBytes: () => LiveBytes;
  private reportedBytes: number;
  /**
   * Deletions do not raise an allowance: the freed space may not be compacted yet, or may be in use
   * again.
   */
  private readonly leastBytes = new Map<FreeingClass, number>();

  constructor(space: Space, liveBytes: () => LiveBytes) {
    this.space = space;
    this.liveBytes = liveBytes;
    this.reportedBytes = totalOf(liveBytes());
  }

  /** Tells the file system's account how much the store has grown or shrunk. */
  report(): void {
    const after = totalOf(this.liveBytes());
    this.space.account.noteLiveBytes({ before: this.reportedBytes, after });
    this.reportedBytes = after;
  }

  covers(writeClass: FreeingClass, bytes: number): boolean {
    const live = this.liveBytes();
    const leastOf = (kind: FreeingClass) =>
      Math.min(this.leastBytes.get(kind) ?? live[kind], live[kind]);
    const growthOf = (kind: FreeingClass) => live[kind] - leastOf(kind);
    const bytesMax = this.space.reserveBytes * growthShare;
    const ofBlobs = Math.min(growthOf('freeing-blob'), bytesMax / 2);
    if (writeClass === 'freeing-blob' && ofBlobs + bytes >= bytesMax / 2) return false;
    if (growthOf('freeing-row') + ofBlobs + bytes >= bytesMax) return false;
    this.leastBytes.set(writeClass, leastOf(writeClass));
    return true;
  }

  /** For a write that fits above its floor. */
  renew(writeClass: FreeingClass): void {
    this.leastBytes.delete(writeClass);
  }
}

const totalOf = (live: LiveBytes): number => live['freeing-row'] + live['freeing-blob'];
