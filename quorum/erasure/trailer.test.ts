import { expect, test } from 'vitest';
import { crc32c } from '#common';
import { withCode } from '#common/testing/failures';
import { codedId } from './code.ts';
import { decodeTrailer, encodeTrailer } from './trailer.ts';

const code = { k: 4, m: 2 };
const blobId = codedId('ab'.repeat(16), code);
const trailer = { blobId, code, index: 3, blobLength: 1000, blobSum: 7 };
const decode = (bytes: Buffer) => decodeTrailer(bytes, blobId, code, 3);

function flipped(at: number): Buffer {
  const bytes = encodeTrailer(trailer);
  bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
  return bytes;
}

test('a trailer with any byte changed, or of another length, is corrupt', () => {
  const whole = encodeTrailer(trailer);
  expect(decode(whole)).toEqual(trailer);
  const changed = [...whole.keys()].map(flipped);
  for (const bytes of [...changed, whole.subarray(0, 63), Buffer.concat([whole, whole])])
    expect(() => decode(bytes)).toThrow(withCode('blob-corrupt'));
});

test('an intact trailer of another format, code, blob or fragment is corrupt', () => {
  // Only the length and the checksum of the blob follow these bytes.
  for (let at = 0; at < 32; at++) {
    const bytes = flipped(at);
    bytes.writeUInt32LE(crc32c(bytes.subarray(0, 60)), 60);
    expect(() => decode(bytes)).toThrow(withCode('blob-corrupt'));
  }
});
