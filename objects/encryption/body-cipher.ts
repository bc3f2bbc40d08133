/**
 * Encrypts bodies with AES-256-CTR, so that any range decrypts independently. Devices checksum the
 * stored bytes. Every body and every part has its own IV, so no counter is reused.
 */
import type { Buffer } from 'node:buffer';
import { type Cipheriv, createCipheriv, createHash, type Hash, hash } from 'node:crypto';
import { giveBack, lendForeign } from '#common';
import type { BodySource } from '../object-service.ts';

export interface BodyKey {
  /** 32 bytes. */
  readonly key: Buffer;
  /** 16 bytes: the initial counter. */
  readonly iv: Buffer;
}

const blockBytes = 16;

function counterAt(iv: Buffer, blocks: number): Buffer {
  let value = BigInt(`0x${iv.toString('hex')}`) + BigInt(blocks);
  value &= (1n << 128n) - 1n;
  return globalThis.Buffer.from(value.toString(16).padStart(32, '0'), 'hex');
}

/** The cipher for bytes from `offset` on; encryption and decryption are the same. */
function cipherAt({ key, iv }: BodyKey, offset: number): Cipheriv {
  const blocks = Math.floor(offset / blockBytes);
  const cipher = createCipheriv('aes-256-ctr', key, counterAt(iv, blocks));
  const skip = offset - blocks * blockBytes;
  if (skip > 0) cipher.update(globalThis.Buffer.alloc(skip));
  return cipher;
}

export function cipherBuffer(key: BodyKey, bytes: Buffer, offset = 0): Buffer {
  return cipherAt(key, offset).update(bytes);
}

export async function* cipherStream(
  key: BodyKey,
  body: AsyncIterable<Buffer>,
  offset = 0,
): AsyncGenerator<Buffer, void, undefined> {
  const cipher = cipherAt(key, offset);
  for await (const chunk of body) yield enciphered(cipher, chunk);
}

/** Encrypts a body as it is read. Its ETag remains the MD5 of the plaintext. */
export function encryptBody(key: BodyKey, body: Buffer | BodySource): BodySource {
  if ('byteLength' in body) {
    const md5 = hash('md5', body);
    return { [Symbol.asyncIterator]: () => once(cipherBuffer(key, body)), md5: () => md5 };
  }
  const { md5 } = body;
  if (md5 !== undefined)
    return { [Symbol.asyncIterator]: () => cipherStream(key, body), md5: () => md5.call(body) };
  const digest = createHash('md5');
  return {
    [Symbol.asyncIterator]: () => cipherStream(key, summed(body, digest)),
    md5: () => digest.digest('hex'),
  };
}

async function* once(bytes: Buffer): AsyncGenerator<Buffer, void, undefined> {
  yield bytes;
}

async function* summed(
  body: AsyncIterable<Buffer>,
  digest: Hash,
): AsyncGenerator<Buffer, void, undefined> {
  for await (const chunk of body) {
    digest.update(chunk);
    yield chunk;
  }
}

function enciphered(cipher: Cipheriv, chunk: Buffer): Buffer {
  const bytes = lendForeign(cipher.update(chunk));
  giveBack(chunk);
  return bytes;
}
