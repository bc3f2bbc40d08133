/**
 * Deleting a version or trimming a volume starts with writes marked `frees`. Below their floors, a
 * store still takes them while it hardly grows. Rows and blobs are counted apart, so that neither
 * can use up the other's allowance.
 */
import type { FreeingClass } from './reserve.ts';
import type { Space } from './space.ts';

/** The live bytes of a store's rows and blobs. Only their changes are meaningful. */
export type LiveBytes = Readonly<Record<FreeingClass, number>>;

/** The part of the reserve by which each may grow. */
const growthShare = { 'freeing-row': 1 / 128, 'freeing-blob': 1 / 256 };

/** Lasts for one shortage, from the first write that finds no space for new data. */
export class Allowance {
  private readonly space: Space;
  private readonly liveBytes: () => LiveBytes;
  private reportedBytes: number;
  /** Deletions do not raise an allowance: their space may be uncompacted, or used again. */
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
    const live = this.liveBytes()[writeClass];
    const least = Math.min(this.leastBytes.get(writeClass) ?? live, live);
    if (live - least + bytes >= this.space.reserveBytes * growthShare[writeClass]) return false;
    this.leastBytes.set(writeClass, least);
    return true;
  }

  /** For a write that fits above its floor. */
  renew(writeClass: FreeingClass): void {
    this.leastBytes.delete(writeClass);
  }
}

const totalOf = (live: LiveBytes): number => live['freeing-row'] + live['freeing-blob'];
