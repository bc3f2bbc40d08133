import { expect, test } from 'vitest';
import { decryptGcm, encryptGcm } from './aes-gcm.ts';

const key = Buffer.alloc(32);
const nonce = Buffer.alloc(12);

test('lays out test case 14 of the GCM specification as nonce, tag, ciphertext', () => {
  expect(encryptGcm(key, Buffer.alloc(16), { nonce }).toString('hex')).toBe(
    `${'00'.repeat(12)}d0d1c8a799996bf0265b98b5d48ab919cea7403d4d606b6e074ec5d3baf39d18`,
  );
});

test.each(['', 'Schlüssel'])('decrypts "%s" only if nothing was changed', (text) => {
  const message = encryptGcm(key, text, { nonce, aad: 'row 1' });
  expect(decryptGcm(key, message, 'row 1')?.toString()).toBe(text);
  expect(decryptGcm(key, message, 'row 2')).toBeUndefined();
  expect(decryptGcm(Buffer.alloc(32, 1), message, 'row 1')).toBeUndefined();
  for (const [at, byte] of message.entries()) {
    expect(decryptGcm(key, message.subarray(0, at), 'row 1')).toBeUndefined();
    expect(decryptGcm(key, Buffer.from(message.with(at, byte ^ 1)), 'row 1')).toBeUndefined();
  }
});
