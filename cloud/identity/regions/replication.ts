/**
 * One identity in several regions (decision 70). Every region has all rows and answers all reads
 * and logins itself.
 *
 * A change at the home is committed there and sent to the others. A change elsewhere takes these
 * steps:
 *
 *  1. It runs on the local rows and is rolled back. The journal tells which rows it wrote.
 *  2. The home commits those rows, unless one of them has changed meanwhile; then step 1 is
 *     repeated.
 *  3. The home sends them to all regions, and answers.
 */
import { insertRows } from '#cloud/state';
import { Gate, isFailure, messageOf, type RunningWorker, startWorker } from '#common';
import { type CatalogEntry, publishCatalog } from '../bootstrap.ts';
import type { IdentityCore, Tx } from '../core.ts';
import { storedEpoch } from '../facts/stored-facts.ts';
import { identityFailure } from '../failures.ts';
import type { FormerName } from '../tables.ts';
import { awaitingUsers, regionId } from './former-names.ts';
import { HomeRegion } from './home.ts';
import { ensureTriggers } from './journal.ts';
import { planMerge, retiredKey, withRegionName } from './merge-plan.ts';
import type { IdentityPeer, RegionLink, RegionView } from './region-link.ts';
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
  /** A member of release 0.3 sends none. */
  readonly id?: string;
  readonly tables: Buffer;
  readonly leftAtUs: number | undefined;
}

export interface IdentityLag {
  readonly region: string;
  readonly syncedUntilUs: number;
  readonly error?: string;
}

const attemptsMax = 8;
const tickMs = 1_000;
/** An interrupted join blocks changes for at most this long. */
const joinMsMax = 300_000;

const withoutPrivateKey = (change: RowChange): RowChange =>
  change.kind === 'token_key'
    ? { ...change, row: { ...change.row, sealed_private_key: '' } }
    : change;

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
  private readonly worker: RunningWorker;
  private home: HomeRegion | undefined;
  private published: readonly CatalogEntry[] | undefined;
  private joiningUntilMs = 0;
  /** The rows and removals for which `applyRemovals` last found nothing to do. */
  private cleanState = '';

  private constructor(
    core: IdentityCore,
    link: RegionLink,
    catalog: () => readonly CatalogEntry[],
  ) {
    this.core = core;
    this.link = link;
    this.catalog = catalog;
    this.replica = new Replica(core);
    core.replicate = (work) => this.change(work);
    this.worker = startWorker(
      { name: 'identity replication', step: () => this.tick() },
      { clock: core.clock, log: core.log, restRatio: 0, idleMs: tickMs },
    );
  }

  static async open(
    core: IdentityCore,
    link: RegionLink,
    catalog: () => readonly CatalogEntry[],
  ): Promise<IdentityReplication> {
    await core.state.transaction(ensureTriggers);
    return new IdentityReplication(core, link, catalog);
  }

  peer(from: string): IdentityPeer {
    return {
      receive: async (update) => {
        // Also outside the lock: two regions that both claim to be the home must not deadlock.
        await this.requireHome(from);
        return this.writes.within(async () => {
          const { self } = await this.requireHome(from);
          if (!this.core.formerNames.isJoined) await this.enable(self, [awaitingUsers]);
          this.home = undefined;
          return this.replica.receive(update);
        });
      },
      propose: async (base, encoded) => {
        const changes = await decodeChanges(encoded);
        const isCommitted = await this.writes.within(async () => {
          await this.requireHome();
          return this.asHome().decide(base, changes);
        });
        const view = await this.link.view();
        await Promise.all([this.home?.feedTo(from).push(), this.home?.distribute(view)]);
        return isCommitted;
      },
    };
  }

  async lag(): Promise<IdentityLag[]> {
    const { self, home, peers } = await this.link.view();
    return (home === self ? peers : []).map(({ name: region }) => {
      const feed = this.home?.feedTo(region);
      const error = feed?.error;
      return { region, syncedUntilUs: feed?.syncedUntilUs() ?? 0, ...(error && { error }) };
    });
  }

  close(): Promise<void> {
    return this.worker.stop();
  }

  private get isPublished(): boolean {
    return this.published === this.catalog();
  }

  private asHome(): HomeRegion {
    this.replica.position = undefined;
    this.home ??= new HomeRegion(this.core, this.link);
    return this.home;
  }

  private async requireHome(region?: string): Promise<RegionView> {
    for (const fresh of [false, true]) {
      const view = await this.link.view(fresh);
      if (view.home === (region ?? view.self)) return view;
    }
    throw unavailable("identity's home is moving to another region");
  }

  private async change<T>(work: (transaction: Tx) => Promise<T>): Promise<T> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const { view, result, dryRun } = await this.writes.within(async () => {
        if (this.core.clock.monotonicMs() < this.joiningUntilMs)
          throw unavailable('this region is joining others');
        const view = await this.link.view();
        if (view.home === view.self) return { view, result: await this.asHome().commit(work) };
        const dryRun = await this.replica.dryRun(work);
        return { view, result: dryRun.result, dryRun };
      });
      if (dryRun === undefined) await this.home?.distribute(view);
      else if (!(await this.propose(view.home, dryRun))) continue;
      return result;
    }
    throw unavailable('other regions keep changing the same resource');
  }

  private async propose(
    home: string,
    { base, changes, events }: DryRunResult<unknown>,
  ): Promise<boolean> {
    const { core, link, replica } = this;
    try {
      if (
        changes.length > 0 &&
        !(await link.peer(home, true).propose(base, await encodeChanges(changes)))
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

  /** Gives this region its name in the catalog, and stores the former names. */
  private async enable(region: string, names: readonly FormerName[]): Promise<void> {
    const { core } = this;
    const own: FormerName = { kind: 'region', name: regionId, id: region, new_name: region };
    await core.commit(async (db) => {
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

  private async admit({ tables, id = '', ...newcomer }: Admission): Promise<readonly FormerName[]> {
    const { core } = this;
    const rows = await decodeChanges(tables);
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
      return this.asHome().commit(async (db) => {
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
      await this.requireHome();
      const feed = this.asHome().feedTo(region);
      await feed.push();
      if (feed.error !== undefined || !feed.isCurrent)
        throw unavailable(
          `region ${region} is not up to date (${feed.error ?? 'a change is under way'})`,
        );
      await this.link.moveHome(region);
      this.home = undefined;
    });
  }

  private async tick(): Promise<'idle'> {
    const { core } = this;
    if (core.clock.monotonicMs() < this.joiningUntilMs) return 'idle';
    const view = await this.link.view();
    const isHome = view.home === view.self;
    if (isHome) await this.asHome().distribute(view);
    if (!core.formerNames.isJoined) return 'idle';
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
    // A replica acts too, because the home may be unreachable or run release 0.3.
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
