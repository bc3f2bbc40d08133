/** What work costs, in microseconds of a typical core. Only the proportions must be right. */

export const costs = {
  read: 50,
  write: 100,
  /** A listing pays this when it starts, and for its entries when they are known. */
  listing: 1_000,
  entry: 2,
} as const;

export const costOfBytes = (bytes: number): number => bytes / 256;
