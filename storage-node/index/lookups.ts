/**
 * Runs synchronous decisions on index entries that are read asynchronously, so that no event loop
 * blocks on the disk.
 *
 * 1. `decide` names the keys that a decision reads. If all are cached, it runs immediately.
 * 2. Otherwise the missing keys join the next lookup of the caller's queue, and the decision runs
 *    when that lookup returns.
 * 3. Results enter a small cache, and so do recent commits. Each applied batch updates both the
 *    cache and the lookups in flight, so a cached value is never stale.
 *
 * Decisions of one queue with the same first key run in arrival order.
 */
import { assert, Failure, InFlightMap, shrinkWhenIdle } from '#common';
import type { IndexBatch, IndexStore } from './index-store.ts';
import type { KeyFilter } from './key-filter.ts';

/** Separate queues keep commits from waiting for clients, and clients for background work. */
export type LookupQueue = 'client' | 'commit' | 'upkeep';

/** Called again after each wait, since the caches in front of the index may have changed. */
export type KeysOf = () => readonly string[];

export type Decided<T> = T | Promise<Awaited<T>>;

interface Waiter {
  readonly first: string;
  readonly keysOf: KeysOf;
  readonly run: () => void;
  readonly reject: (error: unknown) => void;
}

interface Lookup {
  readonly keys: Set<string>;
  readonly waiters: Waiter[];
  isSent: boolean;
  /** Values that the index applied after the lookup was sent. */
  newer: Map<string, string | undefined> | undefined;
}

interface Queue {
  /** Oldest first. */
  readonly lookups: Lookup[];
  /** The lookup that decisions wait for, by their first key. Later decisions queue behind them. */
  readonly byFirstKey: InFlightMap<string, Lookup>;
  readonly inFlightMax: number;
  readonly waitersMax: number;
  inFlight: number;
  waiters: number;
  isScheduled: boolean;
}

/** On a spinning disk each key may cost a seek. */
const lookupKeysMax = 32;
const entryBytes = 64;

function queueOf(inFlightMax: number, waitersMax = Number.POSITIVE_INFINITY): Queue {
  const state = { inFlight: 0, waiters: 0, isScheduled: false };
  return { lookups: [], byFirstKey: new InFlightMap(), inFlightMax, waitersMax, ...state };
}

export class Lookups {
  filter: KeyFilter | undefined;
  private readonly index: IndexStore;
  private readonly isGathered: (key: string) => boolean;
  // The callers of the last two queues bound their own work.
  private readonly queues = { client: queueOf(3, 16_384), commit: queueOf(1), upkeep: queueOf(1) };
  private young = new Map<string, string | undefined>();
  private old = new Map<string, string | undefined>();
  private youngBytes = 0;
  private oldBytes = 0;
  private readonly generationBytesMax: number;

  /** `isGathered`: the key's value is in a batch that the index has not applied yet. */
  constructor(index: IndexStore, isGathered: (key: string) => boolean, cacheBytes: number) {
    this.index = index;
    this.generationBytesMax = cacheBytes / 2;
    this.isGathered = isGathered;
    shrinkWhenIdle(this);
  }

  /**
   * A value in `old` may be stale, but only while `young` has the key, and `old` is dropped first.
   */
  shrink(): number {
    const { oldBytes } = this;
    [this.old, this.oldBytes] = [this.young, this.youngBytes];
    [this.young, this.youngBytes] = [new Map(), 0];
    return oldBytes;
  }

  /** Valid only within a decision that named the key. */
  get(key: string): string | undefined {
    const value = this.young.get(key);
    if (value !== undefined || this.young.has(key)) return value;
    // Invariant: a decision reads only keys that it named, so an uncached key is filtered.
    assert(this.filter?.excludes(key) === true, 'a decision names the keys that it reads');
    return undefined;
  }

  decide<T>(name: LookupQueue, keysOf: KeysOf, decision: () => T): Decided<T> {
    const queue = this.queues[name];
    const keys = keysOf();
    const [first] = keys;
    if (first === undefined) return decision();
    const ahead = queue.byFirstKey.get(first);
    if (ahead === undefined && this.areAvailable(keys)) return decision();
    if (queue.waiters >= queue.waitersMax) throw tooManyWaiting();
    const missing = keys.filter((key) => !this.isAvailable(key));
    const lookup = ahead ?? this.join(queue, missing);
    return new Promise((resolve, reject) => {
      const run = () => resolve(decision() as Awaited<T>);
      this.wait(queue, lookup, { first, keysOf, run, reject });
    });
  }

  /** `isKept` caches all of the batch, and otherwise only the keys that are cached already. */
  applied(batch: IndexBatch, { isKept }: { readonly isKept: boolean }): void {
    this.filter?.applied(batch);
    this.evictIfFull();
    for (const [key, value] of batch) {
      if (isKept || this.young.has(key)) this.keep(key, value);
      else this.old.delete(key);
    }
    for (const { lookups } of Object.values(this.queues)) {
      for (const lookup of lookups) {
        if (!lookup.isSent) break;
        for (const key of lookup.keys) {
          if (!batch.has(key)) continue;
          lookup.newer ??= new Map();
          lookup.newer.set(key, batch.get(key));
        }
      }
    }
  }

  private areAvailable(keys: readonly string[]): boolean {
    for (const key of keys) if (!this.isAvailable(key)) return false;
    return true;
  }

  private isAvailable(key: string): boolean {
    if (this.young.has(key)) return true;
    if (!this.old.has(key)) return this.isGathered(key) || this.filter?.excludes(key) === true;
    this.keep(key, this.old.get(key));
    return true;
  }

  private keep(key: string, value: string | undefined): void {
    this.young.set(key, value);
    this.youngBytes += entryBytes + key.length + (value?.length ?? 0);
  }

  private evictIfFull(): void {
    if (this.youngBytes > this.generationBytesMax) this.shrink();
  }

  private join(queue: Queue, keys: readonly string[]): Lookup {
    let lookup = queue.lookups.at(-1);
    if (lookup === undefined || lookup.isSent || lookup.keys.size >= lookupKeysMax) {
      lookup = { keys: new Set(), waiters: [], isSent: false, newer: undefined };
      queue.lookups.push(lookup);
    }
    for (const key of keys) lookup.keys.add(key);
    this.schedule(queue);
    return lookup;
  }

  private wait(queue: Queue, lookup: Lookup, waiter: Waiter): void {
    lookup.waiters.push(waiter);
    queue.waiters += 1;
    queue.byFirstKey.set(waiter.first, lookup);
  }

  private schedule(queue: Queue): void {
    if (queue.isScheduled || queue.inFlight >= queue.inFlightMax) return;
    queue.isScheduled = true;
    this.index.whenGathered(() => {
      queue.isScheduled = false;
      while (queue.inFlight < queue.inFlightMax) {
        const next = queue.lookups[queue.inFlight];
        if (next === undefined) return;
        void this.send(queue, next);
      }
    });
  }

  private async send(queue: Queue, lookup: Lookup): Promise<void> {
    const keys = [...lookup.keys];
    lookup.isSent = true;
    queue.inFlight += 1;
    let values: readonly (string | undefined)[];
    try {
      values = await this.index.lookUp(keys);
    } catch (error) {
      this.end(queue, lookup);
      for (const waiter of lookup.waiters) waiter.reject(error);
      return;
    }
    this.end(queue, lookup);
    // Evict only after all values are stored, so that the waiting decisions find all of theirs.
    this.evictIfFull();
    const { newer } = lookup;
    for (const [at, key] of keys.entries())
      this.keep(key, newer?.has(key) === true ? newer.get(key) : values[at]);
    for (const waiter of lookup.waiters) this.resume(queue, waiter);
    if (queue !== this.queues.upkeep)
      this.filter?.paid(values.filter((value) => value === undefined).length);
  }

  private end(queue: Queue, lookup: Lookup): void {
    queue.lookups.splice(queue.lookups.indexOf(lookup), 1);
    queue.inFlight -= 1;
    queue.waiters -= lookup.waiters.length;
    for (const { first } of lookup.waiters) queue.byFirstKey.delete(first);
    if (queue.lookups.length > queue.inFlight) this.schedule(queue);
  }

  private resume(queue: Queue, waiter: Waiter): void {
    try {
      const keys = waiter.keysOf();
      const ahead = queue.byFirstKey.get(waiter.first);
      if (ahead === undefined && this.areAvailable(keys)) waiter.run();
      // Request all keys this time: those cached now may be evicted before the rest arrive.
      else this.wait(queue, ahead ?? this.join(queue, keys), waiter);
    } catch (error) {
      waiter.reject(error);
    }
  }
}

function tooManyWaiting(): Failure {
  const message = "Too many requests wait for the device's index. Retry later";
  return new Failure('busy', 'too-many-waiting', message);
}
