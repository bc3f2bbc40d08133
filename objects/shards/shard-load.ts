/** Measures a worker's requests per container, and plans sharding across the workers' slices. */
import { type ShardLayout, shardsMax } from './shard-map.ts';

export interface ContainerLoad {
  readonly id: string;
  readonly perSecond: number;
  readonly layout: ShardLayout;
}

interface Tally {
  requests: number;
  /** The requests since the load spread over workers, and how many a move needs. */
  total: number;
  totalMin: number;
  perSecond: number;
  layout: ShardLayout;
}

const containersMax = 10_000;
const windowMs = 1_000;
/** A container below this rate is no longer tracked, and never moved. */
const perSecondMin = 0.5;
const changesMax = 4;

export class ShardLoad {
  private readonly tallies = new Map<string, Tally>();
  private sinceMs: number;

  constructor(nowMs: number) {
    this.sinceMs = nowMs;
  }

  note(id: string, layout: ShardLayout): void {
    const tally = this.tallies.get(id);
    if (tally !== undefined) {
      tally.requests += 1;
      tally.layout = layout;
    } else if (this.tallies.size < containersMax)
      this.tallies.set(id, { requests: 1, total: 0, totalMin: 0, perSecond: 0, layout });
  }

  /** If false, the container is left out of the samples until it has had these requests. */
  hasHad(id: string, requests: number): boolean {
    const tally = this.tallies.get(id);
    if (tally === undefined) return false;
    tally.totalMin = requests;
    return tally.total >= requests;
  }

  /** Moving averages of recently used containers. Empty until a window has passed. */
  sample(nowMs: number, isSpread: boolean): ContainerLoad[] {
    const elapsedMs = nowMs - this.sinceMs;
    if (elapsedMs < windowMs) return [];
    this.sinceMs = nowMs;
    const loads: ContainerLoad[] = [];
    for (const [id, tally] of this.tallies) {
      const { requests, layout } = tally;
      const perSecond = (tally.perSecond + (requests * 1000) / elapsedMs) / 2;
      tally.total = requests + (isSpread ? tally.total : 0);
      tally.requests = 0;
      tally.perSecond = perSecond;
      if (perSecond < perSecondMin) this.tallies.delete(id);
      else if (requests > 0 && (!isSpread || tally.total >= tally.totalMin))
        loads.push({ id, perSecond, layout });
    }
    return loads;
  }
}

/**
 * A container above the limit gets a shard in a quarter of the slices: a quarter is the rows' share
 * of a request, and fewer stores commit larger groups. If the other containers exceed the limit
 * only together, the busiest move out of slice 0 unsplit, which keeps their listings cheap.
 */
export function planShardsByLoad(
  loads: readonly ContainerLoad[],
  { slices, perSecondMax }: { readonly slices: number; readonly perSecondMax: number },
): Map<string, ShardLayout> {
  const plan = new Map<string, ShardLayout>();
  const wanted = Math.min(slices, Math.max(2, Math.ceil(slices / 4)));
  const isUnsliced = ({ layout }: ContainerLoad) => layout.slices === undefined;
  let inFirstSlice = loads.filter(isUnsliced).reduce((sum, load) => sum + load.perSecond, 0);
  for (const load of loads.toSorted((a, b) => b.perSecond - a.perSecond)) {
    const { id, perSecond, layout } = load;
    if (perSecond > perSecondMax && slicesUsed(layout) < wanted)
      plan.set(id, {
        count: evenCount(layout.count, layout.count > wanted ? slices : wanted),
        slices,
      });
    else if (isUnsliced(load) && inFirstSlice > perSecondMax)
      plan.set(id, { count: layout.count, slices });
    if (isUnsliced(load)) inFirstSlice -= perSecond;
    if (plan.size === changesMax) break;
  }
  return plan;
}

export const slicesUsed = ({ count, slices = 1 }: ShardLayout): number => Math.min(count, slices);

/** Rounds up so that all slices get equally many shards. */
export function evenCount(count: number, slices: number): number {
  return Math.min(shardsMax, Math.ceil(count / slices) * slices);
}
