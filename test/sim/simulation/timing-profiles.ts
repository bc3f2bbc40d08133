/** Timing profiles, which compress the production intervals from weeks to hours. */

const minuteMs = 60_000;

export interface SimIntervals {
  readonly orphanGraceMs: number;
  /** The longest time from the start of a blob to the write of its row. */
  readonly bodyMs: number;
  readonly tombstoneAgeMs: number;
  readonly tombstoneSettleMs: number;
  readonly repairEveryMs: number;
  readonly reclaimEveryMs: number;
}

export const defaultIntervals: SimIntervals = {
  orphanGraceMs: 120 * minuteMs,
  bodyMs: 55 * minuteMs,
  tombstoneAgeMs: 180 * minuteMs,
  tombstoneSettleMs: 10 * minuteMs,
  repairEveryMs: 8 * minuteMs,
  reclaimEveryMs: 20 * minuteMs,
};

export interface TimingProfile {
  readonly paces: SimIntervals;
  readonly chaosMs: number;
  readonly calmMs: number;
  /** The mean delay between a client's operations during faults. */
  readonly thinkMs: number;
  /** The longest delay of a stuck message. */
  readonly stuckMsMax: number;
  /** If set, every row write is replayed after at least this time. */
  readonly writesAgainMs?: number;
  readonly keepsRing?: boolean;
}

const usual: TimingProfile = {
  paces: defaultIntervals,
  chaosMs: 15 * minuteMs,
  calmMs: 240 * minuteMs,
  thinkMs: 15_000,
  // Longer than the lifetime of tombstones.
  stuckMsMax: 300 * minuteMs,
};

/** Garbage collection runs far more often than repair, so it meets replicas that disagree. */
const reclaimFirst: TimingProfile = {
  chaosMs: 30 * minuteMs,
  calmMs: 60 * minuteMs,
  thinkMs: 60_000,
  paces: {
    ...defaultIntervals,
    orphanGraceMs: 8 * minuteMs,
    bodyMs: 3 * minuteMs,
    repairEveryMs: 40 * minuteMs,
    reclaimEveryMs: 2 * minuteMs,
  },
  // Shorter than the grace period of the blobs that a stuck row references.
  stuckMsMax: 2 * minuteMs,
};

/** Replays writes after their tombstones are purged. A ring change would reject the replays. */
const lateWrites: TimingProfile = {
  ...usual,
  keepsRing: true,
  writesAgainMs: 215 * minuteMs,
  stuckMsMax: 240 * minuteMs,
};

export function timingProfileOf(seed: number): TimingProfile {
  return [reclaimFirst, usual, lateWrites, reclaimFirst, usual][seed % 5] ?? usual;
}
