/** The encrypted files of a cloud's backups (docs/formats/cloud-backup.md). */
import { createHmac } from 'node:crypto';
import { zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import {
  decryptGcm,
  encryptGcm,
  Failure,
  gcmNonceBytes,
  gcmTagBytes,
  isFailure,
  joinChunks,
  type Random,
  randomHex,
} from '#common';
import { type ByteRange, below, type FileStore, type VolumeStore } from './file-store.ts';
import { unreadableAsDamaged } from './unreadable-files.ts';

export interface Validator<T> {
  Check(value: unknown): value is T;
}

export const overheadBytes = gcmNonceBytes + gcmTagBytes;
export const dataFolder = 'data';
export const volumesFolder = 'volumes/';
const generationDigits = 8;

export const generationOf = (id: string): string => id.slice(0, generationDigits);

export const generationAfter = (id = '0'): string =>
  String(Number(generationOf(id)) + 1).padStart(generationDigits, '0');

/** 4,096 folders keep each listing short. */
export const pathOf = (file: string): string =>
  `${dataFolder}/${file.slice(generationDigits + 1, generationDigits + 4)}/${file}`;

export const isVolumeData = (path: string): boolean => /^volumes\/[^/]+\/data\//.test(path);

export const damaged = (name: string, what: string): Failure =>
  new Failure(
    'corrupt',
    'backup-damaged',
    `The backup's file ${name} ${what}. Check the target, and use a backup of another time`,
    { facts: { file: name }, worded: true },
  );

export const isDamage = (error: unknown): error is Failure => isFailure(error, 'corrupt');

/** For a caller that can do without the file. An unreachable target still fails. */
export async function unlessDamaged<T>(
  reading: Promise<T>,
  onDamage?: (damage: Failure) => void,
): Promise<T | undefined> {
  try {
    return await reading;
  } catch (error) {
    if (!isDamage(error)) throw error;
    onDamage?.(error);
    return undefined;
  }
}

export class Repository {
  /** The files as the target has them. */
  readonly store: FileStore;
  readonly random: Random;
  sentBytes = 0;
  private readonly key: Buffer;

  constructor(store: FileStore, key: string, random: Random) {
    this.store = unreadableAsDamaged(store);
    this.key = Buffer.from(key, 'hex');
    this.random = random;
  }

  newFile(generation: string): string {
    return `${generation}-${randomHex(this.random, 12)}`;
  }

  /** The result can be decrypted only at this offset of this file. */
  encrypt(name: string, offset: number, bytes: Buffer): Buffer {
    const nonce = this.random.bytes(gcmNonceBytes);
    return encryptGcm(this.keyOf(name), bytes, { nonce, aad: String(offset) });
  }

  async putEncrypted(name: string, messages: readonly Buffer[]): Promise<void> {
    await this.store.put(name, messages);
    for (const { length } of messages) this.sentBytes += length;
  }

  write(name: string, bytes: Buffer): Promise<void> {
    return this.putEncrypted(name, [this.encrypt(name, 0, bytes)]);
  }

  /** `range` selects one message of a pack, by the length of its plaintext. */
  async read(name: string, range?: ByteRange): Promise<Buffer> {
    const stored = range && { offset: range.offset, length: range.length + overheadBytes };
    return this.decrypt(name, range?.offset ?? 0, await this.get(name, stored));
  }

  /**
   * Fetches messages of a pack with one request. The result decrypts each message, as `read` does.
   */
  async readMessages(
    name: string,
    ranges: readonly ByteRange[],
  ): Promise<(range: ByteRange) => Buffer> {
    const endOf = ({ offset, length }: ByteRange) => offset + length + overheadBytes;
    const first = ranges.reduce((least, { offset }) => Math.min(least, offset), Infinity);
    const end = ranges.reduce((most, range) => Math.max(most, endOf(range)), first);
    const bytes = await this.get(name, { offset: first, length: end - first });
    const key = this.keyOf(name);
    return (range) => {
      const message = bytes.subarray(range.offset - first, endOf(range) - first);
      return this.decrypt(name, range.offset, message, key);
    };
  }

  writeJson(name: string, value: unknown): Promise<void> {
    return this.write(name, zstdCompressSync(JSON.stringify(value)));
  }

  async readJson<T>(name: string, validator: Validator<T>): Promise<T> {
    const value: unknown = JSON.parse(zstdDecompressSync(await this.read(name)).toString());
    if (validator.Check(value)) return value;
    // The file is authentic, so it must not count as damage, which pruning may skip.
    throw newerBackup();
  }

  /** For the workflow of volume backups, which sees only plaintext and no file with a mark. */
  volumeStore(marks: ReadonlySet<string> = new Set()): VolumeStore {
    const nameOf = (name: string) => volumesFolder + name;
    const { pages: _, ...stored } = below(this.store, volumesFolder);
    return {
      ...stored,
      put: (name, chunks) => this.write(nameOf(name), joinChunks(chunks)),
      get: async (name, range) => {
        const bytes = this.decrypt(nameOf(name), 0, await stored.get(name));
        return range ? bytes.subarray(range.offset, range.offset + range.length) : bytes;
      },
      list: async (folder) =>
        (await stored.list(folder))
          .filter(({ name }) => !marks.has(nameOf(folder + name)))
          .map((one) =>
            one.bytes === undefined
              ? one
              : { ...one, bytes: Math.max(0, one.bytes - overheadBytes) },
          ),
    };
  }

  /** A file of `volumeStore`, as the target has it. */
  volumeFile({ name, bytes }: { readonly name: string; readonly bytes?: number }) {
    return { path: volumesFolder + name, bytes: bytes && bytes + overheadBytes };
  }

  private async get(name: string, range: ByteRange | undefined): Promise<Buffer> {
    try {
      return await this.store.get(name, range);
    } catch (error) {
      throw isFailure(error, 'missing') ? damaged(name, 'is missing') : error;
    }
  }

  private decrypt(name: string, offset: number, message: Buffer, key = this.keyOf(name)): Buffer {
    const bytes = decryptGcm(key, message, String(offset));
    if (bytes === undefined) throw damaged(name, 'is damaged');
    return bytes;
  }

  /** With a key for each file, random nonces are safe for any number of objects. */
  private keyOf(name: string): Buffer {
    return createHmac('sha256', this.key).update(name).digest();
  }
}

export const newerBackup = (): Failure =>
  new Failure(
    'invalid',
    'newer-backup',
    'A newer version of Pileus wrote this backup. Upgrade Pileus to use it',
  );
