/**
 * Checksums of 4 KiB pages, in memory. They are taken from a block that has just been verified, so
 * that later small reads of that block need to read and verify only their own pages.
 */
import { LRUCache } from 'lru-cache';
import { crc32c } from '#common';
import { blockBytes } from './block-sums.ts';

const pageBytes = 4096;
/** A longer read verifies whole blocks. */
export const pagedReadBytesMax = 16 * 1024;
const pagesOfBlock = blockBytes / pageBytes;
/**
 * For each block: the complement of the block's checksum, which marks the block as known, and then
 * the checksums of its pages.
 */
const wordsOfBlock = 1 + pagesOfBlock;

export interface SummedBlob {
  readonly id: string;
  /** The checksums of the blob's blocks. */
  readonly table: Buffer;
}

/** The whole pages around a range. The last one may end with the blob. */
export interface KnownPages {
  readonly from: number;
  readonly until: number;
  /** Returns the range, unless a page differs. */
  verify(pages: Buffer): Buffer | undefined;
}

export class PageSums {
  private readonly blobs: LRUCache<string, Uint32Array>;

  constructor(bytesMax: number) {
    const sizeCalculation = ({ byteLength }: Uint32Array) => byteLength + 200;
    this.blobs = new LRUCache({ maxSize: Math.ceil(bytesMax), sizeCalculation });
  }

  /** `verified` holds whole blocks, from the offset `from` in the blob. */
  learn({ id, table }: SummedBlob, from: number, verified: Buffer): void {
    const words = this.blobs.get(id) ?? new Uint32Array((table.length / 4) * wordsOfBlock);
    this.blobs.set(id, words);
    for (let at = 0; at < verified.length; at += pageBytes) {
      const block = Math.floor((from + at) / blockBytes);
      words[block * wordsOfBlock] = ~table.readUInt32LE(4 * block);
      words[wordOf(from + at)] = crc32c(verified.subarray(at, at + pageBytes));
    }
  }

  find({ id, table }: SummedBlob, offset: number, end: number): KnownPages | undefined {
    const words = this.blobs.get(id);
    if (words === undefined) return undefined;
    const [from, until] = [offset - (offset % pageBytes), Math.ceil(end / pageBytes) * pageBytes];
    for (let block = Math.floor(from / blockBytes); block * blockBytes < until; block++) {
      const mark = words[block * wordsOfBlock];
      if (mark === 0 || mark !== ~table.readUInt32LE(4 * block) >>> 0) return undefined;
    }
    const verify = (pages: Buffer) => {
      for (let at = 0; at < pages.length; at += pageBytes)
        if (crc32c(pages.subarray(at, at + pageBytes)) !== words[wordOf(from + at)]) return;
      return pages.subarray(offset - from, end - from);
    };
    return { from, until, verify };
  }
}

const wordOf = (offset: number): number => offset / pageBytes + Math.floor(offset / blockBytes) + 1;
