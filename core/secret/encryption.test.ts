import { Buffer } from 'node:buffer';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { decryptPayload, encryptPayload } from './encryption.ts';

const key = Buffer.alloc(32, 7);
const nonce = Buffer.alloc(12, 3);
const id = '00000000-0000-4000-8000-000000000001';
const golden = join(import.meta.dirname, 'golden/secret-payload-v1.bin');

test('version 1 payloads are written and read as in the golden file', () => {
  const stored = fs.readFileSync(golden);
  expect(encryptPayload(key, id, Buffer.from('a secret'), nonce)).toEqual(stored);
  expect(decryptPayload(key, id, stored).toString()).toBe('a secret');
});

test('a payload decrypts only with its own ID and key, and only if unmodified', () => {
  const stored = fs.readFileSync(golden);
  const other = '00000000-0000-4000-8000-000000000002';
  expect(() => decryptPayload(key, other, stored)).toThrow(withCode('secret-unopened'));
  expect(() => decryptPayload(Buffer.alloc(32, 8), id, stored)).toThrow(
    withCode('secret-unopened'),
  );
  expect(() => decryptPayload(key, id, stored.subarray(0, 20))).toThrow(withCode('secret-format'));
  const changed = Buffer.from(stored);
  changed[changed.length - 1] = (changed.at(-1) ?? 0) ^ 1;
  expect(() => decryptPayload(key, id, changed)).toThrow(withCode('secret-unopened'));
});
