import { expect, test } from 'vitest';
import { isAligned } from '#common';
import { md5Of, patterned } from '../object-service.contract.ts';
import type { BodySource } from '../object-service.ts';
import { cipherBuffer, encryptBody } from './body-cipher.ts';

test('a body is encrypted in the chunks that its reader asks for, and long ones are aligned', async () => {
  const key = { key: Buffer.alloc(32, 1), iv: Buffer.alloc(16, 2) };
  const plain = patterned(300_007);
  let at = 0;
  const source: BodySource = {
    [Symbol.asyncIterator]: () => expect.unreachable('an iterator would copy each chunk'),
    nextChunk: async (sizeOf) => {
      const chunk = plain.subarray(at, at + sizeOf());
      at += chunk.length;
      return chunk.length > 0 ? chunk : undefined;
    },
  };
  const body = encryptBody(key, source);
  const chunks: Buffer[] = [];
  for (const bytes of [1001, 200_003, 1_000_000])
    chunks.push((await body.nextChunk?.(() => bytes)) ?? Buffer.alloc(0));
  expect(await body.nextChunk?.(() => 1)).toBeUndefined();
  expect(chunks.map(isAligned)).toEqual([false, true, true]);
  expect(Buffer.concat(chunks).equals(cipherBuffer(key, plain))).toBe(true);
  expect(body.md5?.()).toBe(md5Of(plain));
});
