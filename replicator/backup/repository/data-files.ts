/** Lists the files of the target, and keeps sets of them in fixed memory. */
import { hash } from 'node:crypto';
import { type Random, randomHex } from '#common';
import type { FileStore } from './file-store.ts';
import { isVolumeData, type Repository } from './repository.ts';

/** `bytes` is the file's length at the target, if that is known. */
export interface StoredFile {
  readonly path: string;
  readonly bytes?: number | undefined;
}

export type Listing = Awaited<ReturnType<typeof readListing>>;

const setBits = 2 ** 28;
const pageBytes = 4_096;

/**
 * A set with false positives: it may report a file that was never added. Each set errs on different
 * files.
 */
export class FileSet {
  /** Pages are allocated as they are needed. */
  private readonly pages = new Map<number, Uint8Array>();
  private readonly salt: string;

  constructor(random: Random) {
    this.salt = randomHex(random, 8);
  }

  add(file: string): void {
    const { page, at, mask } = this.placeOf(file);
    const bytes = this.pages.get(page) ?? new Uint8Array(pageBytes);
    bytes[at] = (bytes[at] ?? 0) | mask;
    this.pages.set(page, bytes);
  }

  mayHave(file: string): boolean {
    const { page, at, mask } = this.placeOf(file);
    return ((this.pages.get(page)?.[at] ?? 0) & mask) !== 0;
  }

  private placeOf(file: string) {
    const bit = hash('md5', this.salt + file, 'buffer').readUInt32BE() % setBits;
    const byte = bit >> 3;
    return { page: Math.floor(byte / pageBytes), at: byte % pageBytes, mask: 1 << (bit & 7) };
  }
}

/** Every file below the prefix, one page at a time. */
export async function* listFiles(store: FileStore, prefix: string): AsyncGenerator<StoredFile[]> {
  for await (const page of store.pages({ prefix })) {
    yield page.flatMap(({ name: path, bytes }) => (bytes === undefined ? [] : { path, bytes }));
    for (const { name, bytes } of page) if (bytes === undefined) yield* listFiles(store, name);
  }
}

/** `ofVolumes` is a digest of the volumes' tables, indexes and packs, or empty without any. */
export async function readListing({ store, random }: Repository, prefix = '') {
  const set = new FileSet(random);
  let [total, ofVolumes] = [0, ''];
  for await (const page of listFiles(store, prefix))
    for (const { path, bytes = 0 } of page) {
      total += bytes;
      if (bytes > 0) for (const length of [bytes, 'any']) set.add(`${path} ${length}`);
      if (isVolumeData(path)) ofVolumes = hash('md5', `${ofVolumes} ${path} ${bytes}`);
    }
  const has = ({ path, bytes }: StoredFile) => set.mayHave(`${path} ${bytes ?? 'any'}`);
  return { bytes: total, ofVolumes, has };
}
