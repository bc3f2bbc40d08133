/**
 * The encrypted bodies of the admin API, whose password is the caller's secret key:
 * a salt (32 bytes), an algorithm (1), a nonce (8), and sealed fragments of 16 KiB.
 *
 * A fragment's nonce ends with its number, from 1, in four bytes. Its associated data is a flag
 * that marks the last fragment, and the tag of an empty message under number 0.
 */
import * as crypto from 'node:crypto';
import { promisify } from 'node:util';
import { Gate, type Random } from '#common';
import { AdminFailure } from './admin-failure.ts';

const [saltBytes, headBytes, tagBytes, fragmentBytes] = [32, 41, 16, 16_384];
const algorithms = { argon2Aes: 0, argon2ChaCha: 1, pbkdf2Aes: 2 } as const;

/** Argon2 holds 64 MiB while it runs. */
const derivations = new Gate({ name: 'admin API', inFlightMax: 1, waitingMax: 64 });

function deriveKey(secret: string, head: Buffer): Promise<Buffer> {
  const salt = head.subarray(0, saltBytes);
  if (head[saltBytes] === algorithms.pbkdf2Aes)
    return promisify(crypto.pbkdf2)(secret, salt, 8_192, 32, 'sha256');
  const cost = { passes: 1, memory: 65_536, parallelism: 4, tagLength: 32 };
  const derive = promisify(crypto.argon2);
  return derivations.within(() => derive('argon2id', { message: secret, nonce: salt, ...cost }));
}

/** Both directions have the same fragments, nonces and associated data. */
function mapFragments(
  { key, head, data }: { readonly key: Buffer; readonly head: Buffer; readonly data: Buffer },
  direction: 'seal' | 'open',
): Buffer {
  // Node.js has the same interface for both ciphers.
  const name = (
    head[saltBytes] === algorithms.argon2ChaCha ? 'chacha20-poly1305' : 'aes-256-gcm'
  ) as crypto.CipherGCMTypes;
  const nonceOf = (number: number) => {
    const nonce = Buffer.concat([head.subarray(saltBytes + 1)], 12);
    nonce.writeUInt32LE(number, 8);
    return nonce;
  };
  const seal = (number: number, text: Buffer, associated: Buffer) => {
    const cipher = crypto.createCipheriv(name, key, nonceOf(number)).setAAD(associated);
    return Buffer.concat([cipher.update(text), cipher.final(), cipher.getAuthTag()]);
  };
  const open = (number: number, sealed: Buffer, associated: Buffer) => {
    const cipher = crypto.createDecipheriv(name, key, nonceOf(number), { authTagLength: tagBytes });
    cipher.setAAD(associated).setAuthTag(sealed.subarray(-tagBytes));
    return Buffer.concat([cipher.update(sealed.subarray(0, -tagBytes)), cipher.final()]);
  };
  const tag = seal(0, Buffer.alloc(0), Buffer.alloc(0));
  const size = direction === 'seal' ? fragmentBytes : fragmentBytes + tagBytes;
  const count = Math.max(1, Math.ceil(data.length / size));
  const fragments = Array.from({ length: count }, (_, at) => {
    const associated = Buffer.concat([Buffer.of(at === count - 1 ? 0x80 : 0), tag]);
    return { seal, open }[direction](at + 1, data.subarray(at * size, (at + 1) * size), associated);
  });
  return Buffer.concat(fragments);
}

export type Algorithm = keyof typeof algorithms;

/** A client that writes the much cheaper PBKDF2 also reads it. */
export const replyAlgorithmOf = (request: Buffer): Algorithm =>
  request[saltBytes] === algorithms.pbkdf2Aes ? 'pbkdf2Aes' : 'argon2Aes';

/** With Argon2 by default, because MinIO's Python and Java clients read nothing else. */
export async function encryptBody(
  data: Buffer,
  secret: string,
  random: Random,
  algorithm: Algorithm = 'argon2Aes',
): Promise<Buffer> {
  const head = random.bytes(headBytes);
  head[saltBytes] = algorithms[algorithm];
  const key = await deriveKey(secret, head);
  return Buffer.concat([head, mapFragments({ key, head, data }, 'seal')]);
}

export async function decryptBody(body: Buffer, secret: string): Promise<Buffer> {
  const refusal = (cause?: unknown) =>
    new AdminFailure(
      'XMinioAdminConfigBadJSON',
      "The body is not encrypted with the caller's secret key. Use mc or an admin client of MinIO.",
      cause,
    );
  const [head, data] = [body.subarray(0, headBytes), body.subarray(headBytes)];
  if (data.length < tagBytes || (head[saltBytes] ?? 0) > algorithms.pbkdf2Aes) throw refusal();
  const key = await deriveKey(secret, head);
  try {
    return mapFragments({ key, head, data }, 'open');
  } catch (cause) {
    throw refusal(cause);
  }
}
