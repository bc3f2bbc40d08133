/** Lists the files of the folder `data`, and keeps sets of them in fixed memory. */
import { hash } from 'node:crypto';
import { type Random, randomHex } from '#common';
import { dataFolder, pathOf, type Repository } from './repository.ts';

const setBits = 2 ** 28;
const pageBytes = 4_096;

/** It may claim a file that was never added. Each set errs on other files. */
export class FileSet {
  /** Allocated as they are needed. */
  private readonly pages = new Map<number, Uint8Array>();
  private readonly salt: string;

  constructor(random: Random) {
    this.salt = randomHex(random, 8);
  }

  add(files: Iterable<string>): void {
    for (const file of files) {
      const { page, at, mask } = this.placeOf(file);
      const bytes = this.pages.get(page) ?? new Uint8Array(pageBytes);
      bytes[at] = (bytes[at] ?? 0) | mask;
      this.pages.set(page, bytes);
    }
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

/** One page at a time. Files with other names are not the repository's. */
export async function* listDataFiles({ store }: Repository): AsyncGenerator<string[], void> {
  for await (const page of store.pages({ prefix: `${dataFolder}/` }))
    yield page.flatMap(({ name: path }) => {
      const name = path.slice(path.lastIndexOf('/') + 1);
      return /^\d{8}-[0-9a-f]{24}(\.\d+)?$/.test(name) && pathOf(name) === path ? name : [];
    });
}
