import { expect, test } from 'vitest';
import { buildClusterRing } from './cluster-ring.ts';
import { arrivalsAt, withDetours } from './detours.ts';
import { growRing } from './growth.ts';
import { largestGroup, machineOf } from './machines.ts';
import type { Ring } from './placement.ts';
import { withBalancedTable } from './tables.ts';
import { specOf } from './testing/layouts.ts';

/** The change between two layouts, in which only `full` has no room. */
function changeOf(before: number[][], after: number[][], full: readonly number[]) {
  const current = withBalancedTable(buildClusterRing(specOf(before, 5)), 6);
  const target = growRing({ spec: specOf(after, 5), old: current }, buildClusterRing);
  const space = new Map(
    after.flat().map((_, id) => [id, { usedBytes: 1e6, freeBytes: full.includes(id) ? 0 : 1e9 }]),
  );
  const entries = full.flatMap((id) => arrivalsAt(current, target, id));
  return { target, entries, options: { current, space, driveOf: (id: number) => id } };
}

/** Of each partition of each table: the most entries on one device, and on one machine. */
const crowdingOf = (ring: Ring) =>
  [ring, ...ring.tables].flatMap(({ rows }) =>
    Array.from({ length: ring.partitionCount }, (_, partition) => {
      const owners = rows.map((row) => ring.device(row[partition] ?? -1));
      return [largestGroup(owners.map(({ id }) => id)), largestGroup(owners.map(machineOf))];
    }).flat(),
  );

const three = [1, 1, 1];

test('the moves to a full device go elsewhere, and no partition becomes more crowded', () => {
  const after = [three, three, three, three];
  const { target, entries, options } = changeOf([three, three, three, [0, 0, 0]], after, [9]);
  const diverted = withDetours(target, entries, options) ?? target;
  expect(new Set(entries.map(({ width }) => width))).toEqual(new Set([undefined, 6]));
  expect(arrivalsAt(options.current, diverted, 9)).toEqual([]);
  const before = crowdingOf(target);
  expect(crowdingOf(diverted).filter((most, at) => most > (before[at] ?? 0))).toEqual([]);

  const some = withDetours(target, entries, { ...options, countMax: 5 }) ?? target;
  expect(arrivalsAt(options.current, some, 9)).toHaveLength(entries.length - 5);
});

test('a machine that the failure domains need is not passed over', () => {
  const after = [three, three, [1, 1]];
  const { target, entries, options } = changeOf([three, three, [0, 0]], after, [6, 7]);
  expect(entries).not.toEqual([]);
  expect(withDetours(target, entries, options)).toBeUndefined();
});

test('a drained device gets nothing back', () => {
  const { target, entries, options } = changeOf(
    [[1, ...three, ...three]],
    [[0, ...three, ...three]],
    [1],
  );
  const fragments = entries.filter(({ width }) => width === 6);
  expect(fragments).not.toEqual([]);
  expect(withDetours(target, fragments, options)).toBeUndefined();
});
