/**
 * Deleting a version or trimming a volume starts with writes marked `frees`. Below their floors, a
 * store still takes them while it hardly grows. Rows and blobs are counted apart, so that neither
 * can use up the other's allowance.
 */
import type { FreeingClass } from './reserve.ts';

/** The live bytes of a store's rows and blobs. Only their sum and their changes are meaningful. */
export type LiveBytes = Readonly<Record<FreeingClass, number>>;

/** The part of the reserve by which each may grow. */
const growthShare = { 'freeing-row': 1 / 128, 'freeing-blob': 1 / 256 };

/** Lasts for one shortage, from the first write that finds no space for new data. */
export class Allowance {
  private readonly reserveBytes: number;
  private readonly liveBytes: () => LiveBytes;
  /** The largest size that the store has reached above the usual floors. */
  private peakBytes = 0;
  private wasAboveFloor = true;
  /** Deletions do not raise an allowance: their space may be uncompacted, or used again. */
  private readonly leastBytes = new Map<FreeingClass, number>();

  constructor(reserveBytes: number, liveBytes: () => LiveBytes) {
    this.reserveBytes = reserveBytes;
    this.liveBytes = liveBytes;
  }

  /**
   * Called before each write. Growth below the usual floors does not raise the peak, or writing and
   * deleting in turn would renew the allowances without end.
   */
  measureShrinkage(isAboveFloor: boolean): number {
    const live = this.liveBytes();
    const bytes = live['freeing-row'] + live['freeing-blob'];
    if (this.wasAboveFloor) this.peakBytes = Math.max(this.peakBytes, bytes);
    this.wasAboveFloor = isAboveFloor;
    return this.peakBytes - bytes;
  }

  covers(writeClass: FreeingClass, bytes: number): boolean {
    const live = this.liveBytes()[writeClass];
    const least = Math.min(this.leastBytes.get(writeClass) ?? live, live);
    if (live - least + bytes >= this.reserveBytes * growthShare[writeClass]) return false;
    this.leastBytes.set(writeClass, least);
    return true;
  }

  /** For a write that fits above its floor. */
  renew(writeClass: FreeingClass): void {
    this.leastBytes.delete(writeClass);
  }
}
