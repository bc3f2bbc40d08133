/**
 * A fixed-size Bloom filter of an index's keys, so that a new object or blob needs no lookup. An
 * index with more than two keys per byte of the filter has none.
 *
 * The filter is not stored. Each lookup of an absent key pays for a few keys of the scan that fills
 * it, so an index without new keys is never scanned. Deleted keys stay until the filter is
 * saturated and rebuilt.
 */
import type { Logger } from '#common';
import { finishMix, mixText } from '../mixing.ts';
import type { IndexBatch, IndexStore } from './index-store.ts';

/** Rows, blobs, aggregates, promises and fences. The change feed sorts after them. */
const range = { from: 'a', until: 's' };
/** A lookup costs about as much as scanning this many keys. */
const keysPerLookup = 10;
const pageKeys = 2000;
/** The bits of a key share a cache line. */
const blockWords = 16;
const bitsPerKey = 4;
/** With this fraction of the bits set, the false positive rate is a sixth. */
const saturation = 0.64;

type State = 'empty' | 'filling' | 'complete' | 'off';

export class KeyFilter {
  private readonly index: IndexStore;
  private readonly logger: Logger;
  private readonly bytes: number;
  private state: State;
  private words = new Int32Array(0);
  private bitsSet = 0;
  private credit = 0;
  private cursor: string | undefined;
  private isScanning = false;

  constructor(index: IndexStore, keys: number, logger: Logger) {
    this.index = index;
    this.logger = logger;
    this.bytes = index.filterBytes - (index.filterBytes % (4 * blockWords));
    this.state = this.bytes === 0 || keys > 2 * this.bytes ? 'off' : 'empty';
  }

  /** True only if the index does not have the key. */
  excludes(key: string): boolean {
    return this.state === 'complete' && isCovered(key) && !this.probe(key, false);
  }

  /** No false negatives: a key is either applied before the scan starts, or added here. */
  applied(batch: IndexBatch): void {
    if (this.state !== 'filling' && this.state !== 'complete') return;
    for (const [key, value] of batch)
      if (value !== undefined && isCovered(key)) this.probe(key, true);
    if (this.state === 'complete' && this.isSaturated) this.reset('empty');
  }

  /** Credits the scan for lookups that found their key absent. */
  paid(absentKeys: number): void {
    if (this.state === 'complete' || this.state === 'off') return;
    this.credit += absentKeys * keysPerLookup;
    if (this.credit < Math.min(pageKeys, this.bytes) || this.isScanning) return;
    // Further lookups retry the page.
    this.scanPage().catch((error: unknown) => {
      this.logger.warn({ err: error }, 'could not scan the index to fill its key filter');
    });
  }

  private async scanPage(): Promise<void> {
    if (this.state === 'empty')
      [this.state, this.words] = ['filling', new Int32Array(this.bytes / 4)];
    const limit = Math.min(pageKeys, this.bytes);
    this.credit = Math.min(this.credit - limit, limit);
    this.isScanning = true;
    try {
      const { cursor } = this;
      const from = cursor === undefined ? {} : { from: cursor, afterFrom: true };
      const { entries } = await this.index.scan({ ...range, ...from, limit, keysOnly: true });
      for (const [key] of entries) this.probe(key, true);
      this.cursor = entries.at(-1)?.[0];
      if (this.isSaturated) this.reset('off');
      else if (entries.length < limit) this.state = 'complete';
    } finally {
      this.isScanning = false;
    }
  }

  private get isSaturated(): boolean {
    return this.bitsSet > saturation * 8 * this.bytes;
  }

  private reset(state: State): void {
    [this.state, this.words, this.bitsSet, this.credit] = [state, new Int32Array(0), 0, 0];
    this.cursor = undefined;
  }

  private probe(key: string, sets: boolean): boolean {
    const { words } = this;
    let hash = finishMix(mixText(0, key), key.length);
    const block = (hash % (words.length / blockWords)) * blockWords;
    let wereSet = true;
    for (let left = bitsPerKey; left > 0; left--) {
      hash = finishMix(hash, left);
      const at = block + ((hash >>> 5) % blockWords);
      const word = words[at] ?? 0;
      const bit = 1 << (hash & 31);
      if ((word & bit) !== 0) continue;
      if (!sets) return false;
      wereSet = false;
      words[at] = word | bit;
      this.bitsSet += 1;
    }
    return wereSet;
  }
}

function isCovered(key: string): boolean {
  const letter = key.charAt(0);
  return letter >= range.from && letter < range.until;
}
