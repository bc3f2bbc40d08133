/**
 * Reads the devices' change feeds in passes.
 *
 * 1. An acknowledged row is on a majority of its primaries, so a pass is complete when the fully
 *    read devices intersect every majority.
 * 2. A device whose feed is new does not count until a later pass has completed without it. If none
 *    can, the pass reports a gap.
 * 3. One device may list a write before a quorum has it. The row is reported only when a majority
 *    lists it or a quorum read returns it. Otherwise the caller would read the old value, and the
 *    second device might die before its feed is read.
 */
import { isFailure, randomHex, unlessLate } from '#common';
import { type ChangedRow, compareVersions, type FeedPage, type Version } from '#wire';
import type { Core } from '../core.ts';
import type { Placement } from '../placement.ts';
import type { Replica } from '../replica.ts';
import { nameOf } from '../rows/row-key.ts';
import type { RowRef, Tables } from '../tables.ts';
import type { FeedCursors, FeedPass, FeedReader } from './change-feed.ts';

const pageEntries = 2_000;
/** How long a pass waits for the remaining devices once it has enough of them. */
const stragglerMs = 50;
/** After this long the write has failed. If repair completes it, other feeds list it. */
const unconfirmedMsMax = 60_000;
const unconfirmedMax = 100_000;
const reportedMax = 20_000;
const readsInFlightMax = 32;

interface Unconfirmed extends ChangedRow {
  readonly devices: Set<number>;
  readonly sinceMs: number;
  /** The cursors before the pass that found the change. */
  readonly cursors: FeedCursors;
}

export class QuorumFeed implements FeedReader {
  private readonly core: Core;
  private readonly tables: Pick<Tables, 'lookUp'>;
  private readonly positions: Map<number, string>;
  private readonly fresh = new Set<number>();
  private readonly polling = new Set<number>();
  /** Unprocessed pages. One that arrives late is left for the next pass. */
  private readonly pages = new Map<number, FeedPage>();
  private readonly unconfirmed = new Map<string, Unconfirmed>();
  private readonly reported = new Map<string, Version>();
  private readonly replicaSets = new WeakMap<Placement, readonly (readonly number[])[]>();
  private trimmed: FeedCursors = {};

  constructor(core: Core, tables: Pick<Tables, 'lookUp'>, cursors: FeedCursors) {
    this.core = core;
    this.tables = tables;
    this.positions = new Map(Object.entries(cursors).map(([id, cursor]) => [Number(id), cursor]));
  }

  async read(filter: (row: RowRef) => boolean): Promise<FeedPass> {
    const { placement } = this.core;
    const wasFresh = [...this.fresh];
    const answered = await this.pollAll(placement);
    const pages = new Map(this.pages);
    this.pages.clear();
    this.take(pages, filter);
    const continuous = answered.filter((device) => !this.fresh.has(device));
    const hasGap = !this.covers(placement, continuous) && this.covers(placement, answered);
    if (hasGap) this.fresh.clear();
    const ended = answered.filter((id) => !this.fresh.has(id) && pages.get(id)?.more === false);
    const { changes, isCertain } = await this.confirm();
    const isComplete = isCertain && this.covers(placement, ended);
    for (const device of isComplete ? wasFresh : [])
      if (pages.get(device)?.hasGap !== true) this.fresh.delete(device);
    const [oldest] = this.unconfirmed.values();
    const more = [...pages.values()].some((page) => page.more);
    return { changes, isComplete, hasGap, more, cursors: oldest?.cursors ?? this.cursors() };
  }

  trim(cursors: FeedCursors): void {
    this.trimmed = cursors;
  }

  async stop(): Promise<boolean> {
    const stop = (replica: Replica) =>
      replica.call('scan', 0, (device) => device.survey({ what: 'feed-stop' }));
    const outcomes = await Promise.allSettled(this.core.all.map(stop));
    return outcomes.every(({ status }) => status === 'fulfilled');
  }

  private cursors(): FeedCursors {
    const known = new Set(this.core.all.map(({ device }) => device));
    return Object.fromEntries(
      [...this.positions].filter(([device]) => known.has(device) && !this.fresh.has(device)),
    );
  }

  private covers(placement: Placement, devices: readonly number[]): boolean {
    const sets = this.replicaSets.get(placement) ?? [...placement.replicaSets()];
    this.replicaSets.set(placement, sets);
    const read = new Set(devices);
    return sets.every((set) => 2 * set.filter((id) => read.has(id)).length >= set.length);
  }

  /** Returns the devices that were polled in this pass and have responded. */
  private async pollAll(placement: Placement): Promise<readonly number[]> {
    const answered: number[] = [];
    if (this.unconfirmed.size >= unconfirmedMax) return answered;
    const idle = this.core.all.filter(
      ({ device }) => !this.polling.has(device) && !this.pages.has(device),
    );
    const all = Promise.all(
      idle.map(async (replica) => (await this.poll(replica)) && answered.push(replica.device)),
    );
    const isAtEnd = (device: number) => {
      const page = this.pages.get(device);
      return page?.hasGap === false && !page.more && !this.fresh.has(device);
    };
    for (;;) {
      const isDone = (await unlessLate(this.core.clock, stragglerMs, all)) !== undefined;
      if (isDone || this.covers(placement, answered.filter(isAtEnd))) return [...answered];
    }
  }

  private async poll(replica: Replica): Promise<boolean> {
    const { device } = replica;
    const request = {
      after: this.positions.get(device) ?? '',
      trim: this.trimmed[device] ?? '',
      newId: randomHex(this.core.random, 8),
      limit: pageEntries,
    };
    this.polling.add(device);
    try {
      const { feed } = await replica.call('scan', 0, (service) =>
        service.survey({ what: 'feed', ...request }),
      );
      if (feed !== undefined) this.pages.set(device, feed);
      return feed !== undefined;
    } catch (error) {
      // `Replica` has counted the failure, and the pass is incomplete if it needed this device.
      if (isFailure(error)) return false;
      throw error;
    } finally {
      this.polling.delete(device);
    }
  }

  private take(pages: ReadonlyMap<number, FeedPage>, filter: (row: RowRef) => boolean): void {
    const origin = { cursors: this.cursors(), sinceMs: this.core.clock.monotonicMs() };
    for (const [device, page] of pages) {
      if (page.hasGap) this.fresh.add(device);
      this.positions.set(device, page.cursor);
      for (const { key, version } of page.changes) {
        if (!filter(key)) continue;
        const id = `${version.timeUs} ${version.coordinator} ${nameOf(key)}`;
        const entry = this.unconfirmed.get(id) ?? { key, version, devices: new Set(), ...origin };
        entry.devices.add(device);
        this.unconfirmed.set(id, entry);
      }
    }
  }

  /** `isCertain`: none of the rows that remain unconfirmed has been acknowledged. */
  private async confirm(): Promise<{ changes: RowRef[]; isCertain: boolean }> {
    const outcome = { changes: [] as RowRef[], isCertain: true };
    const waiting = this.unconfirmed.entries();
    const work = async () => {
      for (const [id, entry] of waiting) {
        const name = nameOf(entry.key);
        if (isAtLeast(this.reported.get(name), entry.version)) {
          this.unconfirmed.delete(id);
          continue;
        }
        const isVisible = this.isOnMajority(entry) || (await this.isReadable(entry));
        outcome.isCertain &&= isVisible !== undefined;
        const isOld = this.core.clock.monotonicMs() - entry.sinceMs > unconfirmedMsMax;
        if (isVisible === true) this.reported.set(name, entry.version);
        if (isVisible !== true && !isOld) continue;
        outcome.changes.push(entry.key);
        this.unconfirmed.delete(id);
      }
    };
    const length = Math.min(readsInFlightMax, this.unconfirmed.size);
    await Promise.all(Array.from({ length }, work));
    if (this.reported.size > reportedMax) this.reported.clear();
    return outcome;
  }

  private isOnMajority({ key, devices }: Unconfirmed): boolean {
    const primaries = this.core.placement.primariesOf(key.hash);
    return 2 * primaries.filter((device) => devices.has(device)).length > primaries.length;
  }

  /** Undefined without a quorum. */
  private async isReadable({ key, version }: Unconfirmed): Promise<boolean | undefined> {
    try {
      const { row, deletedAs } = await this.tables.lookUp(key);
      return isAtLeast(row?.version ?? deletedAs, version);
    } catch (error) {
      if (isFailure(error)) return undefined;
      throw error;
    }
  }
}

const isAtLeast = (version: Version | undefined, least: Version): boolean =>
  version !== undefined && compareVersions(version, least) >= 0;
