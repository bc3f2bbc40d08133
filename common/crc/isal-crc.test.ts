/** ISA-L gives the same CRC32C as the npm package. */
// @needs erasure
import { crc32c as portable } from '@node-rs/crc32';
import { expect, test } from 'vitest';
import { assert } from '../index.ts';
import { seededRandom } from '../random.ts';
import { crc32c } from './crc.ts';
import { findIsalCrc32c } from './isal-crc.ts';

test('the sums are identical, for any length, alignment, memory and earlier sum', () => {
  const isal = findIsalCrc32c();
  assert(isal !== undefined, 'ISA-L is installed and passes its self-test');
  const random = seededRandom(1);
  const pool = random.bytes(200_000);
  const shared = new Uint8Array(new SharedArrayBuffer(pool.length));
  shared.set(pool);
  for (let count = 0; count < 1000; count++) {
    const from = random.below(1000);
    const length = count < 100 ? count : random.below(count % 2 === 0 ? 5000 : 150_000);
    const data = (count % 3 === 0 ? shared : pool).subarray(from, from + length);
    const before = count % 5 === 0 ? 0 : random.bytes(4).readUInt32LE();
    const expected = portable(data, before);
    expect([isal(data, before), crc32c(data, before)]).toEqual([expected, expected]);
  }
});

test('a library that is absent is not an error', () => {
  expect(findIsalCrc32c('libabsent.so.0')).toBeUndefined();
});
