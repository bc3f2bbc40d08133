/**
 * Deleting a version or trimming a volume starts with writes marked `frees`. Below their floors, a
 * store still takes them while it hardly grows. Rows and blobs are counted apart, so that neither
 * can use up the other's allowance.
 */

/** The live bytes of a store. Only their sum and their changes are meaningful. */
export interface LiveBytes {
  readonly rows: number;
  readonly blobs: number;
}

/** The part of the reserve by which each may grow. */
const growthShare = { rows: 1 / 128, blobs: 1 / 256 } as const;

export class Allowance {
  private readonly reserveBytes: number;
  private readonly liveBytes: () => LiveBytes;
  private atFirstRow: LiveBytes | undefined;
  /** The most that blobs have shrunk since then. A later segment does not take it back. */
  private rowCreditBytes = 0;
  /** Deletions do not raise this allowance: their space may be uncompacted, or used again. */
  private leastOfBlobs = Number.POSITIVE_INFINITY;
  private mostBytes = 0;

  constructor(reserveBytes: number, liveBytes: () => LiveBytes) {
    this.reserveBytes = reserveBytes;
    this.liveBytes = liveBytes;
  }

  /** How far the store is below the largest size that a call has seen during this shortage. */
  measureShrinkage(): number {
    const { rows, blobs } = this.liveBytes();
    this.mostBytes = Math.max(this.mostBytes, rows + blobs);
    return this.mostBytes - rows - blobs;
  }

  coversRow(bytes: number): boolean {
    const now = this.liveBytes();
    this.atFirstRow ??= now;
    const { rows, blobs } = this.atFirstRow;
    this.rowCreditBytes = Math.max(this.rowCreditBytes, blobs - now.blobs);
    return now.rows - rows + bytes < this.reserveBytes * growthShare.rows + this.rowCreditBytes;
  }

  coversBlob(bytes: number): boolean {
    const { blobs } = this.liveBytes();
    const least = Math.min(this.leastOfBlobs, blobs);
    if (blobs - least + bytes >= this.reserveBytes * growthShare.blobs) return false;
    this.leastOfBlobs = least;
    return true;
  }

  /** A blob has fitted above its floor. */
  renewBlobs(): void {
    this.leastOfBlobs = Number.POSITIVE_INFINITY;
  }

  /** New data has fitted. */
  renew(): void {
    this.atFirstRow = undefined;
    this.rowCreditBytes = 0;
    this.mostBytes = 0;
    this.renewBlobs();
  }
}
