/** The committed and pending state of blobs, across log, index and cache. */
import { InFlightMap } from '#common';
import type { BlobKey } from '#wire';
import { blobHeaderBytes } from '../blobs/blob-file.ts';
import { blobCorrupt } from '../failures.ts';
import type { BufferedIndex } from '../index/buffered-index.ts';
import { blobKeyText, quarantineKey } from '../index/keys.ts';
import type { Decided, LookupQueue } from '../index/lookups.ts';
import type { LogPosition } from '../log/log.ts';
import { type BlobState, decodeBlobState, encodeBlobState } from './blobs/blob-state.ts';
import type { Effect } from './committer.ts';
import type { Ledger } from './ledger.ts';

export interface BlobStatesParts {
  readonly index: BufferedIndex;
  readonly ledger: Ledger;
  readonly onIndexDamage: () => void;
  /** Called when the deletion of the slot's blob is durable. */
  readonly onSlotFreed: (slot: number, bytes: number) => void;
  readonly cacheMax: number;
}

export function fileBytesOf(state: BlobState): number {
  return state.slot === 0 ? 0 : blobHeaderBytes + state.length;
}

/** A synchronous reader keeps its key, and building the text would be a tenth of its read. */
const keyTexts = new WeakMap<BlobKey, string>();

export class BlobStates {
  readonly parts: BlobStatesParts;
  readonly pending = new InFlightMap<string, BlobChange>();
  private readonly cache = new Map<string, BlobState>();

  constructor(parts: BlobStatesParts) {
    this.parts = parts;
  }

  /** The index keys that `committed` and `current` read. */
  keysOf(key: BlobKey): string[] {
    const name = blobKeyText(key);
    return this.cache.has(name) ? [] : [name];
  }

  decide<T>(queue: LookupQueue, key: BlobKey, decision: () => T): Decided<T> {
    return this.parts.index.decide(queue, () => this.keysOf(key), decision);
  }

  /**
   * Does not look in the index, so the result is also undefined for a blob that was not used
   * lately.
   */
  cached(key: BlobKey): BlobState | undefined {
    return this.cache.get(keyTexts.getOrInsertComputed(key, blobKeyText));
  }

  committed(key: BlobKey, name = blobKeyText(key)): BlobState | undefined {
    const cached = this.cache.get(name);
    if (cached !== undefined) return cached;
    const text = this.parts.index.get(name);
    if (text === undefined) return undefined;
    const state = decodeBlobState(name, text);
    if (state === undefined) {
      this.parts.onIndexDamage();
      throw blobCorrupt(key, 'index-entry');
    }
    this.remember(name, state);
    return state;
  }

  current(key: BlobKey, name = blobKeyText(key)): BlobState | undefined {
    const pending = this.pending.get(name);
    return pending === undefined ? this.committed(key, name) : pending.after;
  }

  change(key: BlobKey, after: BlobState | undefined, recordLength: number): BlobChange {
    const name = blobKeyText(key);
    const before = this.current(key, name);
    const change = new BlobChange(this, name, { before, after, recordLength });
    this.pending.set(name, change);
    return change;
  }

  /** Evicts the oldest entries. The checksum table of a 64 MiB blob takes 4 KiB. */
  remember(name: string, state: BlobState | undefined): void {
    this.cache.delete(name);
    if (state === undefined) return;
    this.cache.set(name, state);
    if (this.cache.size <= this.parts.cacheMax) return;
    // Evict in bulk: finding a Map's oldest entry walks over all recently deleted ones.
    let left = this.parts.cacheMax / 16;
    for (const oldest of this.cache.keys()) {
      if (left-- <= 0) break;
      this.cache.delete(oldest);
    }
  }
}

interface Step {
  readonly before: BlobState | undefined;
  readonly after: BlobState | undefined;
  /** The length of the change's log record, or 0 for an index-only change. */
  readonly recordLength: number;
}

export class BlobChange implements Effect {
  private readonly blobStates: BlobStates;
  private readonly name: string;
  private readonly step: Step;
  private readonly overtaken: BlobChange | undefined;
  private settled = false;
  done: Promise<void> | undefined;
  isDiscarded = false;

  constructor(blobStates: BlobStates, name: string, step: Step) {
    this.blobStates = blobStates;
    this.name = name;
    this.step = step;
    this.overtaken = blobStates.pending.get(name);
  }

  get after(): BlobState | undefined {
    return this.step.after;
  }

  stage(batch: Map<string, string | undefined>, position: LogPosition): void {
    const { before, after, recordLength } = this.step;
    const { ledger } = this.blobStates.parts;
    if (after !== undefined && recordLength > 0) {
      after.file = position.file;
      after.offset = position.offset;
    }
    if (before !== undefined) ledger.dropLive(before, before.recordLength);
    if (after !== undefined) ledger.addLive(after, after.recordLength);
    else {
      ledger.addLive(position, recordLength);
      ledger.statsOf(position.file).tombstones += recordLength;
    }
    const { counters } = ledger;
    counters.blobs += Number(after !== undefined) - Number(before !== undefined);
    counters.blobFileBytes += (after ? fileBytesOf(after) : 0) - (before ? fileBytesOf(before) : 0);
    batch.set(this.name, after === undefined ? undefined : encodeBlobState(this.name, after));
    const lost = Number(after?.lost === true) - Number(before?.lost === true);
    if (lost === 0) return;
    counters.quarantined += lost;
    if (lost < 0 && after !== undefined) ledger.healed += 1;
    batch.set(quarantineKey(this.name), lost > 0 ? 'blob' : undefined);
  }

  publish(): void {
    const { before, after } = this.step;
    const { ledger } = this.blobStates.parts;
    ledger.blobRecordGrowthBytes += (after?.recordLength ?? 0) - (before?.recordLength ?? 0);
    this.blobStates.remember(this.name, after);
    this.settled = true;
    if (this.blobStates.pending.get(this.name) === this) this.blobStates.pending.delete(this.name);
    if (before !== undefined && before.slot !== 0 && before.slot !== after?.slot)
      this.blobStates.parts.onSlotFreed(before.slot, fileBytesOf(before));
  }

  discard(): void {
    this.isDiscarded = true;
    this.settled = true;
    if (this.blobStates.pending.get(this.name) !== this) return;
    const { overtaken } = this;
    if (overtaken !== undefined && !overtaken.settled)
      this.blobStates.pending.set(this.name, overtaken);
    else this.blobStates.pending.delete(this.name);
  }
}
