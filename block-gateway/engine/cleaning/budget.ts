/**
 * What the cleaner may still rewrite: one byte for each that the guest has written at random.
 * Sequential writes earn nothing, because they leave neither fragments nor half-dead segments.
 */
import type { PendingSegment } from '../pending-segment.ts';

/** A write that does not continue the previous one counts as scattered up to this length. */
const scatteredBytesMax = 1024 * 1024;
/** Emptying a segment at the default `reclaimLiveShare` moves four bytes for each that it frees. */
const trimFactor = 4;
/** In multiples of the live data: a whole lap, and the emptying after it. */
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
  private liveBytes: number;

  constructor(bytes: number, liveBytes: number) {
    this.bytes = bytes;
    this.liveBytes = liveBytes;
  }

  /** Less live data means a trim, which asks for its space to be freed. */
  noteLive(liveBytes: number): void {
    const earned = trimFactor * Math.max(0, this.liveBytes - liveBytes);
    this.bytes = Math.min(this.bytes + earned, savingsMax * liveBytes);
    this.liveBytes = liveBytes;
  }

  get coversLap(): boolean {
    return this.bytes >= this.liveBytes;
  }

  /** Whether some can be spent, and the next pause still has a whole lap. */
  get hasSurplus(): boolean {
    return this.bytes >= ((1 + savingsMax) / 2) * this.liveBytes;
  }
}
