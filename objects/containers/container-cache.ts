/**
 * Caches container rows. It also tracks writers, so that this process never acknowledges an object
 * in a container that it is deleting.
 */
import type { Clock } from '#common';
import { sameVersion, type Version } from '#wire';
import type { ContainerFences } from '../epochs/container-fences.ts';
import { objectFailure } from '../failures.ts';
import type { Container } from './container-service.ts';
import { SharedReads } from './shared-reads.ts';

/** The time and the change counters at the start of a read of a container's row. */
export interface CacheReadStart {
  readonly atMs: number;
  readonly change: number;
  readonly fenceTick: number;
}

export interface CachedContainer {
  readonly container: Container;
  readonly readStart: CacheReadStart;
}

export interface FetchedContainer extends CachedContainer {
  readonly deleting: boolean;
}

export interface CacheEntry extends CachedContainer {
  /** Of the container's row. */
  readonly version: Version;
  /** Uses in the second half of the lease. */
  lateUses: number;
}

interface Writers {
  count: number;
  deleting: boolean;
  idle: (() => void) | undefined;
}

/**
 * How long requests may rely on a container's row. A change that cannot fence waits this long. It
 * is part of the protocol, not a setting.
 */
export const containerLeaseMs = 1_500;
const busyUses = 8;
const deletedMax = 10_000;

export class ContainerCache {
  readonly reads = new SharedReads<FetchedContainer | undefined>();
  private readonly clock: Clock;
  private readonly fences: ContainerFences;
  private readonly lifeMs: number;
  private readonly max: number;
  private readonly entries = new Map<string, CacheEntry>();
  private readonly writers = new Map<string, Writers>();
  /** Recently deleted containers, for uploads that began before the deletion. */
  private readonly deletedIds = new Set<string>();
  /**
   * The number of each container's last local change. For an unlisted container the number is at
   * most `changedBefore`.
   */
  private readonly changes = new Map<string, number>();
  private changedBefore = 0;
  private change = 0;

  constructor(
    clock: Clock,
    fences: ContainerFences,
    options: { readonly lifeMs: number; readonly max: number },
  ) {
    this.clock = clock;
    this.fences = fences;
    this.lifeMs = options.lifeMs;
    this.max = options.max;
  }

  find(account: string, name: string): Container | undefined {
    return this.entryOf(account, name)?.container;
  }

  /** The entry, if its read began at most `lifeMs` ago. */
  entryOf(account: string, name: string, lifeMs: number = this.lifeMs): CacheEntry | undefined {
    const entry = this.entries.get(`${account}/${name}`);
    const isOld =
      entry === undefined || this.ageMs(entry.readStart) > Math.min(lifeMs, this.lifeMs);
    return isOld || this.fences.hasRisen(entry.container.id, entry.readStart.fenceTick)
      ? undefined
      : entry;
  }

  /**
   * The container that this version of its row was decoded to, even if the entry has expired. Its
   * rules can have megabytes, so all requests must share one copy, and what is parsed from it.
   */
  findDecoded(account: string, name: string, version: Version): Container | undefined {
    const entry = this.entries.get(`${account}/${name}`);
    return sameVersion(entry?.version, version) ? entry?.container : undefined;
  }

  /** Counts a use. True once for an entry that is busy in the second half of its lease. */
  isDueForRenewal(entry: CacheEntry): boolean {
    const isLate = this.ageMs(entry.readStart) > Math.min(containerLeaseMs, this.lifeMs) / 2;
    return isLate && ++entry.lateUses === busyUses;
  }

  /** Called before a container's row is read. */
  beginRead(): CacheReadStart {
    return {
      atMs: this.clock.monotonicMs(),
      change: this.change,
      fenceTick: this.fences.tick,
    };
  }

  ageMs({ atMs }: CacheReadStart): number {
    return this.clock.monotonicMs() - atMs;
  }

  /** Whether the container may have changed since its row was read. */
  hasChanged({ account, name, id }: Container, { change, fenceTick }: CacheReadStart): boolean {
    if (this.fences.hasRisen(id, fenceTick)) return true;
    if (change === this.change) return false;
    return (this.changes.get(`${account}/${name}`) ?? this.changedBefore) > change;
  }

  remember(container: Container, readStart: CacheReadStart, version: Version): void {
    if (this.lifeMs === 0 || this.hasChanged(container, readStart)) return;
    const key = `${container.account}/${container.name}`;
    this.entries.delete(key);
    if (this.entries.size >= this.max) {
      const [oldest] = this.entries.keys();
      if (oldest !== undefined) this.entries.delete(oldest);
    }
    this.entries.set(key, { container, readStart, version, lateUses: 0 });
  }

  /** Marks the container as deleted, so that requests in flight cannot write to it. */
  markDeleted(container: Container): void {
    if (this.deletedIds.size >= deletedMax) {
      const [oldest] = this.deletedIds;
      if (oldest !== undefined) this.deletedIds.delete(oldest);
    }
    this.deletedIds.add(container.id);
  }

  /** Whether the cache may have returned the container after its deletion. */
  mayHaveBeenStale({ id }: Container): boolean {
    return this.lifeMs > 0 && !this.deletedIds.has(id);
  }

  forget(account?: string, name?: string): void {
    this.change += 1;
    if (account === undefined || name === undefined) {
      this.entries.clear();
      this.changes.clear();
      this.changedBefore = this.change;
      return;
    }
    const key = `${account}/${name}`;
    this.entries.delete(key);
    this.changes.delete(key);
    this.changes.set(key, this.change);
    const [oldest] = this.changes;
    if (this.changes.size <= this.max || oldest === undefined) return;
    this.changes.delete(oldest[0]);
    this.changedBefore = oldest[1];
  }

  /** Runs a write of an object's row. It is refused once the container's deletion has begun. */
  async writing<T>(container: Container, write: () => Promise<T>): Promise<T> {
    const writers = this.writersOf(container.id);
    if (writers.deleting || this.deletedIds.has(container.id)) {
      if (writers.count === 0 && !writers.deleting) this.writers.delete(container.id);
      const facts = { container: container.name };
      throw objectFailure('container-missing', 'The container was deleted. Create it again', {
        facts,
      });
    }
    writers.count += 1;
    try {
      return await write();
    } finally {
      writers.count -= 1;
      if (writers.count === 0) {
        writers.idle?.();
        if (!writers.deleting) this.writers.delete(container.id);
      }
    }
  }

  /** Runs a container's deletion after the writes in flight, and blocks new writes. */
  async deleting<T>(container: Container, work: () => Promise<T>): Promise<T> {
    const writers = this.writersOf(container.id);
    if (writers.deleting) {
      const facts = { container: container.name };
      throw objectFailure('container-deleting', 'The container is being deleted. Retry later', {
        facts,
      });
    }
    writers.deleting = true;
    try {
      if (writers.count > 0)
        await new Promise<void>((resolve) => {
          writers.idle = resolve;
        });
      return await work();
    } finally {
      writers.deleting = false;
      writers.idle = undefined;
      if (writers.count === 0) this.writers.delete(container.id);
    }
  }

  private writersOf(id: string): Writers {
    return this.writers.getOrInsertComputed(id, () => ({
      count: 0,
      deleting: false,
      idle: undefined,
    }));
  }
}
