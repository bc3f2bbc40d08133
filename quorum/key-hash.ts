/** The placement hash of rows and blobs: the upper 32 bits of a salted xxHash64. */
import xxhash from 'xxhash-wasm';
import { Failure } from '#common';
import { recordKey } from './blobs/journal-records.ts';
import type { FormerHashes } from './former-hashes.ts';

const hasher = await xxhash();

const cachedKeysMax = 1024;

export class KeyHasher {
  private readonly seed: bigint;
  private readonly prefix: string;
  private readonly former: FormerHashes | undefined;
  // Partition keys come in bursts, so a cache saves an encoding and two bigints per call.
  private cache = new Map<string, number>();

  /**
   * `salt` is a secret of at least 16 bytes, and `former` has the hashes of the names that another
   * salt placed.
   */
  constructor(salt: Buffer, former?: FormerHashes) {
    if (salt.length < 16) {
      const message = 'The cluster salt is too short. Restore secrets/salt from a backup';
      throw new Failure('invalid', 'bad-salt', message, { facts: { bytes: salt.length } });
    }
    this.seed = salt.readBigUInt64BE(0);
    this.prefix = salt.toString('hex', 8);
    this.former = former;
  }

  ofPartition(table: string, partition: string): number {
    // Table names have no '/', so the two parts cannot be confused.
    const name = `${table}/${partition}`;
    const known = this.cache.get(name);
    if (known !== undefined) return known;
    const digest = this.digestOfPartition(table, partition);
    const hash = this.former?.find(digest) ?? Number(digest >> 32n);
    if (this.cache.size >= cachedKeysMax) this.cache.clear();
    this.cache.set(name, hash);
    return hash;
  }

  ofBlob(id: string): number {
    const digest = this.digestOfBlob(id);
    // A journal is placed by a blob that is not stored yet.
    const former =
      this.former?.find(digest) ??
      this.former?.find(this.digestOfBlob(recordKey({ id, hash: 0 }, 0).id));
    return former ?? Number(digest >> 32n);
  }

  digestOfPartition(table: string, partition: string): bigint {
    return hasher.h64(`${this.prefix}row:${table}/${partition}`, this.seed);
  }

  digestOfBlob(id: string): bigint {
    return hasher.h64(`${this.prefix}blob:${id}`, this.seed);
  }
}
