/**
 * The extent map: (start, length) → (segment slot, offset), sorted, in typed arrays. An extent
 * takes 12 bytes, about 14 with slack. Holes take no memory and read as zeros.
 *
 * Invariant: extents do not overlap, and none crosses a region boundary.
 */
import {
  type ExtentLookup,
  ExtentRegion,
  type OnUnmapped,
  regionSectors,
} from './extent-region.ts';
import type { Leaf } from './leaf.ts';

export type { ExtentLookup, OnUnmapped } from './extent-region.ts';

export interface MapSnapshot {
  /** Each region's leaves in order. Later changes to the map do not affect them. */
  readonly regions: ReadonlyMap<number, readonly Leaf[]>;
  readonly extents: number;
}

export class ExtentMap {
  private readonly regions = new Map<number, ExtentRegion>();
  private readonly freed: OnUnmapped;
  // Caches the last lookup: most volumes have only one region.
  private lastRegion: ExtentRegion | undefined;
  private lastIndex = -1;

  /** `freed` is called for every range that is unmapped or overwritten. */
  constructor(freed: OnUnmapped) {
    this.freed = freed;
  }

  get extents(): number {
    let total = 0;
    for (const region of this.regions.values()) total += region.extents;
    return total;
  }

  /** The extent or hole at `start`, and its length. A hole may be followed by another hole. */
  locate(start: number, extent: ExtentLookup): void {
    const index = Math.floor(start / regionSectors);
    const region = this.regionOf(index);
    if (region !== undefined) {
      region.locate(start - index * regionSectors, extent);
      return;
    }
    extent.slot = -1;
    extent.offset = 0;
    extent.sectors = (index + 1) * regionSectors - start;
  }

  put(start: number, sectors: number, slot: number, offset: number): void {
    this.eachRegion(start, sectors, (index, from, count, done) => {
      this.ensureRegion(index).put(from, count, slot, offset + done, this.freed);
    });
  }

  cut(start: number, sectors: number): void {
    this.eachRegion(start, sectors, (index, from, count) => {
      this.regionOf(index)?.cut(from, from + count, this.freed);
    });
  }

  isHole(start: number, sectors: number): boolean {
    const extent: ExtentLookup = { slot: -1, offset: 0, sectors: 0 };
    for (let at = start; at < start + sectors; at += extent.sectors) {
      this.locate(at, extent);
      if (extent.slot >= 0) return false;
    }
    return true;
  }

  endOf(regionIndex: number): number {
    return this.regionOf(regionIndex)?.end ?? 0;
  }

  /** Appends extents from a checkpoint, in the layout of leaves. */
  append(regionIndex: number, words: Uint32Array): void {
    if (words.length > 0) this.ensureRegion(regionIndex).append(words);
  }

  snapshot(): MapSnapshot {
    const regions = new Map<number, readonly Leaf[]>();
    for (const index of [...this.regions.keys()].sort((a, b) => a - b)) {
      const region = this.regions.get(index);
      if (region !== undefined && region.extents > 0) regions.set(index, region.snapshot());
    }
    return { regions, extents: this.extents };
  }

  private regionOf(index: number): ExtentRegion | undefined {
    if (index === this.lastIndex) return this.lastRegion;
    const region = this.regions.get(index);
    if (region !== undefined) {
      this.lastRegion = region;
      this.lastIndex = index;
    }
    return region;
  }

  private ensureRegion(index: number): ExtentRegion {
    const existing = this.regionOf(index);
    if (existing !== undefined) return existing;
    const region = new ExtentRegion();
    this.regions.set(index, region);
    return region;
  }

  private eachRegion(
    start: number,
    sectors: number,
    visit: (index: number, from: number, count: number, done: number) => void,
  ): void {
    for (let done = 0; done < sectors;) {
      const index = Math.floor((start + done) / regionSectors);
      const from = start + done - index * regionSectors;
      const count = Math.min(sectors - done, regionSectors - from);
      visit(index, from, count, done);
      done += count;
    }
  }
}
