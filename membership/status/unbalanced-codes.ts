/** What `status` says about fragments that the formula places unevenly. Pure. */
import type { Code } from '#quorum';
import { alignedWith, type Ring } from '#ring';
import { advice } from '../advice/advice.ts';
import { weightedDevices, widthOf } from '../ring/code-width.ts';
import { exposureOf } from '../ring/ring-exposure.ts';
import { targetOf } from '../ring/ring-plan.ts';

/** A smaller gain is not worth moving data for. */
export const gainMin = 1.1;

/** By width. Planning a ring is too slow for every `status`. */
const gains = new WeakMap<Ring, Map<number, number>>();

/** A line for each stored code of which a ring change would let noticeably more fit. */
export function unbalancedCodeNotes(ring: Ring, stored: readonly Code[]): string[] {
  const known = gains.getOrInsertComputed(ring, () => new Map());
  return stored.flatMap((code) => {
    const gain = known.get(widthOf(code)) ?? gainOf(ring, code);
    known.set(widthOf(code), gain);
    if (gain < gainMin) return [];
    return `The fragments of the erasure code ${code.k}+${code.m} are spread unevenly over the disks. For ${Math.round(100 * (gain - 1))} % more of them to fit, ${advice('rebalance', {})}`;
  });
}

function gainOf(ring: Ring, code: Code): number {
  if (weightedDevices(ring) <= Math.max(widthOf(code), ring.replicaCount)) return 1;
  const loadOf = (one: Ring) =>
    [...exposureOf(one).fragmentShares(code)].reduce(
      (most, [id, share]) => Math.max(most, share / (one.devices[id]?.weight || Infinity)),
      0,
    );
  const weights = ring.devices.reduce((sum, one) => sum + (one?.weight ?? 0), 0);
  const evenLoad = widthOf(code) / code.k / weights;
  if (loadOf(ring) < gainMin * evenLoad) return 1;
  const growth = { widths: [widthOf(code)] };
  const target = targetOf(ring, { weights: {}, remove: [] }, { growth });
  // With its table, the ring's shares are exact and not sampled.
  return loadOf(alignedWith(ring, target)) / loadOf(target);
}
