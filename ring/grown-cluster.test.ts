/** Random clusters grow from one machine to 32, with replicas, 4+2 and 8+3. */
// @slow

import { describe, expect, test } from 'vitest';
import { seededRandom, sumOf } from '#common';
import { buildClusterRing } from './cluster-ring.ts';
import { alignedWith } from './growth.ts';
import { largestGroup } from './machines.ts';
import { planMoves } from './moves.ts';
import type { Ring } from './placement.ts';
import { fragmentMovesAt } from './tables.ts';
import { grow, type Layout, partitionsOf, specOf } from './testing/layouts.ts';

const tablesOf = (ring: Ring) => [{ rows: ring.rows }, ...ring.tables];

function entriesOf(rows: readonly Uint16Array[], length: number) {
  const entries = Array.from({ length }, () => 0);
  for (const row of rows) for (const id of row) entries[id] = (entries[id] ?? 0) + 1;
  return entries;
}

/** The data at which the first disk is full, if no machine exceeds its even part of a blob. */
function bestCapacity(layout: Layout, width: number) {
  // Of two machines, the first has the majority of the replicas.
  const limitOf = (at: number) =>
    width === 3 && layout.length === 2 ? 2 - at : Math.ceil(width / layout.length);
  const fits = (data: number) => {
    const shareOf = (disks: Layout[number]) =>
      sumOf(disks.map((weight) => Math.min(1, (weight ?? 0) / data)));
    return sumOf(layout.map((disks, at) => Math.min(limitOf(at), shareOf(disks)))) >= width - 1e-9;
  };
  let [low, high] = [0, sumOf(layout.flat().map(Number))];
  for (let step = 0; step < 50; step++)
    if (fits((low + high) / 2)) low = (low + high) / 2;
    else high = (low + high) / 2;
  return low;
}

describe('a cluster that grows from one machine to 32', () => {
  test.each([
    ['equal', 1, [8]],
    ['unequal', 2, [4, 8, 12]],
  ])('fills %s disks evenly, and moves little', (_, seed, sizes) => {
    const random = seededRandom(seed);
    const machine = (disks: number) =>
      Array.from({ length: disks }, () => sizes[random.below(sizes.length)] ?? 0);
    let layout: Layout = [machine(12)];
    let ring = buildClusterRing(specOf(layout));
    const faults: string[] = [];
    while (layout.length < 32) {
      const added = Math.min(32 - layout.length, 1 + random.below(Math.ceil(layout.length / 2)));
      layout = [...layout, ...Array.from({ length: added }, () => machine(8 + random.below(5)))];
      const [next, weights] = [grow(ring, layout), layout.flat()];
      const before = alignedWith(ring, next);
      for (const [at, table] of tablesOf(next).entries()) {
        const [width, old] = [table.rows.length, tablesOf(before)[at] ?? table];
        const note = (what: string) => faults.push(`${layout.length} machines, ${width}: ${what}`);
        const [had = [], has = []] = [old, table].map(({ rows }) =>
          entriesOf(rows, weights.length),
        );
        const capacity = Math.min(
          ...has.map((n, id) => ((weights[id] ?? 0) * next.partitionCount) / n),
        );
        const share = capacity / bestCapacity(layout, width);
        if (share < 0.95) note(`full at ${share}`);
        const least = sumOf(has.map((entries, id) => Math.max(0, entries - (had[id] ?? 0))));
        const moved =
          at === 0
            ? planMoves(before, next).to.length
            : sumOf(partitionsOf(next).map((one) => fragmentMovesAt(old, table, one).length));
        if (moved > 1.2 * least) note(`moves ${moved} for ${least}`);
        const crowded = partitionsOf(next).find((partition) => {
          const zones = table.rows.map((row) => next.device(row[partition] ?? 0).zone);
          return largestGroup(zones) > Math.ceil(width / layout.length);
        });
        if (crowded !== undefined) note(`partition ${crowded} is crowded`);
      }
      ring = next;
    }
    expect(faults).toEqual([]);

    const [first = [], ...others] = layout;
    const rebuilt = grow(ring, [[undefined, ...first.slice(1)], ...others]);
    expect(new Set(planMoves(ring, rebuilt).to).size).toBeGreaterThanOrEqual(100);
  });
});
