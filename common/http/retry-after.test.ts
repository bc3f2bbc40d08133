import { expect, test } from 'vitest';
import { parseRetryAfterMs } from './retry-after.ts';

test.each([
  ['7', 7_000],
  ['999999999999', 3_600_000],
  ['Fri, 01 Mar 2024 10:02:00 GMT', 120_000],
  ['Fri, 01 Mar 2024 09:00:00 GMT', 0],
  ['soon', undefined],
  [undefined, undefined],
])('reads Retry-After (%#)', (value, expected) => {
  expect(parseRetryAfterMs({ 'retry-after': value, date: 'Fri, 01 Mar 2024 10:00:00 GMT' })).toBe(
    expected,
  );
});
