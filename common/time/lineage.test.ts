import { expect, test } from 'vitest';
import {
  advance,
  emptyLineage,
  includes,
  type Lineage,
  mergePositions,
  resumeAfter,
  runsMax,
} from './lineage.ts';

const after = (from: Lineage, runs: string) => [...runs].reduce(advance, from);

test('a lineage includes every position that it has passed, in any run', () => {
  const lineage = after(emptyLineage, 'aabb');
  expect(includes(lineage, { run: 'a', count: 1 })).toBe(true);
  expect(includes(lineage, { run: 'b', count: 4 })).toBe(true);
  expect(includes(lineage, { run: 'b', count: 5 })).toBe(false);
});

test('progress after a rollback does not hide it', () => {
  const restored = after(after(emptyLineage, 'aa'), 'c'.repeat(100));
  expect(includes(restored, { run: 'a', count: 3 })).toBe(false);
  expect(includes(restored, { run: 'b', count: 4 })).toBe(false);
});

test('the history is bounded, and a position from before it raises no alarm', () => {
  const runs = Array.from({ length: 100 }, (_, at) => `run ${at + 1}`);
  const lineage = runs.reduce(advance, emptyLineage);
  expect(lineage.runs).toHaveLength(runsMax);
  expect(runs.every((run, at) => includes(lineage, { run, count: at + 1 }))).toBe(true);
});

test('a resumed lineage satisfies all witnesses, and the same snapshot is noticed again', () => {
  const snapshot = after(emptyLineage, 'aa');
  const resumed = resumeAfter(snapshot, { run: 'a', count: 5 }, 'c');
  expect(includes(resumed, { run: 'b', count: 9_000 })).toBe(true);
  expect(resumed.runs.some((position) => includes(snapshot, position))).toBe(false);
});

test('merging keeps the highest position of each run', () => {
  const [a1, a3, b2] = [
    { run: 'a', count: 1 },
    { run: 'a', count: 3 },
    { run: 'b', count: 2 },
  ];
  expect(mergePositions([a1, b2], [a3])).toEqual([a3, b2]);
});
