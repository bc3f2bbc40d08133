/**
 * A write buffer that merges small index batches into large ones, since the thread wake-ups of a
 * LevelDB batch cost more than a row does. Readers see buffered changes immediately. A crash loses
 * them, as it may lose any batch, and log replay restores them.
 *
 * 1. `gather` adds to the open batch.
 * 2. A batch is closed and sent when it is full, or at `catchUp`. Batches go one at a time, in
 *    order.
 * 3. A failed batch is retried first at the next `catchUp`. Until then the index `isBehind`, and
 *    callers must not add more.
 */

import { assert, type Logger } from '#common';
import type {
  FilesChecked,
  IndexBatch,
  IndexPage,
  IndexRange,
  IndexStore,
  TakeEntries,
} from './index-store.ts';
import { KeyFilter } from './key-filter.ts';
import { type Decided, type KeysOf, type LookupQueue, Lookups } from './lookups.ts';
import { scanWithBatches } from './scan-with-batches.ts';

type Batch = Map<string, string | undefined>;

/** The lookup cache holds about eight batches of rows, and a busy aggregate stays in it. */
const cacheBytesPerEntry = 4096;

export class BufferedIndex implements IndexStore {
  readonly checkFiles?: () => AsyncGenerator<FilesChecked>;
  readonly filterBytes = 0;
  private readonly inner: IndexStore;
  private readonly entriesMax: number;
  private readonly lookups: Lookups;
  private open: Batch = new Map();
  /** Oldest first. */
  private readonly closed: Batch[] = [];
  private sending: Promise<void> | undefined;
  private hasFailed = false;

  constructor(inner: IndexStore, entriesMax: number) {
    this.inner = inner;
    this.entriesMax = entriesMax;
    const isGathered = (key: string) => this.newestWith(key) !== undefined;
    this.lookups = new Lookups(inner, isGathered, entriesMax * cacheBytesPerEntry);
    if (inner.checkFiles !== undefined) this.checkFiles = inner.checkFiles.bind(inner);
  }

  /** Filters lookups of absent keys, unless the index is too large for that. */
  filterKeys(estimatedKeys: number, logger: Logger): void {
    this.lookups.filter = new KeyFilter(this.inner, estimatedKeys, logger);
  }

  get sizeBytes(): number {
    return this.inner.sizeBytes;
  }

  get isGathering(): boolean {
    return this.open.size > 0;
  }

  get isBehind(): boolean {
    return this.hasFailed || this.closed.length > 1;
  }

  gather(batch: IndexBatch): void {
    for (const [key, value] of batch) this.open.set(key, value);
    // A failed batch stays queued, and the next `catchUp` reports its failure.
    if (this.open.size >= this.entriesMax) this.catchUp().catch(() => {});
  }

  /** Resolves when the inner index has all changes so far. */
  async catchUp(): Promise<void> {
    if (this.isGathering) {
      this.closed.push(this.open);
      this.open = new Map();
    }
    const last = this.closed.at(-1);
    while (last !== undefined && this.closed.includes(last)) {
      this.sending ??= this.sendOldest().finally(() => {
        this.sending = undefined;
      });
      await this.sending;
    }
  }

  private async sendOldest(): Promise<void> {
    const [oldest] = this.closed;
    if (oldest === undefined) return;
    try {
      await this.inner.apply(oldest);
    } catch (error) {
      this.hasFailed = true;
      // After an error in its write-ahead log, LevelDB fails until it is reopened.
      await this.inner.reopen();
      throw error;
    }
    // Invariant: the inner index receives batches one at a time, in order.
    assert(this.closed[0] === oldest, 'the oldest batch was applied');
    // Clients often read what they have just written.
    this.lookups.applied(oldest, { isKept: true });
    this.closed.shift();
    this.hasFailed = false;
  }

  /** Runs `decision` once `get` has the values of all its keys. See `Lookups`. */
  decide<T>(queue: LookupQueue, keysOf: KeysOf, decision: () => T): Decided<T> {
    return this.lookups.decide(queue, keysOf, decision);
  }

  /** Valid only within a decision that named the key. */
  get(key: string): string | undefined {
    const batch = this.newestWith(key);
    return batch === undefined ? this.lookups.get(key) : batch.get(key);
  }

  async lookUp(keys: readonly string[]): Promise<(string | undefined)[]> {
    const values = () => keys.map((key) => this.get(key));
    return await this.decide('upkeep', () => keys, values);
  }

  whenGathered(send: () => void): void {
    this.inner.whenGathered(send);
  }

  private newestWith(key: string): Batch | undefined {
    if (this.open.has(key)) return this.open;
    return this.closed.length === 0 ? undefined : this.closed.findLast((batch) => batch.has(key));
  }

  async scan(range: IndexRange, beside?: string, take?: TakeEntries): Promise<IndexPage> {
    // No await before the inner scan has taken its snapshot.
    const batch = beside === undefined ? undefined : this.newestWith(beside);
    const value = batch?.get(beside ?? '');
    const newer = [...this.closed, this.open];
    const page = await scanWithBatches(this.inner, newer, { range, beside, take });
    return batch === undefined ? page : { ...page, beside: value };
  }

  async apply(batch: IndexBatch): Promise<void> {
    await this.catchUp();
    await this.inner.apply(batch);
    this.lookups.applied(batch, { isKept: false });
  }

  async flush(): Promise<void> {
    await this.catchUp();
    await this.inner.flush();
  }

  async compact(from: string, until: string): Promise<void> {
    await this.catchUp();
    await this.inner.compact(from, until);
  }

  reopen(): Promise<void> {
    return this.inner.reopen();
  }

  async close(): Promise<void> {
    // The caller that requested the batch has received its failure.
    while (this.sending !== undefined) await Promise.allSettled([this.sending]);
    await this.inner.close();
  }
}
