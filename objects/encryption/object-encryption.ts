/** The encryption fields of an object, and the keys that they refer to. */
import { Buffer } from 'node:buffer';
import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import { gcmNonceBytes, type Random } from '#common';
import { objectFailure } from '../failures.ts';
import type { Fields } from '../fields.ts';
import type { ObjectInfo, WriteKey } from '../object-service.ts';
import { type BodyKey, cipherBuffer, cipherStream } from './body-cipher.ts';
import { decryptMetadata, encryptedMetadataField, encryptMetadata } from './encrypted-metadata.ts';
import { defaultKeyName, type KeyStore } from './key-store.ts';

/** A system field: `AES256` or `aws:kms` for a data key, `SSE-C` for a customer's key. */
export const encryptionField = 'sse';
export const keyNameField = 'sse-key-name';
const wrappedKeyField = 'sse-key';
const ivField = 'sse-iv';
/** The concatenated IVs of a multipart object's parts. */
export const partIvsField = 'sse-ivs';
export const customerMd5Field = 'sse-c-md5';
const customerProofField = 'sse-c-proof';

export const encryptionFields: readonly string[] = [
  ...[encryptionField, keyNameField, wrappedKeyField, ivField],
  ...[partIvsField, customerMd5Field, customerProofField],
];

export type EncryptionRequest =
  | {
      readonly kind: 'AES256' | 'aws:kms';
      readonly keyName?: string;
      /** Whether user metadata is encrypted as well. */
      readonly metadata?: boolean;
    }
  | { readonly kind: 'SSE-C'; readonly customerKey: Buffer };

/** The system fields with the object's key under a newer version, if the key needs rewrapping. */
export type Rewrap = (system: Fields) => Fields | undefined;

const ivBytes = 16;

export class ObjectEncryption {
  private readonly keys: KeyStore;
  private readonly random: Random;

  constructor(keys: KeyStore, random: Random) {
    this.keys = keys;
    this.random = random;
  }

  async forWrite(request: EncryptionRequest): Promise<WriteKey> {
    const iv = this.random.bytes(ivBytes);
    const ivText = iv.toString('base64');
    if (request.kind === 'SSE-C') {
      const { customerKey: key } = request;
      const md5 = createHash('md5').update(key).digest('base64');
      const fields = {
        [encryptionField]: 'SSE-C',
        [ivField]: ivText,
        [customerMd5Field]: md5,
        [customerProofField]: proofOf(key, ivText),
      };
      return { key, iv, fields };
    }
    const name = request.keyName ?? defaultKeyName;
    const { key, sealed: wrapped } = await this.keys.makeKey(name);
    const fields = {
      [encryptionField]: request.kind,
      [ivField]: ivText,
      [keyNameField]: name,
      [wrappedKeyField]: wrapped,
    };
    return { key, iv, fields, encryptsMetadata: request.metadata === true };
  }

  /**
   * The source's key, for a copy that keeps its ciphertext. Undefined unless the copy is to have
   * the same customer key, or the same version of the same data key.
   */
  async forCopy(source: Fields, wanted: WriteKey): Promise<WriteKey | undefined> {
    if (dataKeyOf(source) !== dataKeyOf(wanted.fields) || partIvsField in source) return undefined;
    const iv = source[ivField] ?? '';
    const isCustomers = source[encryptionField] === 'SSE-C';
    if (isCustomers && proofOf(wanted.key, iv) !== source[customerProofField]) return undefined;
    const key = await this.keyOf(source, isCustomers ? wanted.key : undefined);
    const fields = Object.entries(source).filter(([name]) => encryptionFields.includes(name));
    return (
      key && { ...wanted, key, iv: Buffer.from(iv, 'base64'), fields: Object.fromEntries(fields) }
    );
  }

  /** The key for a part: the upload's key from `forWrite`, with a new IV. */
  async forPart(upload: Fields, customerKey: Buffer | undefined): Promise<BodyKey | undefined> {
    const key = await this.keyOf(upload, customerKey);
    return key === undefined ? undefined : { key, iv: this.random.bytes(ivBytes) };
  }

  /** The fields with the object's key in plaintext, for `wrap` in any region. Never stored. */
  async unwrap(system: Fields): Promise<Fields> {
    const key =
      system[wrappedKeyField] === undefined ? undefined : await this.keyOf(system, undefined);
    return key === undefined ? system : { ...system, [wrappedKeyField]: key.toString('base64') };
  }

  async wrap(system: Fields, name = system[keyNameField] ?? defaultKeyName): Promise<Fields> {
    const key = system[wrappedKeyField];
    if (key === undefined) return system;
    const { sealed: wrapped } = await this.keys.makeKey(name, Buffer.from(key, 'base64'));
    return { ...system, [keyNameField]: name, [wrappedKeyField]: wrapped };
  }

  async rewrapper(name: string, version: number): Promise<Rewrap> {
    const rewrap = await this.keys.rewrapper(name, version);
    return (system) => {
      const isOfKey = (system[keyNameField] ?? defaultKeyName) === name;
      const wrapped = isOfKey ? rewrap(system[wrappedKeyField] ?? '') : undefined;
      return wrapped === undefined ? undefined : { ...system, [wrappedKeyField]: wrapped };
    };
  }

  /** Returns the fields with the metadata encrypted. */
  encryptFields<T extends Pick<ObjectInfo, 'metadata' | 'system'>>(fields: T, key: Buffer): T {
    return encryptMetadata(fields, key, this.random.bytes(gcmNonceBytes));
  }

  /** Returns the object with its metadata decrypted. */
  async open(info: ObjectInfo): Promise<ObjectInfo> {
    if (info.system[encryptedMetadataField] === undefined) return info;
    const key = await this.keyOf(info.system, undefined);
    return key === undefined ? info : decryptMetadata(info, key);
  }

  /** Finds the metadata key synchronously. Undefined if the metadata is not encrypted. */
  cachedMetadataKey({ system }: ObjectInfo): Buffer | 'not-cached' | undefined {
    if (system[encryptedMetadataField] === undefined) return undefined;
    const name = system[keyNameField] ?? defaultKeyName;
    return this.keys.openCached(name, system[wrappedKeyField] ?? '') ?? 'not-cached';
  }

  /** The key of an object's bytes; undefined when they are not encrypted. */
  async keyOf(system: Fields, customerKey: Buffer | undefined): Promise<Buffer | undefined> {
    const kind = system[encryptionField];
    if (kind !== 'SSE-C') {
      if (customerKey !== undefined) {
        const message = 'The object is not encrypted with a customer key. Omit the SSE-C headers';
        throw objectFailure('encryption-key-unwanted', message);
      }
      if (kind === undefined) return undefined;
      return await this.keys.openKey(
        system[keyNameField] ?? defaultKeyName,
        system[wrappedKeyField] ?? '',
      );
    }
    if (customerKey === undefined) {
      const message = 'The object is encrypted with a customer key. Send it in the SSE-C headers';
      throw objectFailure('encryption-key-needed', message);
    }
    const proof = Buffer.from(proofOf(customerKey, system[ivField] ?? ''));
    const storedProof = Buffer.from(system[customerProofField] ?? '');
    if (proof.length !== storedProof.length || !timingSafeEqual(proof, storedProof)) {
      const message = 'Wrong customer key. Send the key that the object was uploaded with';
      throw objectFailure('encryption-key-wrong', message);
    }
    return customerKey;
  }
}

/** Equal for objects whose keys are wrapped with the same version of the same data key. */
export const dataKeyOf = (system: Fields): string =>
  [system[encryptionField], system[keyNameField], system[wrappedKeyField]?.split('.')[0]].join();

/** IVs are random, so they distinguish one encrypted write from another. */
export const ivsOf = (system: Fields): string => [system[ivField], system[partIvsField]].join();

/**
 * `after` with the wrapped key of `before`, if the key of `after` names a newer version of the data
 * key.
 */
export function withFormerWrapping(before: Fields, after: Fields): Fields {
  const [former = '', later = ''] = [before[wrappedKeyField], after[wrappedKeyField]];
  const isNewer = Number.parseInt(later, 10) > Number.parseInt(former, 10);
  return isNewer ? { ...after, [wrappedKeyField]: former } : after;
}

/** Verifies a customer's key without storing it. */
function proofOf(key: Buffer, iv: string): string {
  return createHmac('sha256', key).update(`pileus customer key ${iv}`).digest('base64');
}

export function withoutEncryption(system: Fields): Fields {
  return Object.fromEntries(
    Object.entries(system).filter(
      ([name]) => !encryptionFields.includes(name) && name !== encryptedMetadataField,
    ),
  );
}

/** A range of bytes that is encrypted with one IV. */
interface Run {
  readonly iv: Buffer;
  readonly offset: number;
  readonly size: number;
}

function runsOf(info: ObjectInfo): readonly Run[] {
  const ivs = info.system[partIvsField];
  if (ivs === undefined || info.parts === undefined)
    return [{ iv: Buffer.from(info.system[ivField] ?? '', 'base64'), offset: 0, size: info.size }];
  const all = Buffer.from(ivs, 'base64');
  let offset = 0;
  return info.parts.map(({ size }, at) => {
    const run = { iv: all.subarray(at * ivBytes, (at + 1) * ivBytes), offset, size };
    offset += size;
    return run;
  });
}

/** Decrypts a range of a body, given a reader of the stored bytes. */
export async function* readDecrypted(
  info: ObjectInfo,
  key: Buffer,
  range: { readonly offset: number; readonly length: number },
  read: (offset: number, length: number) => AsyncIterable<Buffer>,
): AsyncGenerator<Buffer, void, undefined> {
  const end = range.offset + range.length;
  for (const { iv, offset, size } of runsOf(info)) {
    const from = Math.max(range.offset, offset);
    const to = Math.min(end, offset + size);
    if (from < to) yield* cipherStream({ key, iv }, read(from, to - from), from - offset);
  }
}

export function decryptInline(info: ObjectInfo, key: Buffer, bytes: Buffer): Buffer {
  const [run] = runsOf(info);
  return run === undefined ? bytes : cipherBuffer({ key, iv: run.iv }, bytes);
}
