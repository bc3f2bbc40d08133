/** AES-256-GCM. A message is the nonce, then the authentication tag, then the ciphertext. */
import { createCipheriv, createDecipheriv } from 'node:crypto';

export const gcmNonceBytes = 12;
export const gcmTagBytes = 16;
const headerBytes = gcmNonceBytes + gcmTagBytes;

/** Strings are encoded as UTF-8. */
type Data = Uint8Array | string;

/** Never reuse a nonce with one key. `aad` is authenticated, but not part of the message. */
export function encryptGcm(
  key: Uint8Array,
  plaintext: Data,
  { nonce, aad = '' }: { readonly nonce: Uint8Array; readonly aad?: Data },
): Buffer {
  const cipher = createCipheriv('aes-256-gcm', key, nonce).setAAD(Buffer.from(aad));
  const ciphertext = [cipher.update(plaintext), cipher.final()];
  return Buffer.concat([nonce, cipher.getAuthTag(), ...ciphertext]);
}

/** Undefined if the key or `aad` is wrong, or the message is altered or truncated. */
export function decryptGcm(key: Uint8Array, message: Buffer, aad: Data = ''): Buffer | undefined {
  if (message.length < headerBytes) return undefined;
  const decipher = createDecipheriv('aes-256-gcm', key, message.subarray(0, gcmNonceBytes));
  decipher.setAAD(Buffer.from(aad)).setAuthTag(message.subarray(gcmNonceBytes, headerBytes));
  const plaintext = decipher.update(message.subarray(headerBytes));
  try {
    decipher.final();
    return plaintext;
  } catch {
    // A tag mismatch is the only error that `final` raises here.
    return undefined;
  }
}
