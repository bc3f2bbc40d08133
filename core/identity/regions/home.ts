/** Identity's home region: commits and numbers all changes, and sends them out. */

import { isFailure, unlessLate } from '#common';
import { findRow, withoutInsertObserver } from '#core/state';
import { type AuthorizationSnapshot, isAuthorized, queryOf } from '../authorization-snapshot.ts';
import type { IdentityCore, Tx } from '../core.ts';
import { factsIn, storedEpoch } from '../facts/stored-facts.ts';
import { identityFailure } from '../failures.ts';
import { resolveContext } from '../rules/context.ts';
import {
  type Branch,
  type DiscardReport,
  type Dot,
  readBranches,
  VersionVector,
  writeBranches,
} from './history.ts';
import { isInJournal, journalSince, settleJournal, trimJournal } from './journal.ts';
import { planReconciliation, type RegionHistory } from './reconcile.ts';
import type { PeerView, Position, RegionLink, RegionView } from './region-link.ts';
import { ReplicaFeed } from './replica-feed.ts';
import { addressOf, type RowChange, replicatedTables } from './replicated-tables.ts';
import { RowStore } from './row-store.ts';

/** A change is acknowledged after this long even if a reachable region has not confirmed it. */
const confirmMsMax = 2_000;
/** The log has all discarded changes. */
const reportedMax = 500;

export const homeMoved = () =>
  identityFailure('home-unavailable', { why: "identity's home is moving to another region" });

const hasVersion = ({ kind }: Pick<RowChange, 'kind'>): boolean => kind !== 'revocation';

export class HomeRegion {
  private readonly core: IdentityCore;
  private readonly link: RegionLink;
  private readonly run: string;
  private feeds = new Map<string, ReplicaFeed>();
  private view: RegionView;
  private branchId: string;
  private isClosed = false;

  private constructor(core: IdentityCore, link: RegionLink, view: RegionView) {
    this.core = core;
    this.link = link;
    this.view = view;
    this.run = core.newId();
    this.branchId = this.newBranchId();
  }

  /** `isRestored`: an operator has restored the database, and wants the other regions to follow. */
  static async open(
    { core, link, view }: { core: IdentityCore; link: RegionLink; view: RegionView },
    isRestored: boolean,
  ): Promise<HomeRegion> {
    const home = new HomeRegion(core, link, view);
    await home.numberRows(isRestored);
    return home;
  }

  /** No change commits afterwards. */
  close(): void {
    this.isClosed = true;
  }

  follow(view: RegionView): void {
    const stateOf = ({ epoch, peers }: RegionView) =>
      `${epoch} ${peers.map(({ isReachable }) => isReachable)}`;
    // A snapshot with this process in it resumes with broken connections, and then a new epoch.
    if (stateOf(view) !== stateOf(this.view)) this.branchId = this.newBranchId();
    this.view = view;
    const keys = view.peers.map((peer) => this.feedKeyOf(peer));
    this.feeds = new Map([...this.feeds].filter(([key]) => keys.includes(key)));
  }

  feedTo(region: string): ReplicaFeed {
    const { core, link, run } = this;
    const peer = this.view.peers.find(({ name }) => name === region);
    if (peer === undefined)
      throw identityFailure('home-unavailable', { why: `region ${region} is not joined` });
    const feed =
      this.feeds.get(this.feedKeyOf(peer)) ??
      new ReplicaFeed({
        core,
        link,
        run,
        region,
        addRevocations: (rows) => this.commit((db) => new RowStore(db, core.sealer).apply(rows)),
        reconcile: (history) => this.reconcile({ ...peer, ...history }),
      });
    this.feeds.set(this.feedKeyOf(peer), feed);
    return feed;
  }

  /** The caller's token was validated earlier, perhaps in a region that lacked its revocation. */
  commit<T>(work: (transaction: Tx) => Promise<T>, caller?: AuthorizationSnapshot): Promise<T> {
    const { core } = this;
    return this.transact(async (db) => {
      const resolver = {
        resolve: (query: AuthorizationSnapshot) =>
          resolveContext(factsIn(db), query, core.clock.latestUs()),
      };
      if (caller !== undefined && !(await isAuthorized(core, resolver, caller)))
        throw identityFailure('unauthorized');
      const result = await work(db);
      await this.numberChange(db, caller && { by: queryOf(caller) });
      return result;
    });
  }

  /** Commits the changes unless one of their rows changed after `base`, or a constraint fails. */
  async decide(
    base: Position | undefined,
    changes: readonly RowChange[],
    caller: AuthorizationSnapshot | undefined,
  ): Promise<boolean> {
    if (base?.run !== this.run) return false;
    const scopeOf = (row: Omit<RowChange, 'row'>) =>
      replicatedTables[row.kind].isValidatedWhole ? row.kind : addressOf(row);
    const written = new Set(changes.map(scopeOf));
    try {
      return await this.commit(async (db) => {
        const epoch = await storedEpoch(db);
        const since = await journalSince(db, base.epoch);
        const conflicts = since.some((row) => written.has(scopeOf(row)));
        if (conflicts || base.epoch > epoch || !isInJournal(base.epoch, epoch)) return false;
        const rows = changes.map(({ kind, key, row }) => ({ kind, key, row }));
        await new RowStore(db, this.core.sealer).apply(rows);
        return true;
      }, caller);
    } catch (error) {
      // The proposer repeats its work on current rows, and gets the API's own error there.
      if (isFailure(error, 'conflict')) return false;
      throw error;
    }
  }

  async distribute(): Promise<void> {
    const pushes = this.view.peers
      .filter((peer) => peer.isReachable)
      .map(({ name }) => this.feedTo(name).push());
    await unlessLate(this.core.clock, confirmMsMax, Promise.all(pushes));
  }

  /**
   * What a region has confirmed is void when that region is replaced, or either region is rolled
   * back.
   */
  private feedKeyOf({ id, epoch }: PeerView): string {
    return `${id} ${epoch} ${this.view.epoch}`;
  }

  private newBranchId(): string {
    return this.core.random.bytes(9).toString('base64url');
  }

  private branchOf(id: string, seq: number): Branch {
    return { id, region: this.view.selfId, seq, is_restore: 0, report: null };
  }

  private transact<T>(work: (transaction: Tx) => Promise<T>): Promise<T> {
    return this.core.commit(async (db) => {
      if (this.isClosed) throw homeMoved();
      if (this.core.epoch % 100 === 0) await trimJournal(db, this.core.epoch);
      await settleJournal(db);
      return work(db);
    });
  }

  /** Gives a version to the rows from before the first join, and to the rows of release 0.3. */
  private async numberRows(isRestored: boolean): Promise<void> {
    const { core } = this;
    const unnumbered = async (db: Tx) => {
      const vector = new VersionVector(await readBranches(db));
      const rows = await new RowStore(db, core.sealer).readAll();
      return rows.filter(
        (row) => hasVersion(row) && !(row.version && vector.covers(row.version.created)),
      );
    };
    if (!isRestored && (await core.transaction(unnumbered)).length === 0) return;
    const branch = { ...this.branchOf(this.branchId, 0), is_restore: Number(isRestored) };
    await this.transact(async (db) => {
      const version = { created: { branch: branch.id, seq: 0 } };
      const rows = (await unnumbered(db)).map((row) => ({ ...row, version }));
      await new RowStore(db, core.sealer).writeVersions(rows);
      await writeBranches(db, [branch]);
    });
  }

  /** Gives the next dot to the rows that this transaction has written. */
  private async numberChange(db: Tx, author: Pick<Dot, 'by'> = {}): Promise<void> {
    const addresses = (await journalSince(db, await storedEpoch(db))).filter(hasVersion);
    if (addresses.length === 0) return;
    const branch = this.branchId;
    const seq = ((await findRow(db, 'identity_branch', { id: branch }))?.seq ?? 0) + 1;
    const dot = { branch, seq, ...author };
    const store = new RowStore(db, this.core.sealer);
    const rows = (await store.read(addresses)).map((row) => ({
      ...row,
      version: row.version ? { created: row.version.created, changed: dot } : { created: dot },
    }));
    await store.writeVersions(rows);
    await writeBranches(db, [this.branchOf(branch, seq)]);
  }

  /** Afterwards the home's history includes the other region's history. */
  private async reconcile(theirs: RegionHistory): Promise<void> {
    const { core, view } = this;
    const atUs = core.clock.nowUs();
    const work = async (db: Tx) => {
      const store = new RowStore(db, core.sealer);
      const [rows, branches] = [await store.readAll(), await readBranches(db)];
      const ours = { id: view.selfId, name: view.self, rows, branches };
      const plan = await planReconciliation(ours, theirs, core.clock.latestUs());
      await store.apply(plan.changes);
      for (const userId of plan.revokedUserIds) await core.revokeUser(db, userId);
      const shared = db.selectFrom('identity_token_key').where('retired_at_us', 'is', null);
      if (!(await shared.select('kid').executeTakeFirst())) await core.keyring.rotate(db);
      await this.numberChange(db);
      const isRevoked = ({ kind, row }: RowChange) =>
        kind === 'user_cutoff' && plan.revokedUserIds.includes(String(row?.user_id));
      await store.writeVersions(plan.changes.filter((change) => !isRevoked(change)));
      await writeBranches(db, new VersionVector(branches).unseenOf(theirs.branches));
      const { length: total } = plan.discarded;
      const changes = plan.discarded.slice(0, reportedMax);
      const report: DiscardReport = { atUs, region: theirs.name, total, changes };
      const marker = { ...this.branchOf(this.newBranchId(), 0), report: JSON.stringify(report) };
      if (total > 0) await writeBranches(db, [marker]);
      return plan;
    };
    const { takes, changes, discarded } = await withoutInsertObserver(() => this.transact(work));
    const region = theirs.name;
    core.log.warn(
      { region, takes, rows: changes.length },
      'merged changes of identity that the home lacked',
    );
    for (const change of discarded)
      core.log.warn({ region, discarded: change }, 'discarded a change of identity');
  }
}
