/**
 * Deleting a version or trimming a volume starts with writes marked `frees`. Below their floors, a
 * store still takes them while it hardly grows. Rows and blobs are counted apart, so that neither
 * can block the other.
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
    const grownBytes = now.rows - rows + Math.min(0, now.blobs - blobs);
    return grownBytes + bytes < this.reserveBytes * growthShare.rows;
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
    this.mostBytes = 0;
    this.renewBlobs();
  }
}
