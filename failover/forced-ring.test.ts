import { expect, test } from 'vitest';
import { forceRing } from './forced-ring.ts';
import { sampleClusterMap } from './testing/sample-map.ts';

/** The first `lost` machines are lost. */
function force(machines: number, lost: number) {
  const before = sampleClusterMap([...'abcde'].slice(0, machines));
  const gone = new Set(before.nodes.slice(0, lost).flatMap(({ devices }) => devices));
  const { map, losses } = forceRing(before, gone);
  return { before: before.ring, after: map.ring, gone, losses };
}

test.each([
  [3, 2, 1],
  [5, 3, 2],
  [5, 4, 1],
])(
  'with %i machines of which %i are lost, the ring has %i replicas and keeps the surviving ones',
  (machines, lost, replicas) => {
    const { before, after, gone, losses } = force(machines, lost);
    let empty = 0;
    for (let partition = 0; partition < 64; partition++) {
      const left = before.primaries(partition).filter(({ id }) => !gone.has(id));
      const owners = after.primaries(partition);
      expect(owners.filter(({ id }) => !gone.has(id))).toHaveLength(replicas);
      expect(owners).toEqual(expect.arrayContaining(left));
      if (left.length === 0) empty++;
    }
    expect(losses.join().includes(`data in ${empty} of 64`)).toBe(empty > 0);
  },
);

test('the ring is not rewritten while every partition has a quorum', () => {
  const { before, after, losses } = force(3, 1);
  expect([after, losses]).toEqual([before, []]);
});
