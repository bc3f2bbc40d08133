/**
 * Fetches volume data from the cluster, with one blob read for neighbouring pieces of a segment.
 * Whole blocks are verified and cached, and concurrent readers of a block share one read. A small
 * part of a block is read by itself, and relies on the device's checksum as objects do.
 */

import { assert, type Clock, Gate, giveBack } from '#common';
import { noteFailedRead } from '#common/work/failed-reads';
import type { Blobs } from '#quorum';
import { corruptFormat } from '../encoding.ts';
import { decodeBlock, decodeSegmentHeader, locateBlock } from '../segments/segment-format.ts';
import type { Segment } from '../segments/segments.ts';
import { BlockCache } from './block-cache.ts';
import { isAtHand } from './local-reads.ts';
import { LongReads } from './long-reads.ts';
import { type PrefetchedPiece, PrefetchedPieces } from './prefetched-pieces.ts';
import {
  type BlobRead,
  blockBytesOf,
  isSparse,
  keyOf,
  type Miss,
  planReads,
  positionOf,
} from './read-plan.ts';

export interface BlockFetcherOptions {
  readonly blobs: Blobs;
  readonly cache: BlockCache;
  readonly clock: Clock;
  readonly readsMax: number;
  /** The limit for scattered pieces that were read ahead. */
  readonly prefetchedBytesMax: number;
  readonly longReadBytesMax: number;
}

/**
 * Which blocks enter the cache: those that are likely to be read again, all, or none. A `scan` also
 * caches nothing, but takes the pieces that were read ahead.
 */
export type Caching = 'likely' | 'all' | 'none' | 'scan';

/** Receives a block's verified data, which is valid only during the call. */
type Taker = (data: Buffer) => void;

/** One blob read. It owns its takers, because two segments may have the same cache ID. */
interface Fetch {
  readonly firstBlock: number;
  /** The takers of each block of the read. */
  readonly takers: readonly Taker[][];
  readonly read: Promise<void>;
}

/** A reader's buffer, and how much of its misses it still lacks. */
class Target {
  private readonly buffer: Buffer;
  missingBytes = 0;

  constructor(buffer: Buffer, misses: readonly Miss[]) {
    this.buffer = buffer;
    for (const { length } of misses) this.missingBytes += length;
  }

  readonly fill = ({ at, length }: Miss, data: Buffer, from: number): void => {
    this.missingBytes -= data.copy(this.buffer, at, from, from + length);
  };

  /** False if the cache lacks the block. */
  fillFrom(cache: BlockCache, miss: Miss): boolean {
    const copied = cache.copy(keyOf(miss), miss.from, miss.length, this.buffer, miss.at);
    this.missingBytes -= copied ?? 0;
    return copied !== undefined;
  }
}

export class BlockFetcher {
  private readonly blobs: Blobs;
  private readonly cache: BlockCache;
  private readonly gate: Gate;
  private readonly fetches = new Map<number, Fetch>();
  private readonly prefetched: PrefetchedPieces;
  readonly longReads: LongReads;

  constructor(options: BlockFetcherOptions) {
    this.blobs = options.blobs;
    this.cache = options.cache;
    this.prefetched = new PrefetchedPieces(options.prefetchedBytesMax);
    // Waiters are bounded by the requests in flight of all connections.
    this.gate = new Gate({
      name: 'store-reads',
      inFlightMax: options.readsMax,
      waitingMax: Number.MAX_SAFE_INTEGER,
    });
    this.longReads = new LongReads({
      clock: options.clock,
      bytesMax: options.longReadBytesMax,
      // Most slots stay free for the reads that guests wait for.
      readsMax: Math.ceil(options.readsMax / 4),
      load: (read, chunks) => this.loadChunks(read, chunks),
    });
  }

  /**
   * Copies the misses to `buffer`. After a failure nothing more is copied, so the buffer can be
   * reused.
   */
  async read(misses: readonly Miss[], buffer: Buffer, caching: Caching): Promise<void> {
    const target = new Target(buffer, misses);
    const coming = this.start(misses, target, caching);
    await (coming.length > 1 ? allEnded(coming) : coming[0]);
    // Invariant: a read that succeeds leaves none of the buffer's earlier content.
    assert(target.missingBytes === 0, 'a read has copied its whole length');
  }

  private start(misses: readonly Miss[], target: Target, caching: Caching): Promise<void>[] {
    const coming: Promise<void>[] = [];
    const lacking: Miss[] = [];
    const early: Miss[] = [];
    const isGuests = caching === 'likely' || caching === 'scan';
    const isKept = caching === 'likely' || caching === 'all';
    const join = (fetch: Fetch, miss: Miss) => {
      const takers = fetch.takers[miss.block - fetch.firstBlock];
      takers?.push((data) => target.fill(miss, data, miss.from));
      if (fetch.read !== coming.at(-1)) coming.push(fetch.read);
    };
    for (const miss of misses) {
      const piece = isGuests ? this.prefetched.find(miss, true) : undefined;
      const fetch = this.fetches.get(keyOf(miss));
      if (piece?.data !== undefined) target.fill(miss, piece.data, miss.from - piece.from);
      else if (piece !== undefined) coming.push(this.awaitPiece(piece, miss, target));
      else if (fetch !== undefined) join(fetch, miss);
      else if (!isGuests || !this.longReads.has(miss)) lacking.push(miss);
      else early.push(miss);
    }
    if (early.length > 0) coming.push(this.awaitLongReads(early, target, isKept));
    for (const read of planReads(lacking)) {
      const isPartial =
        caching !== 'all' && isSparse(read) && (!isKept || !this.cache.admits(keyOf(read.first)));
      if (isPartial) {
        coming.push(this.loadPieces(read, target.fill));
        continue;
      }
      const fetch = this.fetchBlocks(read, isKept);
      for (const miss of read.misses) join(fetch, miss);
    }
    return coming;
  }

  /** Prefetches the misses. Errors are ignored: a reader that needs the data will retry. */
  ahead(misses: readonly Miss[], caching: Caching = 'likely'): void {
    const lacking = misses.filter((miss) => !this.isComing(miss));
    if (caching !== 'scan') for (const miss of misses) this.moveToCache(miss);
    for (const read of planReads(lacking)) {
      const isScattered = isSparse(read);
      if ((!isScattered && caching === 'scan') || isAtHand(this.blobs, read.last)) continue;
      if (isScattered) this.prefetchPieces(read);
      else this.fetchBlocks(read, true);
    }
  }

  /** Prefetches the misses that fill most of their blocks, in reads of any length. */
  farAhead(misses: readonly Miss[]): void {
    const lacking = misses.filter(
      (miss) => !this.isRequested(miss) && !this.longReads.expect(miss),
    );
    for (const read of planReads(lacking, Infinity))
      if (read.wantedBytes >= blockBytesOf(read) / 2 && !isAtHand(this.blobs, read.last))
        this.longReads.start(read);
  }

  /** Whether the miss is being fetched, or was read ahead. */
  isComing(miss: Miss): boolean {
    return this.isRequested(miss) || this.longReads.has(miss);
  }

  private isRequested(miss: Miss): boolean {
    return this.fetches.has(keyOf(miss)) || this.prefetched.find(miss, false) !== undefined;
  }

  private moveToCache(miss: Miss): void {
    this.longReads.take(miss, Infinity, (data) => this.cache.put(keyOf(miss), data));
  }

  private async awaitLongReads(misses: Miss[], target: Target, isKept: boolean): Promise<void> {
    const { longReads, cache } = this;
    const lacking: Miss[] = [];
    for (const { segment } of misses) segment.readers++;
    try {
      for (const miss of misses) {
        const arrival = longReads.arrivalOf(miss);
        if (arrival !== undefined) await arrival;
        if (isKept) this.moveToCache(miss);
        const fill = (data: Buffer) => target.fill(miss, data, miss.from);
        if (!longReads.take(miss, miss.length, fill) && !target.fillFrom(cache, miss))
          lacking.push(miss);
      }
      await allEnded(this.start(lacking, target, 'none'));
    } finally {
      for (const { segment } of misses) segment.readers--;
    }
  }

  private async loadChunks({ first, last }: BlobRead, chunks: Buffer[]): Promise<void> {
    const { segment } = first;
    if (segment.packed) segment.blockEnds ??= await this.readBlockEnds(segment);
    const { offset } = locateBlock(segment, first.block);
    const end = locateBlock(segment, last.block);
    const length = end.offset + end.storedBytes - offset;
    await this.gate.within(async () => {
      for await (const chunk of this.blobs.stream(segment.blobId, offset, length))
        chunks.push(chunk);
    });
  }

  private async awaitPiece(piece: PrefetchedPiece, miss: Miss, target: Target): Promise<void> {
    miss.segment.readers++;
    try {
      await piece.arrival;
      if (piece.data !== undefined) target.fill(miss, piece.data, miss.from - piece.from);
      else await Promise.all(this.start([miss], target, 'none'));
    } finally {
      miss.segment.readers--;
    }
  }

  private prefetchPieces(read: BlobRead): void {
    const pieces: PrefetchedPiece[] = [];
    let arrived = 0;
    const keep = ({ length }: Miss, stored: Buffer, from: number) => {
      const piece = pieces[arrived++];
      if (piece === undefined) return;
      piece.data = Buffer.from(stored.subarray(from, from + length));
    };
    // A reader that finds no data reads the piece itself, and so gets the error.
    const arrival = this.loadPieces(read, keep).catch(() => undefined);
    for (const miss of read.misses) {
      const piece = { from: miss.from, length: miss.length, arrival, data: undefined };
      pieces.push(piece);
      this.prefetched.add(miss, piece);
    }
  }

  private async loadPieces(
    { first, last, misses }: BlobRead,
    take: (miss: Miss, stored: Buffer, from: number) => void,
  ): Promise<void> {
    const { segment } = first;
    const position = positionOf(first);
    const length = positionOf(last) + last.length - position;
    segment.readers++;
    try {
      const stored = await this.gate.within(() =>
        this.blobs.read(segment.blobId, position, length),
      );
      if (stored.length < length)
        throw corruptFormat('line-short', { number: segment.number, line: last.block });
      for (const miss of misses) take(miss, stored, positionOf(miss) - position);
      giveBack(stored);
    } catch (error) {
      noteFailedRead(error);
      throw error;
    } finally {
      segment.readers--;
    }
  }

  private fetchBlocks({ first, last }: BlobRead, isKept: boolean): Fetch {
    const { segment, block: firstBlock } = first;
    const takers = Array.from({ length: last.block + 1 - firstBlock }, (): Taker[] => []);
    const read = this.loadBlocks(segment, { firstBlock, takers }, isKept);
    // A failed read-ahead must not crash the process; readers that await it get the error.
    read.catch(() => undefined);
    const fetch = { firstBlock, takers, read };
    for (let block = firstBlock; block <= last.block; block++)
      this.fetches.set(BlockCache.key(segment.cacheId, block), fetch);
    return fetch;
  }

  private async loadBlocks(
    segment: Segment,
    { firstBlock: from, takers }: Omit<Fetch, 'read'>,
    isKept: boolean,
  ): Promise<void> {
    const until = from + takers.length;
    segment.readers++;
    try {
      if (segment.packed) segment.blockEnds ??= await this.readBlockEnds(segment);
      const first = locateBlock(segment, from);
      const last = locateBlock(segment, until - 1);
      const length = last.offset + last.storedBytes - first.offset;
      const stored = await this.gate.within(() =>
        this.blobs.read(segment.blobId, first.offset, length),
      );
      for (let block = from; block < until; block++) {
        const location = locateBlock(segment, block);
        const piece = stored.subarray(location.offset - first.offset);
        const data = decodeBlock(piece, location, segment, block);
        if (isKept) this.cache.put(BlockCache.key(segment.cacheId, block), data);
        for (const take of takers[block - from] ?? []) take(data);
      }
      giveBack(stored);
    } catch (error) {
      noteFailedRead(error);
      throw error;
    } finally {
      segment.readers--;
      for (let block = from; block < until; block++)
        this.fetches.delete(BlockCache.key(segment.cacheId, block));
    }
  }

  /** The checkpoint records only that blocks are compressed. The header has their offsets. */
  private async readBlockEnds(segment: Segment): Promise<Uint32Array> {
    const header = await this.gate.within(() =>
      this.blobs.read(segment.blobId, 0, segment.headerBytes),
    );
    const { blockEnds } = decodeSegmentHeader(header);
    if (blockEnds === undefined) throw corruptFormat('segment-not-packed');
    return blockEnds;
  }
}

async function allEnded(reads: readonly Promise<void>[]): Promise<void> {
  for (const outcome of await Promise.allSettled(reads))
    if (outcome.status === 'rejected') throw outcome.reason;
}
