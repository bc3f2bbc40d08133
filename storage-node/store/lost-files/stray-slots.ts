/**
 * Removes the unreferenced blob files that a crash left: free slots, and unfinished writes and
 * removals.
 *
 * 1. Meanwhile no slot below `Slots.strayBelow` is handed out, so it can lose a blob but never gain
 *    one.
 * 2. A scan of the blob entries marks their slots in a bitmap. It sees every entry that exists
 *    throughout.
 * 3. Their bytes, plus those deleted since startup, must cover the ledger's count. Otherwise the
 *    index has lost entries.
 * 4. The folders are listed one by one, and unmarked files are removed.
 *
 * If the slots exceed the bitmap, steps 2 to 4 are repeated for each range.
 */
import { Failure, type RoundProgress } from '#common';
import { folderNumberOf, type Slots, slotsPerFolder } from '../../blobs/slots.ts';
import type { IndexStore } from '../../index/index-store.ts';
import { fileBytesOf } from '../blob-states.ts';
import { decodeBlobState } from '../blobs/blob-state.ts';

export interface StraySlotsParts {
  readonly index: IndexStore;
  readonly slots: Slots;
  /** The ledger's count at startup. */
  readonly blobFileBytes: number;
  readonly onIndexDamage: () => void;
  /** The bitmap's size in bits, a multiple of `slotsPerFolder`. */
  readonly slotsMax?: number;
}

const bitmapSlotsMax = 2 ** 26;
const entriesPerStep = 500;

interface Range {
  readonly from: number;
  readonly until: number;
  readonly named: Uint8Array;
  after: string;
  namedBytes: number;
  /** The next folder to list. Undefined during the scan. */
  folder: number | undefined;
}

export class StraySlots {
  private readonly parts: StraySlotsParts;
  private range: Range | undefined;
  /** Bytes of the blobs that were deleted since startup. */
  private retiredBytes = 0;

  constructor(parts: StraySlotsParts) {
    this.parts = parts;
    this.begin(0);
    parts.slots.onRetired = ({ slot, bytes }) => {
      this.retiredBytes += bytes;
      // Counting the blob twice could mask a lost entry.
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

  /** The next call repeats a failed step. */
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
