/**
 * Detects sequential reads and computes two ranges to prefetch: a near range with all its data, and
 * for a fast reader a far range, of which only long runs are read (../DESIGN.md).
 */
import type { EngineContext } from '../context.ts';
import { cacheBlockBytes, roundUp } from '../units.ts';
import type { Caching } from './block-fetcher.ts';
import type { Reader } from './reader.ts';

export interface ReadAheadOptions {
  readonly context: EngineContext;
  readonly reader: Reader;
  readonly sizeBytes: () => number;
  /** Called for each near range, also if it needs no prefetch. */
  readonly onScan?: (offset: number, length: number) => void;
}

interface Stream {
  /** The offset of the stream's next sequential read. */
  next: number;
  /** The ends of the prefetched ranges. */
  until: number;
  farUntil: number;
  /** What the stream has read in about `recentMs` up to `readMs`. */
  recentBytes: number;
  readMs: number;
  hits: number;
  usedAt: number;
}

export const nearBytesMax = 4 * 1024 * 1024;
/** A hard disk's seek adds a sixth to a read of this length. */
const stepBytesMax = 8 * 1024 * 1024;
const recentMs = 2000;
const streamsMax = 8;
const firstWindow = 256 * 1024;
const longBytesMin = 512 * 1024;
const loneReadsMax = 4;

export class ReadAhead {
  private readonly bytesMax: number;
  private readonly stepBytes: number;
  private readonly options: ReadAheadOptions;
  private readonly streams: Stream[] = [];
  private tick = 0;
  private longReads = 0;
  /** Consecutive long reads that found no other long read in flight. */
  private loneReads = 0;

  constructor(options: ReadAheadOptions) {
    this.options = options;
    this.bytesMax = options.context.settings.readAheadBytes;
    this.stepBytes = Math.min(stepBytesMax, roundUp(this.bytesMax / 4, cacheBlockBytes));
  }

  /** Called for every read. A random read costs a scan of at most eight streams. */
  noteRead(offset: number, length: number): void {
    if (this.bytesMax === 0) return;
    this.tick++;
    const end = offset + length;
    for (const stream of this.streams) {
      if (stream.next !== offset) continue;
      stream.next = end;
      stream.usedAt = this.tick;
      stream.hits++;
      this.advanceFar(stream, length);
      if (stream.hits > 1) this.advance(stream, this.cachingOf(length));
      return;
    }
    if (length >= longBytesMin) this.loneReads = 0;
    this.remember(end);
  }

  /** A guest that queues long reads does its own read-ahead, so the cache only adds a copy. */
  async track(length: number, read: (caching: Caching) => Promise<void>): Promise<void> {
    if (length < longBytesMin) return await read('likely');
    this.loneReads = this.longReads > 0 ? 0 : this.loneReads + 1;
    this.longReads++;
    try {
      await read(this.cachingOf(length));
    } finally {
      this.longReads--;
    }
  }

  private cachingOf(length: number): Caching {
    return length >= longBytesMin && this.loneReads < loneReadsMax ? 'scan' : 'likely';
  }

  private advance(stream: Stream, caching: Caching): void {
    const window = Math.min(this.bytesMax, nearBytesMax, firstWindow * stream.hits);
    const from = Math.max(stream.next, stream.until);
    if (from - stream.next > window / 2) return;
    const until = Math.min(stream.next + window, this.options.sizeBytes());
    const { reader, onScan } = this.options;
    if (until > from) onScan?.(from, until - from);
    // Data in the page cache is read faster on demand.
    if (until > from && !reader.wasLocal) reader.ahead(from, until - from, caching);
    stream.until = until;
  }

  /** The distance is what the stream has read lately, so a short or slow stream wastes little. */
  private advanceFar(stream: Stream, length: number): void {
    const { stepBytes, options } = this;
    const nowMs = options.context.clock.monotonicMs();
    stream.recentBytes = stream.recentBytes * Math.exp((stream.readMs - nowMs) / recentMs) + length;
    stream.readMs = nowMs;
    if (stream.recentBytes < stepBytes || options.reader.wasLocal) return;
    const sizeBytes = options.sizeBytes();
    const goal = Math.min(stream.next + Math.min(this.bytesMax, stream.recentBytes), sizeBytes);
    for (let from = Math.max(stream.next, stream.farUntil); from < goal; from = stream.farUntil) {
      const end = Math.min(roundUp(from + 1, stepBytes), sizeBytes);
      const endMax = Math.min(end + stepBytes, sizeBytes);
      stream.farUntil = options.reader.farAhead(from, { end, endMax });
      if (stream.farUntil === from) return;
    }
  }

  private remember(next: number): void {
    const fresh = {
      next,
      until: 0,
      farUntil: 0,
      recentBytes: 0,
      readMs: 0,
      hits: 0,
      usedAt: this.tick,
    };
    if (this.streams.length < streamsMax) {
      this.streams.push(fresh);
      return;
    }
    let oldest = 0;
    for (let at = 1; at < streamsMax; at++) {
      const best = this.streams[oldest]?.usedAt ?? 0;
      if ((this.streams[at]?.usedAt ?? 0) < best) oldest = at;
    }
    this.streams[oldest] = fresh;
  }
}
