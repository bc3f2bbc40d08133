/**
 * Whether what is in the northbound database takes effect: each change raises `nb_cfg`, and northd sets `sb_cfg` to the same once it
 * has committed what follows from it to the southbound one.
 */
import type { Clock } from '#common';
import type { Replica } from './difference.ts';

/** Goes with each change, in the same transaction. */
export const raise = {
  op: 'mutate',
  table: 'NB_Global',
  where: [],
  mutations: [['nb_cfg', '+=', 1]],
} as const;

export const commitMaxMs = 30_000;

export class CommitWatch {
  private readonly northbound: Replica;
  private readonly clock: Clock;
  private waiting: { readonly committed: number; readonly sinceMs: number } | undefined;

  constructor(northbound: Replica, clock: Clock) {
    this.northbound = northbound;
    this.clock = clock;
  }

  /** What is wrong, when nothing was committed for long although there is something to commit. */
  look(): string | undefined {
    const [row] = this.northbound.rows('NB_Global').values();
    const committed = Number(row?.sb_cfg ?? 0);
    if (Number(row?.nb_cfg ?? 0) <= committed) {
      this.waiting = undefined;
      return undefined;
    }
    const now = this.clock.monotonicMs();
    if (this.waiting?.committed !== committed) this.waiting = { committed, sinceMs: now };
    if (now - this.waiting.sinceMs < commitMaxMs) return undefined;
    return 'ovn-northd is not applying changes: see northd.log and south.log in run/net/c of the data folder';
  }
}
