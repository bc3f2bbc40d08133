/**
 * Encrypts bodies with AES-256-CTR, so that any range decrypts independently. Devices checksum the
 * stored bytes. Every body and every part has its own IV, so no counter is reused.
 */
import type { Buffer } from 'node:buffer';
import { type Cipheriv, createCipheriv } from 'node:crypto';
import { alignedPool, Filling, giveBack, lendForeign } from '#common';

export interface BodyKey {
  /** 32 bytes. */
  readonly key: Buffer;
  /** 16 bytes: the initial counter. */
  readonly iv: Buffer;
}

const blockBytes = 16;
/** Node.js allocates the output of each step. Memory of this size stays in the CPU cache. */
const stepBytes = 64 * 1024;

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

/** Returns a function that encrypts a body's chunks in order, and ends their loans. */
export function startEncrypting(key: BodyKey): (chunk: Buffer) => Buffer {
  const cipher = cipherAt(key, 0);
  return (chunk) =>
    chunk.length > stepBytes ? encipheredIntoPool(cipher, chunk) : enciphered(cipher, chunk);
}

function enciphered(cipher: Cipheriv, chunk: Buffer): Buffer {
  const bytes = lendForeign(cipher.update(chunk));
  giveBack(chunk);
  return bytes;
}

/** The result is aligned, so that the devices write it without another copy. */
function encipheredIntoPool(cipher: Cipheriv, chunk: Buffer): Buffer {
  const bytes = Filling.aligned(alignedPool, chunk.length);
  for (let at = 0; at < chunk.length; at += stepBytes) {
    const step = enciphered(cipher, chunk.subarray(at, at + stepBytes));
    bytes.append(step);
    giveBack(step);
  }
  giveBack(chunk);
  return bytes.finish();
}
