/** Groups the pieces that a request lacks into as few blob reads as possible. Pure. */
import { locateBlock } from '../segments/segment-format.ts';
import type { Segment } from '../segments/segments.ts';
import { cacheBlockBytes, storedBlockBytes } from '../units.ts';
import { BlockCache } from './block-cache.ts';

/** `length` bytes at `from` in one cache block, which belong at `at` in the reader's buffer. */
export interface Miss {
  readonly segment: Segment;
  readonly block: number;
  readonly from: number;
  readonly length: number;
  readonly at: number;
}

/** Misses in consecutive blocks of one segment, in stored order. */
export interface BlobRead {
  readonly first: Miss;
  last: Miss;
  readonly misses: Miss[];
  wantedBytes: number;
}

// A blob read is limited to 1 MiB.
const blocksPerRead = Math.floor((1024 * 1024) / storedBlockBytes);
/** Blocks of which less is wanted are not worth their room in the cache. */
const denseShare = 1 / 4;

export const keyOf = ({ segment, block }: Miss) => BlockCache.key(segment.cacheId, block);

export const inStoredOrder = (a: Miss, b: Miss): number =>
  a.segment.slot - b.segment.slot || a.block - b.block || a.from - b.from;

/** Sorts `misses`. */
export function planReads(misses: Miss[], blocksMax = blocksPerRead): BlobRead[] {
  misses.sort(inStoredOrder);
  const reads: BlobRead[] = [];
  let read: BlobRead | undefined;
  for (const miss of misses) {
    if (read === undefined || !continues(read, miss, blocksMax)) {
      read = { first: miss, last: miss, misses: [], wantedBytes: 0 };
      reads.push(read);
    }
    read.last = miss;
    read.misses.push(miss);
    read.wantedBytes += miss.length;
  }
  return reads;
}

function continues(
  { first, last }: BlobRead,
  { segment, block }: Miss,
  blocksMax: number,
): boolean {
  return segment === first.segment && block <= last.block + 1 && block < first.block + blocksMax;
}

/** The data of the read's blocks, whether wanted or not. */
export function blockBytesOf({ first, last }: BlobRead): number {
  const end = Math.min((last.block + 1) * cacheBlockBytes, first.segment.dataBytes);
  return end - first.block * cacheBlockBytes;
}

/** Whether the read wants little of its blocks, and can decode that part without the rest. */
export function isSparse(read: BlobRead): boolean {
  const { first, last, wantedBytes } = read;
  const isLittle = wantedBytes < blockBytesOf(read) * denseShare;
  return isLittle && isPlain(first.segment, first.block, last.block);
}

/** Whether these blocks are stored as the guest wrote them, so that any part can be read alone. */
export function isPlain(segment: Segment, firstBlock: number, lastBlock: number): boolean {
  // An image may end inside a sector.
  if (segment.raw === true) return (lastBlock + 1) * cacheBlockBytes < segment.dataBytes;
  if (segment.cipher !== undefined) return false;
  if (!segment.packed) return true;
  if (segment.blockEnds === undefined) return false;
  for (let block = firstBlock; block <= lastBlock; block++) {
    const { storedBytes, dataBytes } = locateBlock(segment, block);
    if (storedBytes <= dataBytes) return false;
  }
  return true;
}

/** The position in the blob of one miss of a sparse read. */
export function positionOf({ segment, block, from }: Miss): number {
  return locateBlock(segment, block).offset + from;
}
