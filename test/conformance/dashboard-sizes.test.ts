/** Sizes in the dashboard's fields. */
import { expect, test } from 'vitest';
import { parseSize, sizeText } from '../../dashboard/sizes.ts';

test.each([
  ['0.1', '0.1 GiB'],
  ['2.3 GiB', '2.3 GiB'],
  [' 1,5tb ', '1.5 TiB'],
  ['500M', '500 MiB'],
  ['1024 MiB', '1 GiB'],
  ['٢٫٥', '2.5 GiB'],
  ['1.2345', '1.2345 GiB'],
  ['1234567 B', '1234567 B'],
  ['0', '0 B'],
])('%j is shown as %s, which is the same size', (typed, shown) => {
  expect(sizeText(parseSize(typed) ?? -1)).toBe(shown);
  expect(parseSize(shown)).toBe(parseSize(typed));
});

test.each(['', '-1', '1,000', '1e3', '5 apples', 'GiB', '99999 PiB'])('%j is no size', (text) => {
  expect(parseSize(text)).toBeUndefined();
});
