import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { bunzip2 } from './bunzip2.ts';

const stream = Buffer.from(
  'QlpoOTFBWSZTWWrw/nAABiPFAMAAAAQ4AAAIIAAwwAKVDJoQs6SiON23AhfF3JFOFCQavD+cAA==',
  'base64',
);
const content = Buffer.concat([Buffer.from('ababab'), Buffer.alloc(200_000), Buffer.from('c')]);

function read(bytes: Buffer): Promise<Buffer[]> {
  const pieces = [...bytes].map((byte) => Buffer.of(byte));
  return Array.fromAsync(bunzip2(Readable.from(pieces)));
}

test('several streams are expanded in small chunks, however their bytes arrive', async () => {
  const chunks = await read(Buffer.concat([stream, stream]));
  expect(Buffer.concat(chunks).equals(Buffer.concat([content, content]))).toBe(true);
  expect(Math.max(...chunks.map(({ length }) => length))).toBe(65_536);
});

test.each([3, 20, stream.length - 2])('a stream that ends after %i bytes fails', async (bytes) => {
  await expect(read(stream.subarray(0, bytes))).rejects.toMatchObject({
    message: 'the bzip2 data ends inside a block',
  });
});
