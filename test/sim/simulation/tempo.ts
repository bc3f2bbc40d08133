/** How fast things go in a simulated cluster: the paces of weeks, in hours; the order of the times to one another is that of the defaults. */

const minuteMs = 60_000;

export interface Paces {
  readonly orphanGraceMs: number;
  /** The longest from a blob's beginning to its row. */
  readonly bodyMs: number;
  readonly tombstoneAgeMs: number;
  readonly tombstoneSettleMs: number;
  readonly repairEveryMs: number;
  readonly reclaimEveryMs: number;
}

export const paces: Paces = {
  orphanGraceMs: 120 * minuteMs,
  bodyMs: 55 * minuteMs,
  tombstoneAgeMs: 180 * minuteMs,
  tombstoneSettleMs: 10 * minuteMs,
  repairEveryMs: 8 * minuteMs,
  reclaimEveryMs: 20 * minuteMs,
};

export interface Tempo {
  readonly paces: Paces;
  readonly chaosMs: number;
  readonly calmMs: number;
  /** Between two operations of a client, in chaos. */
  readonly thinkMs: number;
  /** What stayed in a stuck connection comes that late. */
  readonly stuckMsMax: number;
  /** Every write of a value comes once more, so much later at the earliest. */
  readonly writesAgainMs?: number;
  /** Of the names of a container so many are written with handoffs where need be; one when left out. */
  readonly availableNames?: number;
  readonly keepsRing?: boolean;
}

const usual: Tempo = {
  paces,
  chaosMs: 15 * minuteMs,
  calmMs: 240 * minuteMs,
  thinkMs: 15_000,
  // Longer than tombstones are kept.
  stuckMsMax: 300 * minuteMs,
};

/** Reclaim is far ahead of repair, and rows stay as they are for longer: so it meets many of which not all copies agree. */
const reclaimFirst: Tempo = {
  chaosMs: 30 * minuteMs,
  calmMs: 60 * minuteMs,
  thinkMs: 60_000,
  paces: {
    ...paces,
    orphanGraceMs: 8 * minuteMs,
    bodyMs: 3 * minuteMs,
    repairEveryMs: 40 * minuteMs,
    reclaimEveryMs: 2 * minuteMs,
  },
  // Before the grace of what it refers to is over.
  stuckMsMax: 2 * minuteMs,
};

/** What was sent by an older ring is refused. Here the ring stays, and the writes of the chaos come once more between the end of their tombstones and the next check. */
const lateWrites: Tempo = {
  ...usual,
  keepsRing: true,
  availableNames: 3,
  writesAgainMs: 215 * minuteMs,
  stuckMsMax: 240 * minuteMs,
};

/** Seeds take turns with them. */
export function tempoOf(seed: number): Tempo {
  return [reclaimFirst, usual, lateWrites, reclaimFirst, usual][seed % 5] ?? usual;
}
