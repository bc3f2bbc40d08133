/**
 * Envelope encryption of payloads (`docs/formats/secret-payload.md`). Each payload has its own key,
 * wrapped by the newest data key. The secret's ID is authenticated too, so a payload cannot be
 * moved to another row.
 */
import { Buffer } from 'node:buffer';
import { decryptGcm, encryptGcm, Failure, gcmNonceBytes, gcmTagBytes, type Random } from '#common';

/** Versioned data keys. Keys wrapped by an older version can still be unwrapped. */
export interface DataKeys {
  makeKey(name: string): Promise<{ readonly key: Buffer; readonly sealed: string }>;
  openKey(name: string, wrapped: string): Promise<Buffer>;
}

export interface EncryptedPayload {
  readonly payload: string;
  readonly sealed_key: string;
}

/** `pileus data-key rotate secrets` creates a new version of this key. */
export const dataKeyName = 'secrets';
const version = 1;
const headBytes = 1 + gcmNonceBytes + gcmTagBytes;

export class PayloadCipher {
  private readonly keys: DataKeys;
  private readonly random: Random;

  constructor(keys: DataKeys, random: Random) {
    this.keys = keys;
    this.random = random;
  }

  async seal(secretId: string, payload: Buffer): Promise<EncryptedPayload> {
    const { key, sealed } = await this.keys.makeKey(dataKeyName);
    const text = encryptPayload(key, secretId, payload, this.random.bytes(gcmNonceBytes));
    return { payload: text.toString('base64'), sealed_key: sealed };
  }

  async open(secretId: string, encrypted: EncryptedPayload): Promise<Buffer> {
    const key = await this.keys.openKey(dataKeyName, encrypted.sealed_key);
    return decryptPayload(key, secretId, Buffer.from(encrypted.payload, 'base64'));
  }
}

export function encryptPayload(
  key: Buffer,
  secretId: string,
  payload: Buffer,
  nonce: Buffer,
): Buffer {
  return Buffer.concat([Buffer.of(version), encryptGcm(key, payload, { nonce, aad: secretId })]);
}

export function decryptPayload(key: Buffer, secretId: string, bytes: Buffer): Buffer {
  if (bytes.length < headBytes || bytes[0] !== version)
    throw corrupt('secret-format', { version: bytes[0] ?? -1, length: bytes.length });
  const payload = decryptGcm(key, bytes.subarray(1), secretId);
  if (payload === undefined) throw corrupt('secret-unopened', { secretId });
  return payload;
}

function corrupt(code: string, facts: Record<string, string | number>): Failure {
  return new Failure(
    'corrupt',
    code,
    'The payload of the secret cannot be decrypted. Restore the control plane from a backup, or store the secret again',
    { facts },
  );
}
