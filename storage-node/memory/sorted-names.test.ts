import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { compareUtf8 } from '#common';
import { type NameRange, SortedNames } from './sorted-names.ts';

const names = Array.from({ length: 3_000 }, (_, at) => `n${(at * 7_919) % 3_000}`);

/** The reference: filters every name. */
function expected(present: ReadonlySet<string>, range: NameRange): string[] {
  const { from, inclusive = false, until, reverse = false } = range;
  const sign = reverse ? -1 : 1;
  return [...present]
    .filter((name) => from === undefined || compareUtf8(name, from) * sign >= 0)
    .filter((name) => name !== from || inclusive)
    .filter((name) => until === undefined || compareUtf8(name, until) * sign < 0)
    .sort((a, b) => compareUtf8(a, b) * sign);
}

test('iteration from any name, in both directions, returns the current names in order', () => {
  const sorted = new SortedNames();
  const present = new Set(names);
  for (const name of names) sorted.add(name);
  for (const name of names.filter((_, at) => at % 3 > 0 || at < 1_500)) {
    sorted.delete(name);
    present.delete(name);
  }
  const bound = fc.option(fc.constantFrom('', 'n', 'o', ...names), { nil: undefined });
  fc.assert(
    fc.property(bound, bound, fc.boolean(), fc.boolean(), (from, until, inclusive, reverse) => {
      const range = {
        ...(from === undefined ? {} : { from }),
        ...(until === undefined ? {} : { until }),
        inclusive,
        reverse,
      };
      expect([...sorted.walk(range)]).toEqual(expected(present, range));
    }),
  );
  for (const name of present) sorted.delete(name);
  expect(sorted.isEmpty).toBe(true);
  expect([...sorted.walk()]).toEqual([]);
});
