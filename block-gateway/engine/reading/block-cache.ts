/**
 * The read cache: cache blocks in fixed-size slabs, evicted by CLOCK (Corbató, 1968). It is keyed
 * by segment and shared by all volumes, so clones hit each other's blocks.
 */
import { shrinkWhenIdle } from '#common';
import { cacheBlockBytes, segmentBytesMax } from '../units.ts';

const slabBlocks = 64;
/** The cache remembers one refused block for this many blocks that it holds. */
const refusedShare = 8;
const blocksPerSegmentMax = segmentBytesMax / cacheBlockBytes;

export type CacheFigures = Readonly<Pick<BlockCache, 'bytes' | 'hits' | 'misses'>>;

export class BlockCache {
  private blocksMax: number;
  private readonly slabBytes: number;
  private readonly slabs: Buffer[] = [];
  private readonly slots = new Map<number, number>();
  private readonly keys: Float64Array;
  private readonly used: Uint8Array;
  /** The keys of recent misses that were not admitted, each at a position that it hashes to. */
  private readonly refused: Float64Array;
  private filled = 0;
  private hand = 0;
  private hitsAtShrink = 0;
  hits = 0;
  misses = 0;

  constructor(bytesMax: number) {
    this.blocksMax = Math.max(1, Math.floor(bytesMax / cacheBlockBytes));
    this.slabBytes = Math.min(slabBlocks, this.blocksMax) * cacheBlockBytes;
    this.keys = new Float64Array(this.blocksMax).fill(-1);
    this.used = new Uint8Array(this.blocksMax);
    this.refused = new Float64Array(Math.ceil(this.blocksMax / refusedShare)).fill(-1);
    shrinkWhenIdle(this);
  }

  /** Empties the cache, unless it had a hit since the last call. */
  shrink(): number {
    const { bytes, hits, hitsAtShrink } = this;
    this.hitsAtShrink = hits;
    if (hits !== hitsAtShrink) return 0;
    this.slabs.length = 0;
    this.slots.clear();
    this.filled = 0;
    this.hand = 0;
    return bytes;
  }

  /** Changes the size, up to the initial size, and evicts the blocks beyond it. */
  resize(bytesMax: number): void {
    const blocks = Math.max(1, Math.floor(bytesMax / cacheBlockBytes));
    this.blocksMax = Math.min(blocks, this.keys.length);
    for (; this.filled > this.blocksMax; this.filled--)
      this.slots.delete(this.keys[this.filled - 1] ?? -1);
    this.slabs.splice(Math.ceil(this.blocksMax / slabBlocks));
    this.hand %= this.blocksMax;
  }

  get bytes(): number {
    return this.slabs.length * this.slabBytes;
  }

  static key(cacheId: number, block: number): number {
    return cacheId * blocksPerSegmentMax + block;
  }

  has(key: number): boolean {
    return this.slots.has(key);
  }

  /**
   * Whether a block of which little is wanted should be fetched whole. Once the cache is full, that
   * takes a second miss soon after the first, so reads all over a large volume evict nothing.
   */
  admits(key: number): boolean {
    if (this.filled < this.blocksMax) return true;
    const at = (Math.imul(key, 0x9e3779b1) >>> 4) % this.refused.length;
    if (this.refused[at] === key) return true;
    this.refused[at] = key;
    return false;
  }

  /** Copies part of a cache block to `target`. Returns the bytes copied, or nothing on a miss. */
  copy(key: number, from: number, length: number, target: Buffer, at: number): number | undefined {
    const slot = this.slots.get(key);
    if (slot === undefined) {
      this.misses++;
      return undefined;
    }
    this.hits++;
    this.used[slot] = 1;
    const slab = this.slabs[Math.floor(slot / slabBlocks)];
    const start = (slot % slabBlocks) * cacheBlockBytes + from;
    return slab?.copy(target, at, start, start + length) ?? 0;
  }

  put(key: number, block: Buffer): void {
    if (this.slots.has(key)) return;
    const slot = this.findSlot();
    const slab = this.slabOf(slot);
    const start = (slot % slabBlocks) * cacheBlockBytes;
    const end = start + block.copy(slab, start);
    // A segment's last block is short, and the rest of the slot holds another volume's data.
    if (block.length < cacheBlockBytes) slab.fill(0, end, start + cacheBlockBytes);
    this.keys[slot] = key;
    // Only a second read sets the reference bit, so a long scan does not flush the cache.
    this.used[slot] = 0;
    this.slots.set(key, slot);
  }

  /** Evicts all blocks of a segment. */
  drop(cacheId: number): void {
    for (let block = 0; block < blocksPerSegmentMax; block++) {
      const key = BlockCache.key(cacheId, block);
      const slot = this.slots.get(key);
      if (slot === undefined) continue;
      this.slots.delete(key);
      this.keys[slot] = -1;
      this.used[slot] = 0;
    }
  }

  private findSlot(): number {
    if (this.filled < this.blocksMax) return this.filled++;
    while (this.used[this.hand] === 1) {
      this.used[this.hand] = 0;
      this.hand = (this.hand + 1) % this.blocksMax;
    }
    const slot = this.hand;
    this.hand = (this.hand + 1) % this.blocksMax;
    const key = this.keys[slot] ?? -1;
    if (key >= 0) this.slots.delete(key);
    return slot;
  }

  private slabOf(slot: number): Buffer {
    const index = Math.floor(slot / slabBlocks);
    let slab = this.slabs[index];
    if (slab === undefined) {
      slab = Buffer.allocUnsafeSlow(this.slabBytes);
      this.slabs[index] = slab;
    }
    return slab;
  }
}
