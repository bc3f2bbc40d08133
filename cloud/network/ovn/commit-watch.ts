/** Detects a stuck ovn-northd: its `sb_cfg` does not catch up with `nb_cfg`. */
import type { Clock } from '#common';
import type { Replica } from './difference.ts';

/** Each change increments `nb_cfg`; northd copies it to `sb_cfg` when it has committed. */
export const incrementNbCfg = {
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

  findProblem(): string | undefined {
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
