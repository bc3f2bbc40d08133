import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { DeadRecords } from './dead-records.ts';

test('each dead record is tracked until its file is removed or its bitmap is evicted', () => {
  const dead = new DeadRecords();
  const random = seededRandom(1);
  const offsets = [64];
  // No record is shorter than 80 bytes.
  for (let i = 0; i < 5000; i++) offsets.push((offsets.at(-1) ?? 0) + 80 + 8 * random.below(200));
  const isOdd = (_: number, at: number) => at % 2 === 1;
  for (const offset of offsets.filter(isOdd)) dead.add({ file: 7, offset });
  expect(offsets.filter((offset) => dead.has(7, offset))).toEqual(offsets.filter(isOdd));
  expect(offsets.some((offset) => dead.has(8, offset))).toBe(false);

  dead.delete({ file: 7, offset: offsets[1] ?? 0 });
  expect(offsets.slice(0, 4).map((offset) => dead.has(7, offset))).toEqual(
    [0, 0, 0, 1].map(Boolean),
  );
  const last = { file: 123_456_789, offset: 2 ** 32 - 8 };
  dead.add(last);
  dead.forget(7);
  expect(offsets.some((offset) => dead.has(7, offset))).toBe(false);
  expect(dead.has(last.file, last.offset)).toBe(true);
  for (let i = 0; i < 3000; i++) dead.add({ file: 9, offset: i * 2 ** 20 });
  expect(dead.has(last.file, last.offset)).toBe(false);
  expect(dead.has(9, 2999 * 2 ** 20)).toBe(true);
});
