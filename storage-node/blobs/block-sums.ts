/** Blob checksums: one CRC32C for each 64 KiB block, computed as the chunks arrive. */
import { crc32c, crc32cOfBlocks } from '#common';

export const blockBytes = 64 * 1024;

/** Below this size, recomputing a checksum is cheaper than sharing it between replicas. */
const sharedBytesMin = 16 * 1024;

interface Added {
  readonly id: string;
  readonly chunks: readonly Buffer[];
  readonly from: { readonly length: number; readonly open: number };
  readonly to: { readonly length: number; readonly open: number };
  readonly sums: readonly number[];
}

/**
 * Replicas in one process receive the same chunk list in succession, and share the first replica's
 * checksums. A list may be refilled, so the blob and offset must match too. If a bug changes the
 * bytes in between, the copy fails its checksum when it is read.
 */
const known = new WeakMap<readonly Buffer[], Added>();

/** Builds the checksum table. Chunks need not be aligned to blocks. */
export class BlockSums {
  private readonly id: string;
  private readonly sums: number[] = [];
  private open = 0;
  private filled = 0;
  length = 0;

  constructor(id: string) {
    this.id = id;
  }

  addAll(chunks: readonly Buffer[]): void {
    const { id, length, open } = this;
    const before = known.get(chunks);
    if (before !== undefined && this.isNext(before, chunks)) {
      this.sums.push(...before.sums);
      this.length = before.to.length;
      this.open = before.to.open;
      this.filled = this.length % blockBytes;
      return;
    }
    const count = this.sums.length;
    for (const chunk of chunks) this.add(chunk);
    const to = { length: this.length, open: this.open };
    const sums = this.sums.slice(count);
    known.set(chunks, { id, chunks: chunks.slice(), from: { length, open }, to, sums });
  }

  private isNext({ id, from, chunks }: Added, offered: readonly Buffer[]): boolean {
    if (id !== this.id || from.length !== this.length || from.open !== this.open) return false;
    return chunks.length === offered.length && chunks.every((chunk, at) => chunk === offered[at]);
  }

  private add(chunk: Buffer): void {
    this.length += chunk.length;
    for (let at = 0; at < chunk.length;) {
      const take = Math.min(blockBytes - this.filled, chunk.length - at);
      this.open = crc32c(chunk.subarray(at, at + take), this.open);
      this.filled += take;
      at += take;
      if (this.filled === blockBytes) this.endBlock();
    }
  }

  private endBlock(): void {
    this.sums.push(this.open);
    this.open = 0;
    this.filled = 0;
  }

  /** A fingerprint of the length so far and of the content from `offset` on. */
  since(offset: number): string {
    return `${this.length} ${this.sums.slice(Math.floor(offset / blockBytes))} ${this.open}`;
  }

  finish(): Buffer {
    if (this.filled > 0) this.endBlock();
    const table = Buffer.alloc(this.sums.length * 4);
    let at = 0;
    for (const sum of this.sums) at = table.writeUInt32LE(sum, at);
    return table;
  }
}

export function sumsOf(id: string, chunks: readonly Buffer[]): Buffer {
  const only = chunks.length === 1 ? chunks[0] : undefined;
  if (only !== undefined && only.length > 0 && only.length < sharedBytesMin) {
    const table = Buffer.alloc(4);
    table.writeUInt32LE(crc32c(only));
    return table;
  }
  const sums = new BlockSums(id);
  sums.addAll(chunks);
  return sums.finish();
}

export function blocksMatch(table: Buffer, first: number, bytes: Buffer): boolean {
  const sums = crc32cOfBlocks(bytes);
  return sums.equals(table.subarray(4 * first, 4 * first + sums.length));
}

/** Derives a blob's CRC from its block CRCs, without reading the data. 0 for an empty blob. */
export function combineBlockSums(table: Buffer, length: number): number {
  let sum = 0;
  for (let at = 0, left = length; left > 0; at += 4, left -= blockBytes) {
    const next = table.readUInt32LE(at);
    if (at === 0) sum = next;
    else sum = product(left >= blockBytes ? pastBlock : powerOfX(8 * left), sum) ^ next;
  }
  return sum >>> 0;
}

/**
 * CRCs are remainders of polynomials over GF(2): the sum of two pieces is that of the first, times
 * x to the power of the second's bits, plus that of the second (Mark Adler, zlib's
 * `crc32_combine`). Bits are reflected: the highest one is x^0.
 */
const polynomial = 0x82f63b78;

function product(a: number, b: number): number {
  let sum = 0;
  for (let left = a | 0, power = b | 0; left !== 0; left <<= 1) {
    if (left < 0) sum ^= power;
    power = (power >>> 1) ^ (-(power & 1) & polynomial);
  }
  return sum;
}

/** x^1, x^2, x^4 and so on. */
const squares = [0x40000000];
for (let at = 0; at < 31; at++) {
  const last = squares[at] ?? 0;
  squares.push(product(last, last));
}

function powerOfX(exponent: number): number {
  let result = 0x80000000;
  for (const [bit, square] of squares.entries())
    if (((exponent >>> bit) & 1) === 1) result = product(square, result);
  return result;
}

const pastBlock = powerOfX(8 * blockBytes);
