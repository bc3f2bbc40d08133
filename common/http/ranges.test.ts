import { expect, test } from 'vitest';
import { parseSingleRange } from './ranges.ts';

test.each([
  ['bytes=2-4', { offset: 2, length: 3 }],
  ['bytes=2-', { offset: 2, length: 8 }],
  ['bytes=-3', { offset: 7, length: 3 }],
  ['bytes=-30', { offset: 0, length: 10 }],
  [' Bytes = 9 - 5000', { offset: 9, length: 1 }],
  ['bytes=10-', 'unsatisfiable'],
  ['bytes=-0', 'unsatisfiable'],
])('%s of ten bytes', (header, expected) => {
  expect(parseSingleRange(header, 10)).toEqual(expected);
  expect(parseSingleRange(header, 0)).toBe('unsatisfiable');
});

test('ignores anything but a single byte range', () => {
  for (const header of ['bytes=5-1', 'bytes=1-2,40-50', 'lines=1-2', 'bytes=-', 'x', '', undefined])
    expect(parseSingleRange(header, 10)).toBe('whole');
});
