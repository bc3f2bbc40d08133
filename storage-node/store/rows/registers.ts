/** The committed and pending state of rows and Paxos promises, across log, index and cache. */
import { assert, InFlightMap } from '#common';
import { compareVersions, inEpoch, type RowKey, type Version } from '#wire';
import { count, type Sums } from '../../digest.ts';
import { rowCorrupt } from '../../failures.ts';
import { decodeAggregate } from '../../index/aggregate-entry.ts';
import type { BufferedIndex } from '../../index/buffered-index.ts';
import type { DeviceFeed } from '../../index/change-feed.ts';
import { aggregateKey, promiseKey, quarantineKey } from '../../index/keys.ts';
import type { Decided, LookupQueue } from '../../index/lookups.ts';
import { append, begin, finish, numberAt } from '../../index/text-numbers.ts';
import type { LogPosition } from '../../log/log.ts';
import { headBytesOf, padded } from '../../log/record.ts';
import type { Effect } from '../committer.ts';
import type { Ledger } from '../ledger.ts';
import type { RowCache } from './row-cache.ts';
import { decodeRowState, encodeRowState } from './row-entry.ts';
import { type RowState, recordLength } from './row-state.ts';
import { ScanCache } from './scan-cache.ts';

export interface PromiseState {
  readonly ballot: Version;
  readonly length: number;
  file: number;
  offset: number;
}

export interface Register {
  readonly row: RowState | undefined;
  readonly promise: PromiseState | undefined;
}

export interface NamedKey {
  readonly key: RowKey;
  /** The row's index key, built once per request. */
  readonly name: string;
  /** The index key of its partition key's aggregate. */
  readonly aggregate: string;
}

/**
 * What a change's log record holds. `none` is an index-only change. `forget` purges the row, and
 * its record stays live while an older file may hold the row.
 */
export type RecordPart = 'row' | 'promise' | 'forget' | 'none';

export interface RegisterParts {
  readonly index: BufferedIndex;
  readonly ledger: Ledger;
  readonly cache: RowCache;
  readonly feed: DeviceFeed;
  /** Called when an index entry fails its checksum, which requires a rebuild. */
  readonly onIndexDamage: () => void;
}

export class Registers {
  readonly parts: RegisterParts;
  readonly pending = new InFlightMap<string, RegisterChange>();
  readonly scanCache = new ScanCache();

  constructor(parts: RegisterParts) {
    this.parts = parts;
  }

  /** The index keys that `committedRow` reads. */
  keysOfRow({ name }: NamedKey): string[] {
    return this.parts.cache.peek(name) === undefined ? [name] : [];
  }

  /** The index keys that `current` reads. */
  keysOf(named: NamedKey): string[] {
    if (this.pending.get(named.name) !== undefined) return [];
    const keys = this.keysOfRow(named);
    if (this.hasPromises) keys.push(promiseKey(named.name));
    return keys;
  }

  /** The keys for a decision on many rows. Ignores the cache, where they may evict each other. */
  keysOfAll(rows: readonly NamedKey[]): string[] {
    const names = rows.map(({ name }) => name);
    return this.hasPromises ? [...names, ...names.map(promiseKey)] : names;
  }

  decide<T>(queue: LookupQueue, named: NamedKey, decision: () => T): Decided<T> {
    return this.parts.index.decide(queue, () => this.keysOf(named), decision);
  }

  private get hasPromises(): boolean {
    return this.parts.ledger.counters.promises !== 0;
  }

  /** The row that readers may see. */
  committedRow(named: NamedKey): RowState | undefined {
    const cached = this.parts.cache.get(named.name);
    if (cached !== undefined) return cached;
    const row = this.indexedRow(named);
    if (row !== undefined) this.parts.cache.set(named.name, row);
    return row;
  }

  private indexedRow(named: NamedKey): RowState | undefined {
    const text = this.parts.index.get(named.name);
    if (text === undefined) return undefined;
    const row = decodeRowState(named.name, text);
    if (row === undefined) {
      this.parts.onIndexDamage();
      throw rowCorrupt(named.key, 'index-entry');
    }
    return row;
  }

  /** The state including pending changes, on which the next change is decided. */
  current(named: NamedKey): Register {
    const pending = this.pending.get(named.name);
    if (pending !== undefined) return pending.after;
    return { row: this.committedRow(named), promise: this.committedPromise(named.name) };
  }

  /** Like `current`, but does not fill the cache, which is reserved for rows that clients read. */
  currentPastCache(named: NamedKey): Register {
    const pending = this.pending.get(named.name);
    if (pending !== undefined) return pending.after;
    const row = this.parts.cache.peek(named.name) ?? this.indexedRow(named);
    return { row, promise: this.committedPromise(named.name) };
  }

  private committedPromise(name: string): PromiseState | undefined {
    if (!this.hasPromises) return undefined;
    const text = this.parts.index.get(promiseKey(name));
    return text === undefined ? undefined : decodePromise(text);
  }

  aggregate(prefix: string): Sums {
    return decodeAggregate(this.parts.index.get(aggregateKey(prefix)));
  }

  change(
    named: NamedKey,
    after: Register,
    part: RecordPart,
    before = this.current(named),
  ): RegisterChange {
    // Invariant: neither the accepted version nor the promised ballot ever decreases.
    assert(isInOrder(before.row?.version, after.row?.version), 'a row version does not decrease');
    assert(isInOrder(before.promise?.ballot, after.promise?.ballot), 'a promise does not decrease');
    const change = new RegisterChange(this, named, { before, after, part });
    this.pending.set(named.name, change);
    return change;
  }
}

interface Step {
  readonly before: Register;
  readonly after: Register;
  readonly part: RecordPart;
}

export class RegisterChange implements Effect {
  private readonly registers: Registers;
  private readonly named: NamedKey;
  private readonly step: Step;
  private readonly overtaken: RegisterChange | undefined;
  private settled = false;
  /** Resolves when the change is durable and visible. Set when the change is appended. */
  done: Promise<void> | undefined;

  constructor(registers: Registers, named: NamedKey, step: Step) {
    this.registers = registers;
    this.named = named;
    this.step = step;
    this.overtaken = registers.pending.get(named.name);
  }

  get after(): Register {
    return this.step.after;
  }

  get aggregate(): string | undefined {
    const { before, after } = this.step;
    return isSameVersion(before.row, after.row) ? undefined : this.named.aggregate;
  }

  stage(batch: Map<string, string | undefined>, position: LogPosition): void {
    const { before, after, part } = this.step;
    if (part === 'row' && after.row !== undefined) moveTo(after.row, position);
    if (part === 'promise' && after.promise !== undefined) moveTo(after.promise, position);
    if (part === 'forget') stageTombstone(this.registers.parts.ledger, this.named.key, position);
    if (after.row !== before.row) this.stageRow(batch, before.row, after.row);
    if (after.promise !== before.promise) this.stagePromise(batch, before.promise, after.promise);
  }

  private stageRow(
    batch: Map<string, string | undefined>,
    before: RowState | undefined,
    after: RowState | undefined,
  ): void {
    const { ledger } = this.registers.parts;
    const { name } = this.named;
    if (after === undefined) {
      if (before !== undefined) this.stagePurge(batch, before);
      return;
    }
    if (before !== undefined) ledger.dropLive(before, recordLength(before));
    ledger.addLive(after, recordLength(after));
    batch.set(name, encodeRowState(name, after));
    if (after.lost || before?.lost === true) {
      ledger.counters.quarantined += Number(after.lost) - Number(before?.lost === true);
      if (!after.lost) ledger.healed += 1;
      batch.set(quarantineKey(name), after.lost ? 'row' : undefined);
    }
    if (isSameVersion(before, after)) return;
    this.stageAggregate(before, after);
    this.registers.parts.feed.stage(batch, this.named, after);
  }

  private stagePurge(batch: Map<string, string | undefined>, before: RowState): void {
    const { ledger } = this.registers.parts;
    const { name } = this.named;
    ledger.dropLive(before, recordLength(before));
    batch.set(name, undefined);
    if (before.lost) {
      ledger.counters.quarantined -= 1;
      batch.set(quarantineKey(name), undefined);
    }
    this.stageAggregate(before, undefined);
  }

  private stageAggregate(before: RowState | undefined, after: RowState | undefined): void {
    const { index, ledger } = this.registers.parts;
    const { sort } = this.named.key;
    const sums = ledger.aggregateOf(this.named.aggregate, index);
    const rowsBefore = sums.rows;
    if (before !== undefined) count(sums, sort, before, -1);
    if (after !== undefined) count(sums, sort, after, 1);
    ledger.counters.rows += sums.rows - rowsBefore;
  }

  private stagePromise(
    batch: Map<string, string | undefined>,
    before: PromiseState | undefined,
    after: PromiseState | undefined,
  ): void {
    const { ledger } = this.registers.parts;
    if (before !== undefined) ledger.dropLive(before, before.length);
    if (after !== undefined) ledger.addLive(after, after.length);
    ledger.counters.promises += Number(after !== undefined) - Number(before !== undefined);
    const text = after === undefined ? undefined : encodePromise(after);
    batch.set(promiseKey(this.named.name), text);
  }

  publish(): void {
    const { after } = this.step;
    const { cache } = this.registers.parts;
    const { name } = this.named;
    const { aggregate } = this;
    if (aggregate !== undefined)
      this.registers.scanCache.rowChanged(
        aggregate,
        { key: name, sort: this.named.key.sort },
        after.row,
      );
    if (after.row === undefined) cache.delete(name);
    // Rows that are only written would evict those that are read.
    else if (cache.peek(name) !== undefined) cache.set(name, after.row);
    this.settled = true;
    if (this.registers.pending.get(this.named.name) === this)
      this.registers.pending.delete(this.named.name);
  }

  discard(): void {
    this.settled = true;
    if (this.registers.pending.get(this.named.name) !== this) return;
    const { overtaken } = this;
    if (overtaken !== undefined && !overtaken.settled)
      this.registers.pending.set(this.named.name, overtaken);
    else this.registers.pending.delete(this.named.name);
  }
}

/** A purge record that changes no row: it was carried forward, or is superseded. */
export class PurgeRecord implements Effect {
  private readonly ledger: Ledger;
  private readonly key: RowKey;

  constructor(ledger: Ledger, key: RowKey) {
    this.ledger = ledger;
    this.key = key;
  }

  stage(_batch: Map<string, string | undefined>, position: LogPosition): void {
    stageTombstone(this.ledger, this.key, position);
  }

  publish(): void {}

  discard(): void {}
}

function stageTombstone(ledger: Ledger, key: RowKey, position: LogPosition): void {
  const length = padded(headBytesOf(key));
  ledger.addLive(position, length);
  ledger.statsOf(position.file).tombstones += length;
}

function isInOrder(before: Version | undefined, after: Version | undefined): boolean {
  return before === undefined || after === undefined || compareVersions(before, after) <= 0;
}

function isSameVersion(one: RowState | undefined, other: RowState | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  return compareVersions(one.version, other.version) === 0;
}

function moveTo(target: { file: number; offset: number }, position: LogPosition): void {
  target.file = position.file;
  target.offset = position.offset;
}

function encodePromise(promise: PromiseState): string {
  begin();
  append(promise.ballot.timeUs, 8);
  append(promise.ballot.coordinator, 5);
  append(promise.length, 4);
  append(promise.file, 5);
  append(promise.offset, 5);
  if (promise.ballot.epoch) append(promise.ballot.epoch, 5);
  return finish();
}

export function decodePromise(text: string): PromiseState {
  const ballot = { timeUs: numberAt(text, 0, 8), coordinator: numberAt(text, 8, 5) };
  return {
    ballot: text.length > 27 ? inEpoch(ballot, numberAt(text, 27, 5)) : ballot,
    length: numberAt(text, 13, 4),
    file: numberAt(text, 17, 5),
    offset: numberAt(text, 22, 5),
  };
}
