/**
 * An index in front of another, which gathers small batches into large ones: each batch of LevelDB wakes a thread and is woken by it, which costs more than a
 * row does. Readers see what is gathered at once. What is still here when the process ends is lost, as a power loss may lose any batch: the log has it.
 *
 * 1. `gather` adds to the open batch.
 * 2. A batch that is large enough, or asked for (`catchUp`), is closed and sent; batches go one at a time, in their order.
 * 3. One that fails stays, and goes first at the next `catchUp`. Until then the index `isBehind`, and no more should be gathered.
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
import { scanBeneath } from './scan-beneath.ts';

type Batch = Map<string, string | undefined>;

/** The cache of lookups outlasts a few batches, so that a busy aggregate stays in it. */
const cacheBytesPerEntry = 512;

export class GatheredIndex implements IndexStore {
  readonly checkFiles?: () => AsyncGenerator<FilesChecked>;
  readonly filterBytes = 0;
  private readonly inner: IndexStore;
  private readonly entriesMax: number;
  private readonly lookups: Lookups;
  private open: Batch = new Map();
  /** The oldest first. */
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

  /** What is gathered next joins a batch that was begun before. */
  get isGathering(): boolean {
    return this.open.size > 0;
  }

  get isBehind(): boolean {
    return this.hasFailed || this.closed.length > 1;
  }

  gather(batch: IndexBatch): void {
    for (const [key, value] of batch) this.open.set(key, value);
    // Its failure is kept for the next `catchUp`.
    if (this.open.size >= this.entriesMax) this.catchUp().catch(() => {});
  }

  /** Resolves when the index behind this one has all that was gathered so far. */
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
      // An error of LevelDB's own log sticks to it until it is opened again.
      await this.inner.reopen();
      throw error;
    }
    // Invariant: the inner index receives batches one at a time, in order.
    assert(this.closed[0] === oldest, 'the oldest batch was applied');
    this.lookups.applied(oldest);
    this.closed.shift();
    this.hasFailed = false;
  }

  /** Runs `decision` when `get` can answer for all its keys: see `Lookups`. */
  decide<T>(queue: LookupQueue, keysOf: KeysOf, decision: () => T): Decided<T> {
    return this.lookups.decide(queue, keysOf, decision);
  }

  /** Only within a decision that named the key. */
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
    // Nothing is waited for until the inner scan has taken its instant.
    const batch = beside === undefined ? undefined : this.newestWith(beside);
    const value = batch?.get(beside ?? '');
    const newer = [...this.closed, this.open];
    const page = await scanBeneath(this.inner, newer, { range, beside, take });
    return batch === undefined ? page : { ...page, beside: value };
  }

  async apply(batch: IndexBatch): Promise<void> {
    await this.catchUp();
    await this.inner.apply(batch);
    this.lookups.applied(batch);
  }

  async flush(): Promise<void> {
    await this.catchUp();
    await this.inner.flush();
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
