/**
 * Recomputes the statistics of a format 2 index. Its writer failed to look up long non-ASCII keys,
 * so an overwritten row was counted twice and its old record as live, which blocked compaction.
 *
 * Everything is derived from the existing rows, blobs, fences and promises. Entries are corrected
 * in place, and totals with the next batch. An interrupted recount is repeated at the next start.
 */

import { compareUtf8 } from '#common';
import { compareVersions } from '#wire';
import { count, emptySums, type Sums } from '../digest.ts';
import { encodeAggregate } from '../index/aggregate-entry.ts';
import type { IndexEntry, IndexStore } from '../index/index-store.ts';
import { aggregateKey, partitionPrefix, rowKeyOf } from '../index/keys.ts';
import { pagesOf } from '../index/pages.ts';
import { fileBytesOf } from './blob-states.ts';
import { decodeBlobState } from './blobs/blob-state.ts';
import type { Effect } from './committer.ts';
import { fenceRecord } from './fences.ts';
import { emptyCounters, type Ledger } from './ledger.ts';
import { decodePromise } from './rows/registers.ts';
import { decodeRowState, RowEntries, sumOfKey } from './rows/row-entry.ts';
import { recordLength } from './rows/row-state.ts';

const changesMax = 1000;

/** Corrects the index and returns the effect to commit. Undefined if it needs a rebuild. */
export async function recount(index: IndexStore, ledger: Ledger): Promise<Effect | undefined> {
  const counting = new Recount(index);
  if (!(await counting.rows()) || !(await counting.blobs())) return undefined;
  await counting.fences();
  await counting.promises();
  await counting.quarantined();
  await counting.write();
  const { counters, live } = counting;
  return {
    stage: () => ledger.recounted(counters, live),
    publish: () => {},
    discard: () => {},
  };
}

class Recount {
  readonly counters = emptyCounters();
  /** Live bytes by log file, without tombstones, which have no index entry. */
  readonly live = new Map<number, number>();
  private readonly index: IndexStore;
  private readonly changes = new Map<string, string | undefined>();

  constructor(index: IndexStore) {
    this.index = index;
  }

  private addLive(file: number, bytes: number): void {
    this.live.set(file, (this.live.get(file) ?? 0) + bytes);
  }

  private async change(name: string, text: string | undefined): Promise<void> {
    this.changes.set(name, text);
    if (this.changes.size >= changesMax) await this.write();
  }

  async write(): Promise<void> {
    if (this.changes.size > 0) await this.index.apply(this.changes);
    this.changes.clear();
  }

  /** Recomputes each partition key's aggregate. False at a damaged entry. */
  async rows(): Promise<boolean> {
    const aggregates = new Aggregates(this.index, (name, text) => this.change(name, text));
    let prefix = '';
    let sums = emptySums();
    for await (const page of pagesOf(this.index, { from: 'r', until: 's' })) {
      const rows = new RowEntries(page.map(([, text]) => text));
      for (const [at, [name]] of page.entries()) {
        const row = rows.state(at, sumOfKey(name));
        if (row === undefined) return false;
        if (prefix === '' || !name.startsWith(prefix)) {
          await aggregates.compare(prefix, sums);
          this.counters.rows += sums.rows;
          const { table, partition, hash } = rowKeyOf(name);
          prefix = partitionPrefix(table, partition, hash);
          sums = emptySums();
        }
        count(sums, name.slice(prefix.length), row, 1);
        this.addLive(row.file, recordLength(row));
      }
    }
    await aggregates.compare(prefix, sums);
    this.counters.rows += sums.rows;
    await aggregates.end();
    return true;
  }

  async blobs(): Promise<boolean> {
    for await (const page of pagesOf(this.index, { from: 'b', until: 'c' })) {
      for (const [name, text] of page) {
        const blob = decodeBlobState(name, text);
        if (blob === undefined) return false;
        this.counters.blobs++;
        this.counters.blobFileBytes += fileBytesOf(blob);
        this.addLive(blob.file, blob.recordLength);
      }
    }
    return true;
  }

  async fences(): Promise<void> {
    for await (const page of pagesOf(this.index, { from: 'e', until: 'f' })) {
      for (const [name, text] of page) {
        const { file, length } = fenceRecord(name.slice(1), text);
        this.addLive(file, length);
      }
    }
  }

  /** An accept clears older promises, but a missed lookup left them in the index. */
  async promises(): Promise<void> {
    for await (const page of pagesOf(this.index, { from: 'p', until: 'q' })) {
      const rows = await this.index.lookUp(page.map(([name]) => name.slice(1)));
      for (const [at, [name, text]] of page.entries()) {
        const promise = decodePromise(text);
        const version = decodeRowState(name.slice(1), rows[at] ?? '')?.version;
        if (version !== undefined && compareVersions(version, promise.ballot) >= 0) {
          await this.change(name, undefined);
          continue;
        }
        this.counters.promises++;
        this.addLive(promise.file, promise.length);
      }
    }
  }

  /** A repair clears the quarantine entry, but a missed lookup left it in the index. */
  async quarantined(): Promise<void> {
    for await (const page of pagesOf(this.index, { from: 'q', until: 'r' })) {
      const texts = await this.index.lookUp(page.map(([name]) => name.slice(1)));
      for (const [at, [name, what]] of page.entries()) {
        const key = name.slice(1);
        const text = texts[at] ?? '';
        const state = what === 'row' ? decodeRowState(key, text) : decodeBlobState(key, text);
        if (state?.lost === true) this.counters.quarantined++;
        else await this.change(name, undefined);
      }
    }
  }
}

/** A merge join of the stored aggregates with the rows, which have the same order. */
class Aggregates {
  private readonly entries: AsyncGenerator<IndexEntry>;
  private readonly change: (name: string, text: string | undefined) => Promise<void>;
  private next: IteratorResult<IndexEntry, unknown> | undefined;

  constructor(
    index: IndexStore,
    change: (name: string, text: string | undefined) => Promise<void>,
  ) {
    this.entries = entriesOf(index, { from: 'a', until: 'b' });
    this.change = change;
  }

  async compare(prefix: string, sums: Sums): Promise<void> {
    if (prefix === '') return;
    const name = aggregateKey(prefix);
    const stored = await this.skipTo(name);
    const text = encodeAggregate(sums);
    if (stored !== text) await this.change(name, text);
  }

  /** Deletes the remaining aggregates, which have no rows. */
  async end(): Promise<void> {
    await this.skipTo(undefined);
  }

  private async skipTo(name: string | undefined): Promise<string | undefined> {
    for (;;) {
      this.next ??= await this.entries.next();
      if (this.next.done === true) return undefined;
      const [key, text] = this.next.value;
      const order = name === undefined ? -1 : compareUtf8(key, name);
      if (order > 0) return undefined;
      this.next = undefined;
      if (order === 0) return text;
      await this.change(key, undefined);
    }
  }
}

async function* entriesOf(
  index: IndexStore,
  range: { readonly from: string; readonly until: string },
): AsyncGenerator<IndexEntry> {
  for await (const page of pagesOf(index, range)) yield* page;
}
