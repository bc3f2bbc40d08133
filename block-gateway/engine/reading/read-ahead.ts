/** Detects sequential reads and computes the range to prefetch. */
import type { Caching } from './block-fetcher.ts';

interface Stream {
  /** The offset of the stream's next sequential read. */
  next: number;
  /** The end of the prefetched range. */
  until: number;
  hits: number;
  usedAt: number;
}

const streamsMax = 8;
const firstWindow = 256 * 1024;
const longBytesMin = 512 * 1024;
const loneReadsMax = 4;

export class ReadAhead {
  private readonly bytesMax: number;
  private readonly sizeBytes: () => number;
  private readonly fetch: (offset: number, length: number, caching: Caching) => void;
  private readonly streams: Stream[] = [];
  private turn = 0;
  private longReads = 0;
  /** Consecutive long reads that found no other in flight. */
  private loneReads = 0;

  constructor(
    options: { readonly bytesMax: number; readonly sizeBytes: () => number },
    fetch: (offset: number, length: number, caching: Caching) => void,
  ) {
    this.bytesMax = options.bytesMax;
    this.sizeBytes = options.sizeBytes;
    this.fetch = fetch;
  }

  /** Called for every read. A random read costs a scan of at most eight streams. */
  noteRead(offset: number, length: number): void {
    if (this.bytesMax === 0) return;
    this.turn++;
    const end = offset + length;
    for (const stream of this.streams) {
      if (stream.next !== offset) continue;
      stream.next = end;
      stream.usedAt = this.turn;
      stream.hits++;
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
    const window = Math.min(this.bytesMax, firstWindow * stream.hits);
    const from = Math.max(stream.next, stream.until);
    if (from - stream.next > window / 2) return;
    const until = Math.min(stream.next + window, this.sizeBytes());
    if (until > from) this.fetch(from, until - from, caching);
    stream.until = until;
  }

  private remember(next: number): void {
    const fresh = { next, until: 0, hits: 0, usedAt: this.turn };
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
