/** Paxos promises in memory, under logged bounds. The rules and their proof are in DESIGN.md. */
import type { Clock, Logger } from '#common';
import { epochOf, inEpoch, type Version } from '#wire';
import { boundScopePrefix } from '../../index/keys.ts';
import { newer } from '../../register.ts';
import type { Committer } from '../committer.ts';
import type { Fences } from '../fences.ts';
import type { NamedKey } from './registers.ts';

export interface PromiseBoundsParts {
  readonly fences: Fences;
  readonly committer: Committer;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Resolves when the row has a durable record with at least this ballot. */
  readonly logPromise: (at: NamedKey, ballot: Version) => Promise<void>;
}

interface Bound {
  readonly aggregate: string;
  readonly scope: string;
  readonly epoch: number;
  /** By row. */
  readonly promises: Map<string, { readonly at: NamedKey; readonly ballot: Version }>;
  durableUs: number;
  /** The highest value that was sent to the log. */
  raisedUs: number;
  raising: Promise<void> | undefined;
  raisedAtMs: number;
  promisedAtMs: number;
  /** It takes no more promises. */
  hasEnded: boolean;
  lowering: Promise<void> | undefined;
}

/** How far a bound is ahead, and so the longest wait after a crash. */
const aheadMs = 2000;
const aheadUs = aheadMs * 1000;
const renewedForMs = 600_000;
const boundsMax = 64;
const promisesMax = 256;
const seenMax = 1024;
const durable = Promise.resolve();

export class PromiseBounds {
  private readonly parts: PromiseBoundsParts;
  /** These three are by the key of the partition key's aggregate. */
  private readonly bounds = new Map<string, Bound>();
  private readonly floors = new Map<string, Version>();
  private readonly seen = new Set<string>();
  /** The bounds that were found at the start, by scope. */
  private found: ReadonlyMap<string, number> = new Map();
  private sweptAtMs = 0;
  private isClosed = false;

  constructor(parts: PromiseBoundsParts) {
    this.parts = parts;
  }

  /** Reads the floors, and waits until new versions are above them. */
  async open(): Promise<void> {
    const { fences, clock } = this.parts;
    this.found = await fences.loadBounds();
    const nowUs = clock.latestUs();
    let waitUs = 0;
    for (const [scope, timeUs] of this.found) {
      const space = scope.indexOf(' ');
      const epoch = Number(scope.slice(boundScopePrefix.length, space));
      const aggregate = scope.slice(space + 1);
      const floor = inEpoch({ timeUs, coordinator: 0 }, epoch);
      this.floors.set(aggregate, newer(floor, this.floors.get(aggregate)));
      // A floor that is further ahead comes from a wrong clock.
      if (timeUs - nowUs <= aheadUs) waitUs = Math.max(waitUs, timeUs - nowUs);
    }
    if (waitUs > 0) await clock.sleep(Math.ceil(waitUs / 1000));
  }

  /** The highest of the row's logged promise, its promise in memory and its floor. */
  promised({ aggregate, name }: NamedKey, logged: Version | undefined): Version | undefined {
    const floor = this.floors.get(aggregate);
    const stored = floor === undefined ? logged : newer(floor, logged);
    const kept = this.bounds.get(aggregate)?.promises.get(name)?.ballot;
    return kept === undefined ? stored : newer(kept, stored);
  }

  /** Resolves when a durable bound covers the promise. Undefined if the caller must log it. */
  keep(at: NamedKey, ballot: Version): Promise<void> | undefined {
    // A failed accept must not come back behind the promise. Logging the promise truncates it.
    if (this.parts.committer.hasFailedRecords) return undefined;
    const bound = this.bounds.get(at.aggregate) ?? this.begin(at.aggregate, ballot);
    if (bound === undefined || !isOpenFor(bound, ballot)) return undefined;
    const covered = ballot.timeUs < bound.durableUs ? durable : this.raiseFor(bound, ballot);
    if (covered === undefined) return undefined;
    bound.promises.set(at.name, { at, ballot });
    bound.promisedAtMs = this.parts.clock.monotonicMs();
    return covered;
  }

  /** Called as a row is appended, so that the records of bounds share its sync. */
  writing({ aggregate }: NamedKey, version: Version): void {
    if (this.bounds.size === 0) return;
    const nowMs = this.parts.clock.monotonicMs();
    const own = this.bounds.get(aggregate);
    if (
      own !== undefined &&
      isOpenFor(own, version) &&
      nowMs - own.raisedAtMs > aheadMs / 4 &&
      nowMs - own.promisedAtMs < renewedForMs
    )
      this.raise(own);
    if (nowMs - this.sweptAtMs < aheadMs / 4) return;
    this.sweptAtMs = nowMs;
    for (const bound of this.bounds.values())
      if (nowMs - bound.raisedAtMs > aheadMs) void this.end(bound);
  }

  /** Called when a row is durable. */
  written({ aggregate, name }: NamedKey, version: Version): void {
    const promises = this.bounds.get(aggregate)?.promises;
    if (newer(version, promises?.get(name)?.ballot) === version) promises?.delete(name);
  }

  /** Lowers all bounds, so that the next start finds no new floor. */
  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.all([...this.bounds.values()].map((bound) => this.end(bound)));
  }

  private begin(aggregate: string, ballot: Version): Bound | undefined {
    if (this.isClosed || this.bounds.size >= boundsMax || !this.isCurrent(ballot)) return undefined;
    // Many partition keys have one row that changes once, for which a bound only costs more.
    if (!this.seen.has(aggregate)) {
      if (this.seen.size >= seenMax) this.seen.clear();
      this.seen.add(aggregate);
      return undefined;
    }
    const epoch = epochOf(ballot);
    const scope = `${boundScopePrefix}${epoch} ${aggregate}`;
    const bound: Bound = {
      aggregate,
      scope,
      epoch,
      promises: new Map(),
      durableUs: 0,
      raisedUs: this.found.get(scope) ?? 0,
      raising: undefined,
      raisedAtMs: 0,
      promisedAtMs: 0,
      hasEnded: false,
      lowering: undefined,
    };
    this.bounds.set(aggregate, bound);
    return bound;
  }

  /** A bound follows the store's clock only while the coordinator's agrees with it. */
  private isCurrent({ timeUs }: Version): boolean {
    return Math.abs(timeUs - this.parts.clock.earliestUs()) < aheadUs;
  }

  private raiseFor(bound: Bound, ballot: Version): Promise<void> | undefined {
    if (this.isCurrent(ballot)) this.raise(bound);
    return ballot.timeUs < bound.raisedUs ? bound.raising : undefined;
  }

  private raise(bound: Bound): void {
    const { fences, committer, clock } = this.parts;
    const timeUs = clock.earliestUs() + aheadUs;
    // If the clock was set back, the bound runs out and is lowered.
    if (bound.raising !== undefined || timeUs < bound.raisedUs) return;
    bound.raisedUs = timeUs;
    bound.raisedAtMs = clock.monotonicMs();
    bound.raising = fences.append(bound.scope, timeUs, committer);
    // A failure reaches the prepares that wait, or the write that shares the sync.
    void Promise.allSettled([bound.raising]).then(([{ status }]) => {
      if (status === 'fulfilled') bound.durableUs = timeUs;
      bound.raising = undefined;
    });
  }

  private end(bound: Bound): Promise<void> {
    bound.hasEnded = true;
    bound.lowering ??= this.lower(bound).catch((error: unknown) => {
      // The bound stays in force, and the next sweep tries again.
      this.parts.logger.debug({ err: error }, 'could not lower a bound of promises');
      bound.lowering = undefined;
    });
    return bound.lowering;
  }

  private async lower({ aggregate, scope, promises }: Bound): Promise<void> {
    const { fences, committer, logPromise } = this.parts;
    // Without promises there is no await, so the record joins the caller's group.
    if (promises.size > 0)
      await Promise.all([...promises.values()].map(({ at, ballot }) => logPromise(at, ballot)));
    await fences.append(scope, this.found.get(scope) ?? 0, committer);
    this.bounds.delete(aggregate);
  }
}

function isOpenFor(bound: Bound, version: Version): boolean {
  return !bound.hasEnded && bound.epoch === epochOf(version) && bound.promises.size < promisesMax;
}
