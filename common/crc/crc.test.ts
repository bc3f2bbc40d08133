import { expect, test } from 'vitest';
import { seededRandom } from '../random.ts';
import { crc32c, crc32cOfBlocks } from './crc.ts';

test('CRC32C has the check value of the catalogue, also in two steps', () => {
  expect(crc32c('123456789')).toBe(0xe3069283);
  expect(crc32c(Buffer.from('56789'), crc32c('1234'))).toBe(0xe3069283);
});

test('each block has its own CRC32C, and the last may be short', () => {
  const data = seededRandom(7).bytes(65_536 + 10);
  const sums = crc32cOfBlocks(data);
  expect([sums.length, sums.readUInt32LE(0), sums.readUInt32LE(4)]).toEqual([
    8,
    crc32c(data.subarray(0, 65_536)),
    crc32c(data.subarray(65_536)),
  ]);
});
