/**
 * Removes the blob files that a crash left without a blob: free slots, unfinished writes and unfinished removals.
 *
 * 1. Until this has ended, no slot below `Slots.strayBelow` is handed out. Such a slot can lose its blob, but never gain one.
 * 2. One scan of the blob entries marks the slots that they name in a bitmap. An entry that exists throughout the scan is seen by it.
 * 3. The bytes of those entries, with the bytes deleted since the start, must cover what the ledger counted. Otherwise the index has lost entries.
 * 4. The folders are listed one by one, and unmarked files are removed.
 *
 * With more slot numbers than the bitmap has bits, steps 2 to 4 are repeated for each range.
 */
import { Failure, type RoundProgress } from '#common';
import { folderNumberOf, type Slots, slotsPerFolder } from '../../blobs/slots.ts';
import type { IndexStore } from '../../index/index-store.ts';
import { decodeBlobState } from '../blobs/blob-state.ts';
import { fileBytesOf } from '../holdings.ts';

export interface StraySlotsParts {
  readonly index: IndexStore;
  readonly slots: Slots;
  /** What the ledger counted before the device served. */
  readonly blobFileBytes: number;
  readonly onIndexDamage: () => void;
  /** Bits of the bitmap, a multiple of `slotsPerFolder`. */
  readonly slotsMax?: number;
}

/** 8 MiB. */
const bitmapSlotsMax = 2 ** 26;
const entriesPerStep = 500;

interface Range {
  readonly from: number;
  readonly until: number;
  readonly named: Uint8Array;
  /** The last entry that was read. */
  after: string;
  namedBytes: number;
  /** The next to be listed; undefined during the scan. */
  folder: number | undefined;
}

export class StraySlots {
  private readonly parts: StraySlotsParts;
  private range: Range | undefined;
  /** Of blobs that were deleted since the start. */
  private retiredBytes = 0;

  constructor(parts: StraySlotsParts) {
    this.parts = parts;
    this.begin(0);
    parts.slots.onRetired = ({ slot, bytes }) => {
      this.retiredBytes += bytes;
      // Counted twice, it would make up for a lost entry.
      if (this.range !== undefined && isNamed(this.range, slot)) this.range.namedBytes -= bytes;
    };
  }

  get isDone(): boolean {
    return this.range === undefined;
  }

  /** The scan counts as half of the work. */
  progress(): RoundProgress | undefined {
    if (this.range === undefined) return undefined;
    const { from, until, after, folder } = this.range;
    const scanned = Number.parseInt(after.slice(1, 9) || '0', 16) / 2 ** 32;
    const listed = ((folder ?? 0) * slotsPerFolder - from) / (until - from);
    const share = folder === undefined ? scanned / 2 : (1 + listed) / 2;
    const total = this.parts.slots.strayBelow;
    return { done: Math.floor(from + share * (until - from)), total, unit: 'files' };
  }

  /** A step that fails is repeated by the next call. */
  async step(): Promise<void> {
    const { range } = this;
    if (range === undefined) return;
    if (range.folder === undefined) return await this.scan(range);
    await this.sweep(range, range.folder);
    range.folder += 1;
    if (range.folder * slotsPerFolder >= range.until) this.begin(range.until);
  }

  private begin(from: number): void {
    const { slots, slotsMax = bitmapSlotsMax } = this.parts;
    const until = Math.min(from + slotsMax, slots.strayBelow);
    if (from >= until) {
      this.range = undefined;
      slots.strayBelow = 0;
      return;
    }
    const named = new Uint8Array(Math.ceil((until - from) / 8));
    this.range = { from, until, named, after: 'b', namedBytes: 0, folder: undefined };
  }

  private async scan(range: Range): Promise<void> {
    const { index, slots, blobFileBytes } = this.parts;
    const page = { from: range.after, afterFrom: true, until: 'c', limit: entriesPerStep };
    const { entries } = await index.scan(page);
    for (const [name, text] of entries) {
      const blob = decodeBlobState(name, text);
      if (blob === undefined) throw this.damaged(range);
      if (blob.slot < slots.strayBelow) range.namedBytes += fileBytesOf(blob);
      const bit = blob.slot - range.from;
      if (bit >= 0 && blob.slot < range.until)
        range.named[bit >>> 3] = (range.named[bit >>> 3] ?? 0) | (1 << (bit & 7));
      range.after = name;
    }
    if (entries.length > 0) return;
    const foundBytes = range.namedBytes + this.retiredBytes;
    if (foundBytes < blobFileBytes) {
      this.begin(range.from);
      const message =
        "The device's index lists fewer blobs than it has counted, so unused blob files are kept. If this persists, stop the node and delete the device's index, which is then rebuilt";
      throw new Failure('corrupt', 'index-corrupt', message, {
        facts: { foundBytes, blobFileBytes },
      });
    }
    range.folder = folderNumberOf(range.from);
  }

  private damaged(range: Range): Failure {
    this.begin(range.from);
    this.parts.onIndexDamage();
    return new Failure(
      'corrupt',
      'index-corrupt',
      'The device index is damaged and will be rebuilt',
    );
  }

  private async sweep(range: Range, folder: number): Promise<void> {
    const { slots } = this.parts;
    for (const slot of await slots.list(folder))
      if (slot >= range.from && slot < range.until && !isNamed(range, slot))
        await slots.release({ slot, bytes: 0 }, false);
  }
}

function isNamed({ from, until, named }: Range, slot: number): boolean {
  const bit = slot - from;
  return bit >= 0 && slot < until && ((named[bit >>> 3] ?? 0) & (1 << (bit & 7))) !== 0;
}
