/** Fetches cache blocks from the cluster. Concurrent readers of a block share one read. */
import type { Blobs } from '#cluster';
import { Gate, giveBack } from '#common';
import { decodeSegmentHeader, openLine, placeOfLine } from '../segments/segment-format.ts';
import type { Segment } from '../segments/segments.ts';
import { lineBytes, storedLineBytes } from '../units.ts';
import { corruptFormat } from '../words.ts';
import { LineCache } from './line-cache.ts';

// A blob read is limited to 1 MiB.
const linesPerRead = Math.floor((1024 * 1024) / storedLineBytes);

export interface LineFetcherOptions {
  readonly blobs: Blobs;
  readonly cache: LineCache;
  readonly readsMax: number;
}

/** Receives a block's verified data, which is valid only during the call. */
export type TakeLine = (data: Buffer) => void;

/** A cache block that is being fetched. */
interface Coming {
  readonly takers: TakeLine[];
  /** Shared by all blocks of the same blob read. */
  readonly read: Promise<void>;
}

export class LineFetcher {
  private readonly blobs: Blobs;
  private readonly cache: LineCache;
  private readonly gate: Gate;
  private readonly coming = new Map<number, Coming>();

  constructor(options: LineFetcherOptions) {
    this.blobs = options.blobs;
    this.cache = options.cache;
    // Waiters are bounded by the requests in flight of all connections.
    this.gate = new Gate({
      name: 'store-reads',
      inFlightMax: options.readsMax,
      waitingMax: Number.MAX_SAFE_INTEGER,
    });
  }

  /** Resolves after calling `take`. One read fetches up to `wanted` consecutive missing blocks. */
  use(segment: Segment, line: number, wanted: number, take: TakeLine): Promise<void> {
    const key = LineCache.key(segment.cacheId, line);
    const coming = this.coming.get(key) ?? this.fetch(segment, line, wanted);
    coming.takers.push(take);
    return coming.read;
  }

  /** Prefetches blocks. Errors are ignored: a reader that needs the block will retry. */
  ahead(segment: Segment, line: number, until: number): void {
    for (let at = line; at < until; ) {
      const key = LineCache.key(segment.cacheId, at);
      if (this.cache.has(key) || this.coming.has(key)) {
        at++;
        continue;
      }
      const count = this.runLength(segment, at, until - at);
      this.fetch(segment, at, count);
      at += count;
    }
  }

  private fetch(segment: Segment, line: number, wanted: number): Coming {
    const count = this.runLength(segment, line, wanted);
    const read = this.load(segment, line, count);
    // A failed read-ahead must not crash the process; readers that await it get the error.
    read.catch(() => undefined);
    const first: Coming = { takers: [], read };
    this.coming.set(LineCache.key(segment.cacheId, line), first);
    for (let index = 1; index < count; index++)
      this.coming.set(LineCache.key(segment.cacheId, line + index), { takers: [], read });
    return first;
  }

  private runLength(segment: Segment, line: number, wanted: number): number {
    const lines = Math.ceil(segment.dataBytes / lineBytes);
    const most = Math.min(wanted, linesPerRead, lines - line);
    let count = 1;
    while (count < most) {
      const key = LineCache.key(segment.cacheId, line + count);
      if (this.cache.has(key) || this.coming.has(key)) break;
      count++;
    }
    return count;
  }

  private async load(segment: Segment, line: number, count: number): Promise<void> {
    segment.readers++;
    try {
      if (segment.packed) segment.lineEnds ??= await this.lineEndsOf(segment);
      const first = placeOfLine(segment, line);
      const last = placeOfLine(segment, line + count - 1);
      const length = last.offset + last.storedBytes - first.offset;
      const stored = await this.gate.within(() =>
        this.blobs.read(segment.blobId, first.offset, length),
      );
      for (let index = 0; index < count; index++) {
        const place = placeOfLine(segment, line + index);
        const piece = stored.subarray(place.offset - first.offset);
        this.arrived(segment, line + index, openLine(piece, place, segment, line + index));
      }
      giveBack(stored);
    } finally {
      segment.readers--;
      for (let index = 0; index < count; index++)
        this.coming.delete(LineCache.key(segment.cacheId, line + index));
    }
  }

  /** The checkpoint records only that blocks are compressed. The header has their offsets. */
  private async lineEndsOf(segment: Segment): Promise<Uint32Array> {
    const header = await this.gate.within(() =>
      this.blobs.read(segment.blobId, 0, segment.headerBytes),
    );
    const { lineEnds } = decodeSegmentHeader(header);
    if (lineEnds === undefined) throw corruptFormat('segment-not-packed');
    return lineEnds;
  }

  private arrived(segment: Segment, line: number, data: Buffer): void {
    const key = LineCache.key(segment.cacheId, line);
    this.cache.put(key, data);
    for (const take of this.coming.get(key)?.takers ?? []) take(data);
    // Later readers find it in the cache.
    this.coming.delete(key);
  }
}
