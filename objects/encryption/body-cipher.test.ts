import { expect, test } from 'vitest';
import { isAligned } from '#common';
import { patterned } from '../object-service.contract.ts';
import { cipherBuffer, startEncrypting } from './body-cipher.ts';

test('a body is encrypted in chunks of any size, and long ones are aligned', () => {
  const key = { key: Buffer.alloc(32, 1), iv: Buffer.alloc(16, 2) };
  const plain = patterned(300_007);
  const parts = [plain.subarray(0, 1001), plain.subarray(1001, 201_004), plain.subarray(201_004)];
  const chunks = parts.map(startEncrypting(key));
  expect(chunks.map(isAligned)).toEqual([false, true, true]);
  expect(Buffer.concat(chunks).equals(cipherBuffer(key, plain))).toBe(true);
});
