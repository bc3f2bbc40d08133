/**
 * Tells whether data is still being deleted or replaced. While it is, a file that compaction leaves
 * alone gets emptier by itself. Once that has ended, waiting gains nothing.
 */
import type { Ledger } from '../ledger.ts';

/**
 * Leases and counters that are renewed all the time stay below this many dead bytes between two
 * reviews.
 */
const calmBytesMax = 64 * 1024;
const calmReviewsMin = 3;

export class Churn {
  private readonly ledger: Ledger;
  private movedBytes = 0;
  private reviewedBytes: number;
  private calmReviews = 0;

  constructor(ledger: Ledger) {
    this.ledger = ledger;
    this.reviewedBytes = ledger.dropped.bytes;
  }

  get isOver(): boolean {
    return this.calmReviews >= calmReviewsMin && this.isCalm;
  }

  /** Records that compaction has copied did not die. */
  noteMoved(bytes: number): void {
    this.movedBytes += bytes;
  }

  review(): void {
    this.calmReviews = this.isCalm ? this.calmReviews + 1 : 0;
    this.reviewedBytes = this.diedBytes;
  }

  private get diedBytes(): number {
    return this.ledger.dropped.bytes - this.movedBytes;
  }

  private get isCalm(): boolean {
    return this.diedBytes - this.reviewedBytes < calmBytesMax;
  }
}
