/** Identity's home region: commits the changes that others propose, and sends all changes out. */
import { isFailure, unlessLate } from '#common';
import type { IdentityCore, Tx } from '../core.ts';
import { storedEpoch } from '../facts/stored-facts.ts';
import { isInJournal, journalSince, trimJournal } from './journal.ts';
import type { Position, RegionLink, RegionView } from './region-link.ts';
import { ReplicaFeed } from './replica-feed.ts';
import { addressOf, type RowChange, replicatedTables } from './replicated-tables.ts';
import { RowStore } from './row-store.ts';

/** A change is acknowledged after this long even if a reachable region has not confirmed it. */
const confirmMsMax = 2_000;

export class HomeRegion {
  private readonly core: IdentityCore;
  private readonly link: RegionLink;
  private readonly run: string;
  private readonly feeds = new Map<string, ReplicaFeed>();

  constructor(core: IdentityCore, link: RegionLink) {
    this.core = core;
    this.link = link;
    this.run = core.newId();
  }

  feedTo(region: string): ReplicaFeed {
    const { core, link, run } = this;
    const addRevocations = (rows: readonly RowChange[]) =>
      this.commit((db) => new RowStore(db, core.sealer).apply(rows));
    const feed =
      this.feeds.get(region) ?? new ReplicaFeed({ core, link, run, region, addRevocations });
    this.feeds.set(region, feed);
    return feed;
  }

  commit<T>(work: (transaction: Tx) => Promise<T>): Promise<T> {
    return this.core.commit(async (transaction) => {
      if (this.core.epoch % 100 === 0) await trimJournal(transaction, this.core.epoch);
      return work(transaction);
    });
  }

  /** Commits the changes unless one of their rows changed after `base`, or a constraint fails. */
  async decide(base: Position | undefined, changes: readonly RowChange[]): Promise<boolean> {
    if (base?.run !== this.run) return false;
    const scopeOf = (row: Omit<RowChange, 'row'>) =>
      replicatedTables[row.kind].isValidatedWhole ? row.kind : addressOf(row);
    const written = new Set(changes.map(scopeOf));
    try {
      return await this.commit(async (db) => {
        const epoch = await storedEpoch(db);
        const since = await journalSince(db, base.epoch);
        const conflicts = since.some((row) => row.epoch <= epoch && written.has(scopeOf(row)));
        if (conflicts || !isInJournal(base.epoch, epoch)) return false;
        await new RowStore(db, this.core.sealer).apply(changes);
        return true;
      });
    } catch (error) {
      // The proposer repeats its work on current rows, and gets the API's own error there.
      if (isFailure(error, 'conflict')) return false;
      throw error;
    }
  }

  async distribute({ peers }: RegionView): Promise<void> {
    const pushes = peers
      .filter((peer) => peer.isReachable)
      .map(({ name }) => this.feedTo(name).push());
    await unlessLate(this.core.clock, confirmMsMax, Promise.all(pushes));
  }
}
