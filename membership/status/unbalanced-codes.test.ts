import { expect, test } from 'vitest';
import { buildClusterRing } from '#ring';
import { specOf } from '../../ring/testing/layouts.ts';
import { targetOf } from '../ring/ring-plan.ts';
import { unbalancedCodeNotes } from './unbalanced-codes.ts';

const code = { k: 4, m: 2 };
const ringOf = (machines: readonly number[][]) => buildClusterRing(specOf(machines, 6));
const disks = (count: number, weight = 100) => Array.from({ length: count }, () => weight);

test('fragments without a table are reported until the advised change has balanced them', () => {
  const ring = ringOf([disks(6), disks(6), disks(6)]);
  expect(unbalancedCodeNotes(ring, [code])).toEqual([
    expect.stringMatching(/4\+2 .* For \d+ % more .* `pileus ring apply --wait`/),
  ]);
  const target = targetOf(ring, { weights: {}, remove: [] }, { growth: { widths: [6] } });
  expect(unbalancedCodeNotes(target, [code])).toEqual([]);
});

test.each([
  ['each disk has a fragment of every blob', [[100, 100, 100, 100, 100, 400]]],
  ['the failure domains allow nothing better', [disks(2), disks(2), disks(3, 400)]],
])('nothing is advised if %s', (_, machines) => {
  expect(unbalancedCodeNotes(ringOf(machines), [code])).toEqual([]);
});
