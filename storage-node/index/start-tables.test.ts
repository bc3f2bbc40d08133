import { expect, test } from 'vitest';
import { tablesToCheckFirst } from './start-tables.ts';

const line = (number: number, first: string, last: string) =>
  ` ${number}:${3 * 1024 * 1024}['${first}' @ 7 : 1 .. '${last}' @ 9 : 1]`;

test('startup verifies the tables that may hold its keys, and 8 MiB of the others', () => {
  const rows = Array.from({ length: 5000 }, (_, at) => line(100 + at, 'r01', 'r02'));
  const description = [
    '--- level 0 ---',
    line(1, 'ar00', 'r99'),
    '--- level 1 ---',
    ...rows,
    line(2, 'b00', 'b99'),
    line(3, 'b99', 'c'),
    line(4, 'f00000001', 'f00000002'),
    line(5, "ar00 .. 'a", 'n01'),
    line(6, 'r99', 'u00'),
  ].join('\n');
  expect(tablesToCheckFirst(description)).toEqual([1, 100, 101, 3, 4, 5, 6]);
});
