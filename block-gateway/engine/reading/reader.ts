/**
 * Volume reads. Data in memory, or in the page cache of a local store, is copied synchronously,
 * and the rest is fetched by segment.
 *
 * Invariant: a read that succeeds leaves none of the target's earlier content, which may be another
 * tenant's. Each copy reports the bytes that it wrote, and with the misses they make up the length.
 * Local reads and the fetcher count their copies of the misses likewise.
 */
import { assert } from '#common';
import type { EngineContext } from '../context.ts';
import type { ExtentLookup, ExtentMap } from '../map/extent-map.ts';
import { copyFromBlocks } from '../segments/segment-buffer.ts';
import type { Segment, SegmentTable } from '../segments/segments.ts';
import { cacheBlockBytes, sectorBytes } from '../units.ts';
import { BlockCache } from './block-cache.ts';
import type { Caching } from './block-fetcher.ts';
import { readLocally } from './local-reads.ts';
import type { Miss } from './read-plan.ts';

export interface VolumeState {
  readonly map: ExtentMap;
  readonly segments: SegmentTable;
}

/** Sectors of a segment's data, which belong at `at` in the reader's buffer. */
export interface StoredRange {
  readonly offset: number;
  readonly sectors: number;
  readonly at: number;
}

/** Without `misses`, gathering stops at the first miss. Without `target`, nothing is copied. */
interface Gathering {
  readonly target: Buffer | undefined;
  readonly misses: Miss[] | undefined;
  at: number;
  writtenBytes: number;
}

/** A longer read that failed halfway would be repeated by `read`, at twice the cost. */
const localNowBytesMax = 64 * 1024;

export class Reader {
  /** Whether the last read took data from a local store, and waited for no data. */
  wasLocal = false;
  private readonly context: EngineContext;
  private readonly state: VolumeState;
  private readonly extent: ExtentLookup = { slot: -1, offset: 0, sectors: 0 };

  constructor(context: EngineContext, state: VolumeState) {
    this.context = context;
    this.state = state;
  }

  /** False if any data is not in memory. The content of `target` is then undefined. */
  readNow(offset: number, length: number, target: Buffer, at: number): boolean {
    this.wasLocal = false;
    const misses = length <= localNowBytesMax ? [] : undefined;
    if (!this.gather(offset, length, { target, at, misses, writtenBytes: 0 })) return false;
    return misses === undefined || this.takeLocal(misses, target).length === 0;
  }

  read(
    offset: number,
    length: number,
    target: Buffer,
    at: number,
    caching: Caching = 'likely',
  ): Promise<void> {
    const misses: Miss[] = [];
    this.wasLocal = false;
    this.gather(offset, length, { target, at, misses, writtenBytes: 0 });
    const rest = caching === 'all' ? misses : this.takeLocal(misses, target);
    return this.context.fetcher.read(rest, target, caching);
  }

  /** Reads by position in a segment, whatever the map says, and leaves the cache as it is. */
  readStored(segment: Segment, ranges: readonly StoredRange[], target: Buffer): Promise<void> {
    const misses: Miss[] = [];
    const into = { target, at: 0, misses, writtenBytes: 0 };
    let length = 0;
    for (const { offset, sectors, at } of ranges) {
      into.at = at;
      this.piece(segment, offset * sectorBytes, sectors * sectorBytes, into);
      length += sectors * sectorBytes;
    }
    assertWhole(into, length);
    return this.context.fetcher.read(misses, target, 'none');
  }

  /** Starts to prefetch the range. */
  ahead(offset: number, length: number, caching?: Caching): void {
    this.context.fetcher.ahead(this.missesOf(offset, length), caching);
  }

  /**
   * Starts long reads for the range. They continue up to `endMax` while the segment is the same,
   * which saves that segment a second read. Returns the end, which is `offset` if there is no room.
   */
  farAhead(offset: number, { end, endMax }: { end: number; endMax: number }): number {
    const { extent, state, context } = this;
    if (!context.fetcher.longReads.hasRoom(endMax - offset)) return offset;
    state.map.locate(end / sectorBytes - 1, extent);
    let until = end;
    for (const { slot } = extent; until < endMax; until += extent.sectors * sectorBytes) {
      state.map.locate(until / sectorBytes, extent);
      if (extent.slot !== slot) break;
    }
    until = Math.min(until, endMax);
    context.fetcher.farAhead(this.missesOf(offset, until - offset));
    return until;
  }

  private missesOf(offset: number, length: number): Miss[] {
    const misses: Miss[] = [];
    this.gather(offset, length, { target: undefined, at: 0, misses, writtenBytes: 0 });
    return misses;
  }

  /** Copies misses from a local store, and returns the remaining misses. */
  private takeLocal(misses: Miss[], target: Buffer): Miss[] {
    if (misses.length === 0) return misses;
    const { blobs, fetcher } = this.context;
    const coming: Miss[] = [];
    const wanted: Miss[] = [];
    // What was read ahead would otherwise stay in memory until it expires.
    for (const miss of misses) (fetcher.isComing(miss) ? coming : wanted).push(miss);
    const rest = readLocally(blobs, wanted, target);
    this.wasLocal = rest.length + coming.length === 0;
    return coming.length === 0 ? rest : coming.concat(rest);
  }

  private gather(offset: number, length: number, into: Gathering): boolean {
    const { extent, state } = this;
    const end = (offset + length) / sectorBytes;
    for (let sector = offset / sectorBytes; sector < end;) {
      state.map.locate(sector, extent);
      const sectors = Math.min(extent.sectors, end - sector);
      const bytes = sectors * sectorBytes;
      if (extent.slot < 0) {
        // Unlike `copy`, `fill` throws if the target is too short.
        into.target?.fill(0, into.at, into.at + bytes);
        into.writtenBytes += bytes;
      } else {
        const segment = state.segments.get(extent.slot);
        if (!this.piece(segment, extent.offset * sectorBytes, bytes, into)) return false;
      }
      into.at += bytes;
      sector += sectors;
    }
    if (into.target !== undefined) assertWhole(into, length);
    return true;
  }

  /** Copies what is in memory, and adds the rest to the misses. */
  private piece(segment: Segment, start: number, bytes: number, into: Gathering): boolean {
    const { cache } = this.context;
    const { target, at, misses } = into;
    if (segment.buffer !== undefined) {
      if (target !== undefined)
        into.writtenBytes += copyFromBlocks(segment.buffer, start, {
          buffer: target,
          at,
          length: bytes,
        });
      return true;
    }
    for (let done = 0; done < bytes;) {
      const block = Math.floor((start + done) / cacheBlockBytes);
      const from = (start + done) % cacheBlockBytes;
      const length = Math.min(cacheBlockBytes - from, bytes - done);
      const key = BlockCache.key(segment.cacheId, block);
      const copied = target && cache.copy(key, from, length, target, at + done);
      if (copied !== undefined) into.writtenBytes += copied;
      else if (target !== undefined || !cache.has(key)) {
        if (misses === undefined) return false;
        misses.push({ segment, block, from, length, at: at + done });
      }
      done += length;
    }
    return true;
  }
}

function assertWhole({ writtenBytes, misses }: Gathering, length: number): void {
  let bytes = writtenBytes;
  if (misses !== undefined) for (const miss of misses) bytes += miss.length;
  assert(bytes === length, 'a read has copied its whole length');
}
