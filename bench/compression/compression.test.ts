/** The verdict of `bench compression`. */
import { expect, test } from 'vitest';
import { judgeCompression } from './compression-command.ts';
import { rowNames } from './compression-options.ts';

test('space and ranges are compared with the store that does not compress', () => {
  const { text, isMet } = judgeCompression([
    { name: rowNames.space('logs'), store: 'Pileus', value: 0.6 },
    { name: rowNames.space('logs'), store: 'uncompressed', value: 3 },
    { name: rowNames.space('logs'), store: 'Garage', value: 0.1 },
    { name: rowNames.range('cached'), store: 'Pileus', value: 0.5 },
    { name: rowNames.range('cached'), store: 'uncompressed', value: 0.2 },
  ]);
  expect(text).toMatch(/uncompressed +0.200 +0.25\n.*uncompressed +2.50 +2 +MISSED$/);
  expect(isMet).toBe(false);
});
