/** The segment table. Extents refer to a segment by its slot, an index into this table. */
import { assert, Failure } from '#common';
import type { LocalBlob } from '#quorum';
import type { SegmentCipher } from '../segment-cipher.ts';
import { sectorBytes } from '../units.ts';

export interface SegmentName {
  readonly number: number;
  readonly epoch: number;
  readonly blobId: string;
  /** Set if another volume wrote the segment. Only the owner may delete the blob. */
  readonly owner?: string | undefined;
  /** Part of an image's blob, starting at offset `headerBytes`. A volume never deletes it. */
  readonly raw?: boolean;
  readonly cipher?: SegmentCipher | undefined;
}

export interface Segment extends SegmentName {
  readonly slot: number;
  /** Length of the blob's header; 0 until the segment is sealed. */
  headerBytes: number;
  dataBytes: number;
  /** The segment's cache blocks may be compressed, so their stored lengths vary. */
  packed: boolean;
  /** The blocks' ends, loaded from the header on first use. */
  blockEnds: Uint32Array | undefined;
  /**
   * Whether the cleaner wrote any of the segment's data; undefined until its entries have been
   * seen.
   */
  hasMovedData: boolean | undefined;
  liveSectors: number;
  /** The boundary at which the segment was found to have no live data; 0 until then. */
  death: number;
  /** The segment is stored on a majority of storage nodes. */
  durable: boolean;
  /** The segment's data is only in memory and not being sent, so it may be overwritten in place. */
  isOverwritable: boolean;
  /**
   * The data (`segment-buffer.ts`): present until the segment is durable and the buffer is reused.
   */
  buffer: Buffer | undefined;
  /** For synchronous reads; set by the first such read. */
  local?: LocalBlob | undefined;
  /** The number of reads in flight, which prevent the blob's deletion. */
  readers: number;
  readonly cacheId: number;
}

/**
 * Assigns each blob a cache ID, shared by all volumes that use the blob.
 *
 * Invariant: an ID is never reused. A fetch may complete after its volume was closed, and then
 * caches its blocks under the old ID.
 */
export class CacheIds {
  private readonly known = new Map<string, { readonly id: number; holders: number }>();
  private counter = { next: 0 };

  /** IDs for the same cache, under which nothing is cached yet. */
  unshared(): CacheIds {
    const ids = new CacheIds();
    ids.counter = this.counter;
    return ids;
  }

  acquire(blobId: string): number {
    const entry = this.known.get(blobId);
    if (entry !== undefined) {
      entry.holders++;
      return entry.id;
    }
    const id = this.counter.next++;
    this.known.set(blobId, { id, holders: 1 });
    return id;
  }

  /** Calls `dropped` when the last holder releases the ID. */
  release(blobId: string, dropped: (id: number) => void): void {
    const entry = this.known.get(blobId);
    assert(entry !== undefined, 'a cache id that is released was acquired');
    entry.holders--;
    if (entry.holders > 0) return;
    this.known.delete(blobId);
    dropped(entry.id);
  }
}

export const closed = () =>
  new Failure('closed', 'volume-closed', 'The volume is closed. Reconnect to it');

export class SegmentTable {
  private readonly slots: (Segment | undefined)[] = [];
  private free: number[] = [];
  private readonly cacheIds: CacheIds;
  private isCleared = false;
  liveSectors = 0;
  dataSectors = 0;

  constructor(cacheIds: CacheIds) {
    this.cacheIds = cacheIds;
  }

  get count(): number {
    return this.slots.length - this.free.length;
  }

  /** All slots are below this number. */
  get slotCount(): number {
    return this.slots.length;
  }

  /** Work that outlives its volume fails here as a request would, and does not end the process. */
  get(slot: number): Segment {
    if (this.isCleared) throw closed();
    const segment = this.slots[slot];
    assert(segment !== undefined, 'an extent points to a segment of the table');
    return segment;
  }

  add(named: SegmentName): Segment {
    const slot = this.free.pop() ?? this.slots.length;
    return this.addAt(slot, named);
  }

  /** Adds a segment at the slot that a checkpoint specifies. */
  addAt(slot: number, named: SegmentName, headerBytes = 0): Segment {
    assert(this.slots[slot] === undefined, 'a slot holds one segment');
    while (this.slots.length < slot) {
      this.free.push(this.slots.length);
      this.slots.push(undefined);
    }
    const segment: Segment = {
      number: named.number,
      epoch: named.epoch,
      blobId: named.blobId,
      owner: named.owner,
      raw: named.raw === true,
      cipher: named.cipher,
      slot,
      headerBytes,
      dataBytes: 0,
      packed: false,
      blockEnds: undefined,
      hasMovedData: undefined,
      liveSectors: 0,
      death: 0,
      durable: false,
      isOverwritable: false,
      buffer: undefined,
      readers: 0,
      cacheId: this.cacheIds.acquire(cacheName(named, headerBytes)),
    };
    this.slots[slot] = segment;
    return segment;
  }

  /** Copies a segment from another table, as dead. */
  adopt(other: Segment, death: number): Segment {
    const segment = this.add(other);
    segment.headerBytes = other.headerBytes;
    segment.dataBytes = other.dataBytes;
    segment.packed = other.packed;
    segment.blockEnds = other.blockEnds;
    segment.durable = true;
    segment.death = death;
    this.dataSectors += segment.dataBytes / sectorBytes;
    return segment;
  }

  remove(segment: Segment, dropped: (cacheId: number) => void): void {
    // Invariant: no extent points to a removed segment, whose slot is reused.
    assert(segment.liveSectors === 0, 'a removed segment has no live data');
    this.slots[segment.slot] = undefined;
    this.free.push(segment.slot);
    this.dataSectors -= segment.dataBytes / sectorBytes;
    this.cacheIds.release(cacheName(segment, segment.headerBytes), dropped);
  }

  clear(dropped: (cacheId: number) => void): void {
    for (const segment of this.all())
      this.cacheIds.release(cacheName(segment, segment.headerBytes), dropped);
    this.isCleared = true;
    this.slots.length = 0;
    this.free = [];
  }

  *all(): Iterable<Segment> {
    for (const segment of this.slots) if (segment !== undefined) yield segment;
  }
}

/** A segment's cache key. Several raw segments may share one blob. */
function cacheName({ raw, blobId }: SegmentName, headerBytes: number): string {
  return raw === true ? `${blobId}+${headerBytes}` : blobId;
}
