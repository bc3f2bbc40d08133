/**
 * What the cleaner may still rewrite: one byte for each byte that the guest has written at random.
 * Other writes leave no fragments. They pay only for emptying the segments that they partly
 * overwrite.
 */
import type { PendingSegment } from '../pending-segment.ts';

/** A write that does not continue the previous one counts as scattered up to this length. */
const scatteredBytesMax = 1024 * 1024;
/**
 * Emptying a segment at the default `reclaimLiveShare` moves four bytes for each byte that it
 * frees.
 */
const trimFactor = 4;
/** The most savings, in multiples of the live data: a whole lap, and the emptying after it. */
const savingsMax = 1.25;

type Written = Pick<PendingSegment, 'usedBytes' | 'jumps' | 'isShort' | 'firstSector'>;

/** A short segment may hold one write, so it is compared with the end of the previous segment. */
export function scatteredBytesOf(written: Written, previousEnd: number | undefined): number {
  const { usedBytes, jumps, isShort, firstSector } = written;
  const isScattered = isShort ? jumps > 0 || firstSector !== previousEnd : jumps > 1;
  return Math.min(usedBytes, isScattered ? (jumps + 1) * scatteredBytesMax : 0);
}

export class Budget {
  /** Negative after cleaning that could not wait. */
  bytes: number;
  /**
   * The budget that only emptying may use. It never exceeds the dead data, so a fill earns nothing.
   */
  private emptyingBytes = 0;
  private liveBytes: number;

  constructor(bytes: number, liveBytes: number) {
    this.bytes = bytes;
    this.liveBytes = liveBytes;
  }

  get totalBytes(): number {
    return this.bytes + this.emptyingBytes;
  }

  noteWritten(bytes: number, scatteredBytes: number): void {
    this.bytes += scatteredBytes;
    this.emptyingBytes += bytes - scatteredBytes;
  }

  spend(bytes: number, isEmptying: boolean): void {
    const own = isEmptying ? Math.min(bytes, this.emptyingBytes) : 0;
    this.emptyingBytes -= own;
    this.bytes -= bytes - own;
  }

  /** Less live data means a trim, which asks for its space to be freed. */
  noteCensus(liveBytes: number, deadBytes: number): void {
    this.emptyingBytes = Math.min(this.emptyingBytes, deadBytes);
    const earned = trimFactor * Math.max(0, this.liveBytes - liveBytes);
    this.bytes = Math.min(this.bytes + earned, savingsMax * liveBytes);
    this.liveBytes = liveBytes;
  }

  get coversLap(): boolean {
    return this.bytes >= this.liveBytes;
  }

  /** Whether some of the budget can be spent so that the next pause still has a whole lap. */
  get hasSurplus(): boolean {
    return this.bytes >= ((1 + savingsMax) / 2) * this.liveBytes;
  }
}
