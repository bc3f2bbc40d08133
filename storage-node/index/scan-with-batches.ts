/** Scans an index, merged with newer batches that it has not applied yet. */
import { compareUtf8 } from '#common';
import {
  type IndexBatch,
  type IndexEntry,
  type IndexPage,
  type IndexRange,
  type IndexStore,
  isInRange,
  type TakeEntries,
} from './index-store.ts';

export interface Scan {
  readonly range: IndexRange;
  readonly beside: string | undefined;
  readonly take: TakeEntries | undefined;
}

type Change = readonly [key: string, value: string | undefined];

/** `newer` is oldest first, and may be partly applied. The value of `beside` is not merged. */
export async function scanWithBatches(
  index: IndexStore,
  newer: readonly IndexBatch[],
  { range, beside, take }: Scan,
): Promise<IndexPage> {
  const changes = changesIn(range, newer);
  if (changes.length === 0) return index.scan(range, beside, take);
  const entries: IndexEntry[] = [];
  const merge = new Merge(range, changes, take ?? ((some) => entries.push(...some)));
  const deleted = changes.filter(([, value]) => value === undefined).length;
  // A truncated page might hold only deleted keys, and an empty page would look like the last.
  const wider = { ...range, limit: range.limit + deleted, bytesMax: Number.POSITIVE_INFINITY };
  const page = await index.scan(deleted === 0 ? range : wider, beside, (some) => merge.add(some));
  // After a truncated page, unread index entries may precede the remaining changes.
  if (!page.cut) merge.end();
  return { entries, beside: page.beside, cut: page.cut && merge.room > 0 };
}

function changesIn(range: IndexRange, newer: readonly IndexBatch[]): Change[] {
  const prefix = sharedPrefix(range);
  const changes = new Map<string, string | undefined>();
  for (const batch of newer)
    for (const [key, value] of batch)
      if (key.startsWith(prefix) && isInRange(key, range, prefix.length)) changes.set(key, value);
  const sorted = [...changes].sort(([a], [b]) => compareUtf8(a, b, prefix.length));
  return range.reverse === true ? sorted.reverse() : sorted;
}

function sharedPrefix({ from, until }: IndexRange): string {
  let length = 0;
  while (length < from.length && from[length] === until[length]) length++;
  return from.slice(0, length);
}

class Merge {
  room: number;
  private readonly direction: number;
  /** The length of the prefix that all keys share. */
  private readonly shared: number;
  private readonly changes: readonly Change[];
  private readonly take: TakeEntries;
  private next = 0;
  private merged: IndexEntry[] = [];

  constructor(range: IndexRange, changes: readonly Change[], take: TakeEntries) {
    this.room = range.limit;
    this.direction = range.reverse === true ? -1 : 1;
    this.shared = sharedPrefix(range).length;
    this.changes = changes;
    this.take = take;
  }

  add(entries: readonly IndexEntry[]): void {
    const last = entries.at(-1);
    if (last === undefined) return;
    if (this.isDue(last[0])) for (const entry of entries) this.addOne(entry);
    else this.merged = entries.slice();
    this.handOver();
  }

  end(): void {
    while (this.next < this.changes.length) this.addChange();
    this.handOver();
  }

  private addOne(entry: IndexEntry): void {
    let isChanged = false;
    while (this.isDue(entry[0])) isChanged = this.addChange() === entry[0];
    if (!isChanged) this.merged.push(entry);
  }

  private isDue(key: string): boolean {
    const change = this.changes[this.next];
    return change !== undefined && this.direction * compareUtf8(change[0], key, this.shared) <= 0;
  }

  private addChange(): string | undefined {
    const [key, value] = this.changes[this.next++] ?? [];
    if (key !== undefined && value !== undefined) this.merged.push([key, value]);
    return key;
  }

  private handOver(): void {
    const some = this.merged.splice(0, this.room);
    this.merged = [];
    this.room -= some.length;
    if (some.length > 0) this.take(some);
  }
}
