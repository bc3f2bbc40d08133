/**
 * The device's change feed: keys and versions of recent object and container rows, in log order.
 *
 * An entry shares its row's index batch and is keyed by the row's log position. It therefore needs
 * no sync, and log replay restores it under the same key. A rebuilt index has no feed, so the
 * reader gets a new feed ID, which signals a gap.
 */
import {
  type DeviceScanReply,
  emptyDeviceScan,
  type FeedRequest,
  isFeedTable,
  type RowKey,
  type Version,
} from '#wire';
import type { LogPosition } from '../log/log.ts';
import type { IndexEntry, IndexStore } from './index-store.ts';
import { feedEntryKey, feedKey, rowKeyOf } from './keys.ts';

/** A feed that is no longer trimmed stops at this length. */
const untrimmedMax = 5_000_000;
const sweepEntries = 5_000;
const pageBytesMax = 2 * 1024 * 1024;
const firstKey = feedEntryKey({ file: 0, offset: 0 });

/**
 * The cursor before the first entry of this cursor's feed, provided that the feed was never
 * trimmed.
 */
export const feedStartOf = (cursor: string): string => `${cursor.split(' ')[0]} ${firstKey}`;

export class DeviceFeed {
  private readonly index: IndexStore;
  private readonly logEnd: () => LogPosition;
  /** Empty while the feed is off. */
  id: string;
  private started: Promise<void> | undefined;
  /** Entries up to and including this key are no longer needed. */
  private trimmed: string;
  private swept = firstKey;
  /** An upper bound on the entries' keys. Undefined until it is known. */
  private newest: string | undefined;
  private untrimmed = 0;

  static async open(index: IndexStore, logEnd: () => LogPosition): Promise<DeviceFeed> {
    const [state] = await index.lookUp([feedKey]);
    return new DeviceFeed(index, logEnd, state);
  }

  private constructor(index: IndexStore, logEnd: () => LogPosition, state: string | undefined) {
    this.index = index;
    this.logEnd = logEnd;
    const [id = '', trimmed = firstKey] = state?.split(' ') ?? [];
    this.id = id;
    this.trimmed = trimmed;
  }

  stage(
    batch: Map<string, string | undefined>,
    { key, name }: { readonly key: RowKey; readonly name: string },
    row: LogPosition & { readonly version: Version },
  ): void {
    if (this.id === '' || !isFeedTable(key.table)) return;
    this.newest = feedEntryKey(row);
    this.untrimmed += 1;
    const { epoch = 0, timeUs, coordinator } = row.version;
    batch.set(this.newest, `${epoch} ${timeUs} ${coordinator} ${name}`);
  }

  async read(request: FeedRequest): Promise<DeviceScanReply> {
    if (this.id === '') this.started = this.start(request.newId);
    await this.started;
    const trim = this.keyOf(request.trim);
    if (trim !== undefined && trim > this.trimmed) [this.trimmed, this.untrimmed] = [trim, 0];
    const from = this.keyOf(request.after) ?? this.trimmed;
    const { id } = this;
    const { entries, cut } = await this.entriesAfter(from, request.limit);
    const last = entries.at(-1)?.[0] ?? from;
    const more = cut || entries.length === request.limit;
    if (!more) this.newest ??= last;
    // Checked after the scan, during which another reader may have trimmed the feed.
    const hasGap = this.keyOf(request.after) === undefined;
    return {
      ...emptyDeviceScan,
      feed: { changes: entries.map(changeOf), cursor: `${id} ${last}`, more, hasGap },
    };
  }

  async stop(): Promise<void> {
    if (this.id === '') return;
    // Entries must be staged until the index durably records that the feed is off.
    await this.index.apply(new Map([[feedKey, ` ${this.lastKey()}`]]));
    await this.index.flush();
    [this.id, this.trimmed] = ['', this.lastKey()];
  }

  get needsSweep(): boolean {
    return this.swept < this.trimmed || (this.id !== '' && this.untrimmed > untrimmedMax);
  }

  async sweep(): Promise<void> {
    if (this.untrimmed > untrimmedMax) await this.stop();
    const range = { from: this.swept, until: this.trimmed, throughUntil: true };
    const { entries } = await this.index.scan({ ...range, limit: sweepEntries });
    const batch = new Map<string, string | undefined>(entries.map(([key]) => [key, undefined]));
    await this.index.apply(batch.set(feedKey, `${this.id} ${this.trimmed}`));
    this.swept = entries.at(-1)?.[0] ?? range.until;
  }

  private async start(id: string): Promise<void> {
    // An index that never had a feed has no entries to skip.
    const from = this.trimmed === firstKey ? firstKey : this.lastKey();
    [this.id, this.trimmed, this.untrimmed] = [id, from, 0];
    try {
      await this.index.apply(new Map([[feedKey, `${id} ${this.trimmed}`]]));
      await this.index.flush();
    } catch (error) {
      this.id = '';
      throw error;
    }
  }

  /** A key above that of every record in the log, and below that of the next record. */
  private lastKey(): string {
    const { file, offset } = this.logEnd();
    return feedEntryKey({ file, offset: Math.max(0, offset - 1) });
  }

  /** Undefined unless this feed holds everything after the cursor. */
  private keyOf(cursor: string): string | undefined {
    const [id, key = ''] = cursor.split(' ');
    const isOurs = id === this.id && id !== '';
    return isOurs && key >= this.trimmed && key <= this.lastKey() ? key : undefined;
  }

  private async entriesAfter(from: string, limit: number) {
    if (this.newest !== undefined && this.newest <= from) return { entries: [], cut: false };
    const range = { from, afterFrom: true, until: this.lastKey(), throughUntil: true };
    return await this.index.scan({ ...range, limit, bytesMax: pageBytesMax });
  }
}

function changeOf([, text]: IndexEntry): { key: RowKey; version: Version } {
  const numbers = text.split(' ', 3);
  const [epoch = 0, timeUs = 0, coordinator = 0] = numbers.map(Number);
  return {
    key: rowKeyOf(text.slice(numbers.join(' ').length + 1)),
    version: { timeUs, coordinator, ...(epoch > 0 && { epoch }) },
  };
}
