/**
 * Encryption of user metadata at rest, with a key derived from the body's key. Names and values are
 * stored as one system field. Every `ObjectInfo` outside this module has decrypted metadata.
 */
import { Buffer } from 'node:buffer';
import { hkdfSync } from 'node:crypto';
import { decryptGcm, encryptGcm } from '#common';
import { objectFailure } from '../failures.ts';
import { type Fields, noFields } from '../fields.ts';

/** Present on every object whose metadata is encrypted, even if the metadata is empty. */
export const encryptedMetadataField = 'sse-metadata';

const version = 1;

interface MetadataFields {
  readonly metadata: Fields;
  readonly system: Fields;
}

function metadataKey(key: Buffer): Buffer {
  return Buffer.from(hkdfSync('sha256', key, '', 'pileus object metadata', 32));
}

export function encryptMetadata<T extends MetadataFields>(
  fields: T,
  key: Buffer,
  nonce: Buffer,
): T {
  const message = encryptGcm(metadataKey(key), JSON.stringify(fields.metadata), { nonce });
  const text = Buffer.concat([Buffer.of(version), message]).toString('base64url');
  return {
    ...fields,
    metadata: noFields,
    system: { ...fields.system, [encryptedMetadataField]: text },
  };
}

export function decryptMetadata<T extends MetadataFields>(fields: T, key: Buffer): T {
  const { [encryptedMetadataField]: text, ...system } = fields.system;
  if (text === undefined) return fields;
  return { ...fields, metadata: decryptFields(Buffer.from(text, 'base64url'), key), system };
}

function decryptFields(raw: Buffer, key: Buffer): Fields {
  if (raw[0] !== version) {
    const message = "The object's encrypted metadata has an unknown version. Upgrade this node";
    throw objectFailure('row-malformed', message, { facts: { version: raw[0] ?? -1 } });
  }
  const json = decryptGcm(metadataKey(key), raw.subarray(1));
  if (json === undefined) {
    const message = "The object's metadata cannot be decrypted. Upload the object again";
    throw objectFailure('row-malformed', message);
  }
  return textsOf(JSON.parse(json.toString()));
}

function textsOf(parsed: unknown): Fields {
  const isObject = typeof parsed === 'object' && parsed !== null && !Array.isArray(parsed);
  const entries = isObject ? Object.entries(parsed) : undefined;
  if (entries?.every(([, value]) => typeof value === 'string') !== true) {
    const message = "The object's encrypted metadata is malformed. Upload the object again";
    throw objectFailure('row-malformed', message);
  }
  return Object.freeze(Object.fromEntries(entries));
}
