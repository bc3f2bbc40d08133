/** Statistics of an open volume: current usage, and counters since it was opened. */
export interface VolumeStats {
  readonly extents: number;
  readonly segments: number;
  readonly liveBytes: number;
  readonly storedBytes: number;
  readonly writtenBytes: number;
  readonly uploadedBytes: number;
  /** What compression kept from the store. */
  readonly savedBytes: number;
  readonly rewrittenBytes: number;
  readonly flushRounds: number;
  readonly checkpoints: number;
}
