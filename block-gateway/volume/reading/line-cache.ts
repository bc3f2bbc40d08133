/**
 * The read cache: cache blocks in fixed-size slabs, evicted by CLOCK (Corbató, 1968). It is keyed
 * by segment and shared by all volumes, so clones hit each other's blocks.
 */
import { shrinkWhenIdle } from '#common';
import { lineBytes, segmentBytesMax } from '../units.ts';

const slabLines = 64;
const linesPerSegmentMax = segmentBytesMax / lineBytes;

export class LineCache {
  private readonly linesMax: number;
  private readonly slabs: Buffer[] = [];
  private readonly places = new Map<number, number>();
  private readonly keys: Float64Array;
  private readonly used: Uint8Array;
  private filled = 0;
  private hand = 0;
  private hitsAtShrink = 0;
  hits = 0;
  misses = 0;

  constructor(bytesMax: number) {
    this.linesMax = Math.max(1, Math.floor(bytesMax / lineBytes));
    this.keys = new Float64Array(this.linesMax).fill(-1);
    this.used = new Uint8Array(this.linesMax);
    shrinkWhenIdle(this);
  }

  /** Empties the cache, unless it had a hit since the last call. */
  shrink(): number {
    const { bytes, hits, hitsAtShrink } = this;
    this.hitsAtShrink = hits;
    if (hits !== hitsAtShrink) return 0;
    this.slabs.length = 0;
    this.places.clear();
    this.filled = 0;
    this.hand = 0;
    return bytes;
  }

  get bytes(): number {
    return this.slabs.length * Math.min(slabLines, this.linesMax) * lineBytes;
  }

  static key(cacheId: number, line: number): number {
    return cacheId * linesPerSegmentMax + line;
  }

  has(key: number): boolean {
    return this.places.has(key);
  }

  /** Copies part of a cache block to `target`. False on a miss. */
  copy(key: number, from: number, length: number, target: Buffer, at: number): boolean {
    const place = this.places.get(key);
    if (place === undefined) {
      this.misses++;
      return false;
    }
    this.hits++;
    this.used[place] = 1;
    const slab = this.slabs[Math.floor(place / slabLines)];
    const start = (place % slabLines) * lineBytes + from;
    slab?.copy(target, at, start, start + length);
    return true;
  }

  put(key: number, line: Buffer): void {
    if (this.places.has(key)) return;
    const place = this.findPlace();
    const slab = this.slabOf(place);
    line.copy(slab, (place % slabLines) * lineBytes);
    this.keys[place] = key;
    // Only a second read sets the reference bit, so a long scan does not flush the cache.
    this.used[place] = 0;
    this.places.set(key, place);
  }

  /** Evicts all blocks of a segment. */
  drop(cacheId: number): void {
    for (let line = 0; line < linesPerSegmentMax; line++) {
      const key = LineCache.key(cacheId, line);
      const place = this.places.get(key);
      if (place === undefined) continue;
      this.places.delete(key);
      this.keys[place] = -1;
      this.used[place] = 0;
    }
  }

  private findPlace(): number {
    if (this.filled < this.linesMax) return this.filled++;
    while (this.used[this.hand] === 1) {
      this.used[this.hand] = 0;
      this.hand = (this.hand + 1) % this.linesMax;
    }
    const place = this.hand;
    this.hand = (this.hand + 1) % this.linesMax;
    const key = this.keys[place] ?? -1;
    if (key >= 0) this.places.delete(key);
    return place;
  }

  private slabOf(place: number): Buffer {
    const index = Math.floor(place / slabLines);
    let slab = this.slabs[index];
    if (slab === undefined) {
      slab = Buffer.allocUnsafeSlow(Math.min(slabLines, this.linesMax) * lineBytes);
      this.slabs[index] = slab;
    }
    return slab;
  }
}
