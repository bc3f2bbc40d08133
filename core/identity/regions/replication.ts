/**
 * One identity in several regions (decision 70). Every region has all rows and answers all reads
 * and logins itself.
 *
 * A change at the home is committed there and sent to the other regions. A change elsewhere takes
 * these steps:
 *
 *  1. The change runs on the local rows and is rolled back. The journal tells which rows it wrote.
 *  2. The home commits those rows, unless one of them has changed meanwhile; then step 1 is
 *     repeated.
 *  3. The home sends the rows to all regions, and answers.
 *
 * `replica-feed.ts` describes how rows are compared, and `reconcile.ts` what happens when the home
 * lacks changes that another region has.
 */

import { Gate, isFailure, messageOf, type RunningJob, startJob } from '#common';
import { insertRows } from '#core/state';
import type { AuthorizationSnapshot } from '../authorization-snapshot.ts';
import { type CatalogEntry, publishCatalog } from '../bootstrap.ts';
import type { IdentityCore, Tx } from '../core.ts';
import { storedEpoch } from '../facts/stored-facts.ts';
import { identityFailure } from '../failures.ts';
import type { FormerName } from '../tables.ts';
import { awaitingUsers, regionId } from './former-names.ts';
import { type DiscardReport, forgetHistory, readReports } from './history.ts';
import { HomeRegion, homeMoved } from './home.ts';
import { ensureTriggers } from './journal.ts';
import { planMerge, retiredKey, withRegionName } from './merge-plan.ts';
import type { IdentityPeer, RegionLink, RegionView, Verified } from './region-link.ts';
import { applyRemovals, isDone, planRemovals } from './removed-regions.ts';
import { type DryRunResult, Replica } from './replica.ts';
import {
  changeOf,
  decodeChanges,
  difference,
  encodeChanges,
  type RowChange,
} from './replicated-tables.ts';
import { RowStore } from './row-store.ts';

interface Admission {
  readonly region: string;
  readonly id: string;
  readonly tables: Buffer;
  readonly leftAtUs: number | undefined;
}

export interface IdentityLag {
  readonly region: string;
  readonly syncedUntilUs: number;
  readonly error?: string;
  readonly unknown?: string;
  readonly verifiedAtUs?: number;
}

export interface ReplicationParts {
  readonly core: IdentityCore;
  readonly link: RegionLink;
  readonly isRestored: boolean;
  catalog(): readonly CatalogEntry[];
}

const attemptsMax = 8;
const tickMs = 1_000;
/** An interrupted join blocks changes for at most this long. */
const joinMsMax = 300_000;

const withoutPrivateKey = (change: RowChange): RowChange =>
  change.kind === 'token_key'
    ? { ...change, row: { ...change.row, sealed_private_key: '' } }
    : change;

function homeOf({ home, epoch, peers }: RegionView): string {
  const peer = peers.find(({ name }) => name === home);
  return `${epoch} ${peer?.id} ${peer?.epoch}`;
}

const unavailable = (why: string) => identityFailure('home-unavailable', { why });

export class IdentityReplication {
  /** For `pileus region`. */
  readonly control = {
    /** Refuses changes until `endJoin`, and returns all rows. */
    beginJoin: (): Promise<Buffer> =>
      this.writes.within(async () => {
        this.joiningUntilMs = this.core.clock.monotonicMs() + joinMsMax;
        const rows = await new RowStore(this.core.db, this.core.sealer).readAll();
        return encodeChanges(rows.map(withoutPrivateKey));
      }),
    completeJoin: (region: string, names: readonly FormerName[]): Promise<void> =>
      this.writes.within(() => this.enable(region, [...names, awaitingUsers])),
    endJoin: async (): Promise<void> => {
      await this.link.view(true);
      this.joiningUntilMs = 0;
    },
    isFollowing: async (): Promise<boolean> =>
      this.replica.position !== undefined &&
      this.isPublished &&
      this.core.keyring.regionKey((await this.link.view()).selfId) !== undefined,
    hasUsers: async (): Promise<boolean> => this.core.formerNames.hasUsers,
    /** Resolves when this region refuses the tokens of all removed regions. */
    applyRemovals: async (): Promise<void> => this.applyRemovals(await this.link.view(true)),
    discarded: (): Promise<DiscardReport[]> => readReports(this.core),
    admit: (admission: Admission): Promise<readonly FormerName[]> => this.admit(admission),
    handOver: (region: string): Promise<void> => this.handOver(region),
  };

  private readonly core: IdentityCore;
  private readonly link: RegionLink;
  private readonly catalog: () => readonly CatalogEntry[];
  private readonly writes = new Gate({
    name: 'identity changes',
    inFlightMax: 1,
    waitingMax: 1_000,
  });
  private readonly replica: Replica;
  private readonly job: RunningJob;
  private home: HomeRegion | undefined;
  private published: readonly CatalogEntry[] | undefined;
  private joiningUntilMs = 0;
  /** True until this region has acted on the restore as the home, or has followed another home. */
  private isRestored: boolean;
  /** The home and epochs under which the replica last had an update. */
  private followed = '';
  private inSyncAtUs = 0;
  /** The rows and removals for which `applyRemovals` last found nothing to do. */
  private cleanState = '';

  private constructor({ core, link, catalog, isRestored }: ReplicationParts) {
    this.core = core;
    this.link = link;
    this.catalog = catalog;
    this.isRestored = isRestored;
    this.replica = new Replica(core);
    core.replicate = (work) => this.change(work);
    core.isHome = () => link.view().then(({ home, self }) => home === self);
    this.job = startJob(
      { name: 'identity replication', step: () => this.tick() },
      { clock: core.clock, log: core.log, observers: core.observers, restRatio: 0, idleMs: tickMs },
    );
  }

  static async open(parts: ReplicationParts): Promise<IdentityReplication> {
    await parts.core.state.transaction(ensureTriggers);
    return new IdentityReplication(parts);
  }

  peer(from: string): IdentityPeer {
    return {
      receive: (update) =>
        this.asReplica(from, async (view) => {
          const receipt = await this.replica.receive(update);
          if (receipt.isApplied) [this.followed, this.isRestored] = [homeOf(view), false];
          if (receipt.differences) this.published = undefined;
          return receipt;
        }),
      summarize: () => this.asReplica(from, () => this.replica.summarize()),
      history: () => this.asReplica(from, () => this.replica.history()),
      propose: async (base, encoded, caller) => {
        const changes = decodeChanges(encoded);
        const isCommitted = await this.writes.within(async () =>
          (await this.asHome(await this.requireHome())).decide(base, changes, caller),
        );
        await Promise.all([this.home?.feedTo(from).push(), this.home?.distribute()]);
        return isCommitted;
      },
      verify: (regions) => this.verify(regions),
    };
  }

  async lag(): Promise<IdentityLag[]> {
    const view = await this.link.view();
    if (view.home !== view.self) {
      const isInSync = this.replica.isInSync && this.followed === homeOf(view);
      if (isInSync) this.inSyncAtUs = this.core.clock.nowUs();
      return [{ region: view.home, syncedUntilUs: this.inSyncAtUs }];
    }
    this.home?.follow(view);
    return view.peers.map(({ name: region }) => {
      const feed = this.home?.feedTo(region);
      const { error, verifiedAtUs, isUnverified } = feed ?? {};
      return {
        region,
        syncedUntilUs: feed?.syncedUntilUs() ?? 0,
        ...(error && { error }),
        ...(error && isUnverified && { unknown: `the comparison failed: ${error}` }),
        ...(verifiedAtUs && { verifiedAtUs }),
      };
    });
  }

  /**
   * Makes this region's rows equal to the rows of another region. The home runs the comparison for
   * both regions.
   */
  async compare(region: string): Promise<Verified> {
    const { self, home } = await this.link.view(true);
    const regions = [self, region].filter((name) => name !== home);
    try {
      return await (home === self ? this : this.link.peer(home, true)).verify(regions);
    } catch (error) {
      if (!isFailure(error, 'unreachable') && !isFailure(error, 'busy')) throw error;
      const why = `Identity's home, region ${home}, cannot compare the users: ${error.message}`;
      return { differences: 0, error: why };
    }
  }

  async verify(regions: readonly string[]): Promise<Verified> {
    const home = await this.writes.within(async () => this.asHome(await this.requireHome()));
    const feeds = regions.map((region) => home.feedTo(region));
    const repaired = () => feeds.reduce((sum, feed) => sum + feed.differences, 0);
    const before = repaired();
    for (const feed of feeds) await feed.verify();
    // One comparison may have brought the home changes that the other region lacks.
    for (const feed of feeds) if (feed.error === undefined) await feed.push();
    const error = feeds.find((feed) => feed.error !== undefined)?.error;
    return { differences: repaired() - before, ...(error && { error }) };
  }

  async close(): Promise<void> {
    await this.job.stop();
    this.stepDown();
  }

  private get isPublished(): boolean {
    return this.published === this.catalog();
  }

  /** Call within `writes`. */
  private async asHome(view: RegionView): Promise<HomeRegion> {
    const { core, link } = this;
    this.replica.position = undefined;
    // The database is from before the first join.
    if (!core.formerNames.isJoined && view.peers.length > 0) await this.enable(view.self, []);
    await this.replica.noteUsers();
    this.home ??= await HomeRegion.open({ core, link, view }, this.isRestored);
    this.isRestored = false;
    this.home.follow(view);
    return this.home;
  }

  private async asReplica<T>(home: string, work: (view: RegionView) => Promise<T>): Promise<T> {
    // Also outside the lock: two regions that both claim to be the home must not deadlock.
    await this.requireHome(home);
    return this.writes.within(async () => {
      const view = await this.requireHome(home);
      if (!this.core.formerNames.isJoined) await this.enable(view.self, [awaitingUsers]);
      this.stepDown();
      return work(view);
    });
  }

  private stepDown(): void {
    this.home?.close();
    this.home = undefined;
  }

  private async requireHome(region?: string): Promise<RegionView> {
    for (const fresh of [false, true]) {
      const view = await this.link.view(fresh);
      if (view.home === (region ?? view.self)) return view;
    }
    throw homeMoved();
  }

  private async change<T>(work: (transaction: Tx) => Promise<T>): Promise<T> {
    const caller = this.core.caller.getStore();
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const { view, result, dryRun } = await this.writes.within(async () => {
        if (this.core.clock.monotonicMs() < this.joiningUntilMs)
          throw unavailable('this region is joining others');
        const view = await this.link.view();
        if (view.home === view.self)
          return { view, result: await (await this.asHome(view)).commit(work, caller) };
        const dryRun = await this.replica.dryRun(work);
        return { view, result: dryRun.result, dryRun };
      });
      if (dryRun === undefined) await this.home?.distribute();
      else if (!(await this.propose(view.home, dryRun, caller))) continue;
      return result;
    }
    throw unavailable('other regions keep changing the same resource');
  }

  private async propose(
    home: string,
    { base, changes, events }: DryRunResult<unknown>,
    caller: AuthorizationSnapshot | undefined,
  ): Promise<boolean> {
    const { core, link, replica } = this;
    try {
      if (
        changes.length > 0 &&
        !(await link.peer(home, true).propose(base, encodeChanges(changes), caller))
      )
        return false;
    } catch (error) {
      if (!isFailure(error, 'unreachable') && !isFailure(error, 'busy')) throw error;
      core.log.warn({ home, reason: messageOf(error) }, "identity's home did not confirm a change");
      if (!(await this.writes.within(() => replica.applyOffline(changes))))
        throw unavailable(`identity's home, region ${home}, is unavailable`);
    }
    for (const event of events)
      await core.transaction((transaction) => core.notify(transaction, event));
    return true;
  }

  /** Gives this region its name in the catalog, stores the former names, and begins a history. */
  private async enable(region: string, names: readonly FormerName[]): Promise<void> {
    const { core } = this;
    const own: FormerName = { kind: 'region', name: regionId, id: region, new_name: region };
    this.stepDown();
    await core.commit(async (db) => {
      await forgetHistory(db);
      const store = new RowStore(db, core.sealer);
      const rows = await store.readAll();
      await store.apply(difference(rows, withRegionName(rows, region)));
      const epoch = (await storedEpoch(db)) + 1;
      for (const name of [own, ...names]) {
        await db
          .insertInto('identity_former_name')
          .values(name)
          .onConflict((conflict) => conflict.columns(['kind', 'name']).doUpdateSet(name))
          .execute();
        await insertRows(db, 'identity_change', { kind: 'former_name', row_key: name.name, epoch });
      }
    });
    await core.formerNames.reload(core.db);
    this.published = undefined;
    this.replica.position = undefined;
  }

  private async admit({ tables, id, ...newcomer }: Admission): Promise<readonly FormerName[]> {
    const { core } = this;
    const rows = decodeChanges(tables);
    const plan = async (store: RowStore) =>
      planMerge(await store.readAll(), { ...newcomer, id, rows }, core.clock.nowUs());
    return this.writes.within(async () => {
      await this.requireHome();
      const view = await this.link.view(true);
      const isFirst = core.formerNames.region !== view.self;
      if (isFirst) {
        // A join that is refused leaves the catalog as it was.
        await plan(new RowStore(core.db, core.sealer));
        await this.enable(view.self, []);
      }
      return (await this.asHome(view)).commit(async (db) => {
        const store = new RowStore(db, core.sealer);
        if (isFirst) await this.keepKeysPrivate(store, view.selfId);
        // A former region of the newcomer's name must be gone before the newcomer's rows arrive.
        await applyRemovals(core, db, view);
        if (!core.keyring.regionKey(view.selfId))
          await core.keyring.rotateRegionKey(db, view.selfId);
        const { changes, formerNames } = await plan(store);
        await store.apply(changes);
        return formerNames;
      });
    });
  }

  /** The tokens from before the first join then survive the removal of any other region. */
  private async keepKeysPrivate(store: RowStore, selfId: string): Promise<void> {
    const nowUs = this.core.clock.nowUs();
    const keys = (await store.readAll()).flatMap(({ kind, row }) =>
      kind === 'token_key' && row !== null ? changeOf(kind, retiredKey(row, selfId, nowUs)) : [],
    );
    await store.apply(keys);
  }

  /** No change is committed between the last update and the move. */
  private handOver(region: string): Promise<void> {
    return this.writes.within(async () => {
      const feed = (await this.asHome(await this.requireHome())).feedTo(region);
      await feed.push();
      if (feed.error !== undefined || !feed.isCurrent)
        throw unavailable(
          `region ${region} is not up to date (${feed.error ?? 'a change is under way'})`,
        );
      this.stepDown();
      await this.link.moveHome(region);
    });
  }

  private async tick(): Promise<'idle'> {
    const { core } = this;
    if (core.clock.monotonicMs() < this.joiningUntilMs) return 'idle';
    const view = await this.link.view();
    const isHome = view.home === view.self;
    if (!core.formerNames.isJoined && !(isHome && view.peers.length > 0)) return 'idle';
    if (isHome && this.home === undefined)
      await this.writes.within(async () => this.asHome(await this.requireHome()));
    this.home?.follow(view);
    if (isHome) await this.home?.distribute();
    await this.applyRemovals(view);
    if (!isHome && this.replica.position === undefined) return 'idle';
    if (isHome && core.keyring.isOld()) await core.rotateTokenKey();
    if (!isHome && !view.peers.some((peer) => peer.name === view.home && peer.isReachable))
      return 'idle';
    if (core.keyring.regionKey(view.selfId)?.isOld !== false)
      await core.change((db) => core.keyring.rotateRegionKey(db, view.selfId));
    if (this.isPublished) return 'idle';
    const entries = this.catalog();
    await publishCatalog(core, entries);
    this.published = entries;
    core.isCatalogPending = false;
    return 'idle';
  }

  private async applyRemovals(view: RegionView): Promise<void> {
    const { core } = this;
    const state = `${core.epoch} ${view.home} ${view.removedRegions.map(({ id }) => id)}`;
    if (state === this.cleanState || !core.formerNames.hasUsers) return;
    const plan = await planRemovals(core.db, view);
    // A replica acts too, because the home may be unreachable.
    if (view.home === view.self ? isDone(plan) : plan.exposed.length === 0) {
      this.cleanState = state;
      return;
    }
    try {
      await core.change((db) => applyRemovals(core, db, view));
    } catch (error) {
      const canSign = core.keyring.regionKey(view.selfId) !== undefined;
      if (!isFailure(error) || error.code !== 'home-unavailable' || !canSign) throw error;
      const deletions = plan.exposed.map((key) => ({ ...changeOf('token_key', key), row: null }));
      await this.writes.within(() => this.replica.applyOffline(deletions));
    }
  }
}
