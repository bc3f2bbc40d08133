import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { withCode } from '#common/testing/failures';
import { decompressed } from './decompress.ts';

const settings = { convertBytesMax: 2 ** 30, convertTimeoutMs: 1, convertMemoryBytesMax: 1 };
const unpack = (chunks: Iterable<Buffer>) => buffer(decompressed(Readable.from(chunks), settings));

const [one, two] = [Buffer.alloc(700_000, 'one'), Buffer.from(seededRandom(1).bytes(300))];
const [first, second] = [gzipSync(one), gzipSync(two)];

test.each([0, 1, 3, 600])(
  'gzip members with %i zeros after each are all unpacked',
  async (count) => {
    const zeros = Buffer.alloc(count);
    const file = Buffer.concat([first, zeros, second, zeros]);
    for (const size of [7, first.length, first.length + count, file.length]) {
      const starts = Array.from({ length: Math.ceil(file.length / size) }, (_, at) => at * size);
      const unpacked = await unpack(starts.map((at) => file.subarray(at, at + size)));
      expect(unpacked.equals(Buffer.concat([one, two]))).toBe(true);
    }
  },
);

test.each([
  ['much other data', Buffer.alloc(70_000, 'other data')],
  ['half a member', second.subarray(0, 100)],
])('gzip data with %s after zeros is rejected', async (_, end) => {
  await expect(unpack([first, Buffer.alloc(9), end])).rejects.toThrow(withCode('image-refused'));
});

test("a publisher's metadata after zeros is ignored", async () => {
  const trailer = [Buffer.alloc(8), Buffer.from('{ "metadata_version"'), Buffer.from(': "1.1" }')];
  expect((await unpack([first, ...trailer])).equals(one)).toBe(true);
});

test("a source's error is reported, also after a whole member", async () => {
  function* broken() {
    yield Buffer.concat([first, Buffer.alloc(9)]);
    throw new Error('connection lost');
  }
  await expect(unpack(broken())).rejects.toMatchObject({ message: 'connection lost' });
});
