/** Failover with the managed PostgreSQL: the controller is the member that has the primary. */

import {
  assert,
  backoffMs,
  type Clock,
  Failure,
  Gate,
  ifReachable,
  messageOf,
  repeat,
} from '#common';
import { isConnected } from '#membership/members/liveness/verdict';
import { eligibleSuccessors, reachableSuccessors } from '#membership/members/voters';
import { SqlSession } from '../database/sql-session.ts';
import { Candidate, type Election } from '../election/candidate.ts';
import type { FailoverMember } from '../election/failover-member.ts';
import {
  type FailoverMode,
  type ForcedTakeover,
  lostTermsMax,
  type ModeStatus,
} from '../election/failover-mode.ts';
import { waitFor } from '../election/wait-for.ts';
import { publishNewCa } from './ca-replacement.ts';
import { withCopier } from './copier.ts';
import type { PatroniNodeState } from './engine-client.ts';
import { DatabaseEngines } from './engines.ts';
import { createFromReplica, createFromSqlite, databaseLogins } from './new-generation.ts';
import { isVoter, type ManagedDatabasePlan } from './plan.ts';
import { PlanReconciler, type ReplicaCalls, replicaService } from './plan-reconciler.ts';
import type { PlanStore } from './plan-store.ts';
import { keepEngineData, retireRolledBackData } from './rolled-back-data.ts';

const promotionMsMax = 30_000;
const confirmEveryMs = 2_500;
/** A removed member is often replaced at once, which makes the switchover unnecessary. */
const replacementMs = 120_000;
const retryMsMax = 600_000;
/** A primary whose member is down or cut off for this long is switched over. */
const orphanedAfterMs = 12_000;

export class ManagedFailover implements FailoverMode {
  readonly member: FailoverMember;
  readonly plans: PlanStore;
  readonly engines: DatabaseEngines;
  private readonly clock: Clock;
  private readonly candidate: Candidate;
  private readonly admin: SqlSession;
  private readonly enginesLock = new Gate({
    name: 'database engines',
    inFlightMax: 1,
    waitingMax: 4,
  });
  /** The reconciler writes back the plan that it has read, which would undo a new CA. */
  private readonly planLock = new Gate({ name: 'database plan', inFlightMax: 1, waitingMax: 4 });
  private reconciler: PlanReconciler;
  private node: PatroniNodeState | undefined;
  private failure:
    | { readonly reason: string; readonly atMs: number; readonly pauseMs: number }
    | undefined;
  private twoMembersSinceMs: number | undefined;
  private controllerSeenMs: number;

  constructor(member: FailoverMember, plans: PlanStore, opened: AsyncDisposableStack) {
    const { peers, leadership } = member;
    const { clock, log, observers } = member.context;
    const engines = new DatabaseEngines(member);
    this.member = member;
    this.clock = clock;
    this.controllerSeenMs = clock.monotonicMs();
    this.plans = plans;
    this.engines = engines;
    this.reconciler = new PlanReconciler(member);
    this.admin = new SqlSession(engines.files.url(databaseLogins.admin), 15_000);
    this.candidate = new Candidate({
      election: this.election(),
      leadership,
      log,
      clock,
      prepare: () => plans.publish(),
    });
    peers.offer<ReplicaCalls>(replicaService, {
      report: async (plan, name) =>
        engines.isPreparedFor(plan) ? { hasEtcdData: engines.hasEtcdData(name) } : undefined,
    });
    opened.defer(() => this.admin.close());
    opened.defer(() => engines.stop());
    opened.defer(() => this.candidate.close());
    const every = (everyMs: number, name: string, run: (signal: AbortSignal) => Promise<void>) =>
      repeat({ clock, log, observers, name, everyMs, run }, opened);
    every(1_000, 'database-engines', (signal) =>
      this.enginesLock.within(() => this.supervise(signal)),
    );
    every(500, 'controller-election', async () => plans.current() && this.candidate.step());
    every(1_000, 'database-cluster', () => this.planLock.within(() => this.reconcile()));
  }

  get databaseUrl(): string {
    if (!this.plans.isUnpublished) return this.engines.files.url(databaseLogins.service);
    throw new Failure(
      'busy',
      'services-starting',
      'The members have not confirmed the new database yet. Check that a majority is running',
    );
  }

  status(): ModeStatus {
    const plan = this.plans.current();
    if (plan !== undefined && this.node?.role === 'primary')
      return this.reconciler.status(plan, this.node);
    return {
      database: 'managed',
      automatic: false,
      successors: [],
      replicas: [],
      pending: [{ text: 'the members are electing a database primary' }],
    };
  }

  problems(): string[] {
    return [
      this.failure?.reason ?? [],
      this.plans.hasRestoredFile
        ? 'loading a restored database, which will replace the current one'
        : [],
      this.engines.problems(),
      (this.node?.isLeader && this.candidate.problem) || [],
    ].flat();
  }

  handOver(to: string): Promise<void> {
    return this.candidate.handOver(to);
  }

  exportTo(path: string): Promise<void> {
    return withCopier(this.member, async (send) => {
      await send({ migrate: { path } });
      await send({ copy: { source: { url: this.databaseUrl }, target: { path } } });
    });
  }

  replaceCa(rotation: number): Promise<boolean> {
    return this.planLock.within(async () => {
      const plan = this.runningPlan();
      if (plan === undefined || this.plans.isUnpublished || !this.member.leadership.isLeading())
        return false;
      if (plan.rotation === rotation) return !this.engines.hasReplacedCa(plan);
      await publishNewCa(this.member, plan, rotation);
      return false;
    });
  }

  force(lead: ForcedTakeover): Promise<string[]> {
    const { member, plans, engines } = this;
    const work = async () => {
      const plan = plans.current();
      if (plan === undefined || !engines.files.hasDatabase)
        throw new Failure(
          'missing',
          'no-database-replica',
          `Member ${member.peers.self.name} has no replica of the database. Run the command on a member that has one, or restore a backup`,
        );
      this.node = this.runningPlan() && (await ifReachable(engines.client.node(member.peers.self)));
      await this.refuseIfBehind(plan);
      const replayed = this.node?.xlog?.replayed_timestamp;
      keepEngineData(member);
      await createFromReplica(this, plan);
      await lead(await this.takeTerm(member.leadership.highestTerm() + lostTermsMax), () =>
        plans.publish(),
      );
      const newest =
        typeof replayed === 'string' ? `; the last one that it replayed is of ${replayed}` : '';
      return [`API changes that had not reached ${member.peers.self.name}, if any${newest}`];
    };
    return this.candidate.whilePaused(() => this.enginesLock.within(work));
  }

  private async refuseIfBehind(plan: ManagedDatabasePlan): Promise<void> {
    const { peers } = this.member;
    if (this.runningPlan() === undefined) return;
    const positionOf = (node: PatroniNodeState | undefined) =>
      Number(node?.xlog?.location ?? node?.xlog?.replayed_location);
    for (const other of peers.list()) {
      if (
        other.id === peers.self.id ||
        !plan.replicas.includes(other.id) ||
        !peers.isReachable(other.name)
      )
        continue;
      if (positionOf(await ifReachable(this.engines.client.node(other))) > positionOf(this.node))
        throw new Failure(
          'conflict',
          'replica-behind',
          `Member ${other.name} has a newer replica of the database. Run the command there`,
        );
    }
  }

  private runningPlan(): ManagedDatabasePlan | undefined {
    const plan = this.plans.current();
    return plan !== undefined && this.engines.isPreparedFor(plan) ? plan : undefined;
  }

  private election(): Election {
    const { self } = this.member.peers;
    let queriedMs = 0;
    return {
      campaign: async () => {
        if (this.runningPlan() === undefined) return 'lost';
        // Each request to Patroni costs a TLS handshake, so standbys send none.
        if (this.engines.files.isStandby) {
          this.node = undefined;
          return 'lost';
        }
        const nowMs = this.clock.monotonicMs();
        const isSteady = this.node?.isLeader && this.member.leadership.isLeading();
        if (isSteady && nowMs - queriedMs < confirmEveryMs) return 'unknown';
        queriedMs = nowMs;
        this.node = await ifReachable(this.engines.client.node(self));
        if (this.node?.isLeader) return 'won';
        // A primary keeps its role while Patroni renews a leader key that etcd has dropped.
        return this.node === undefined ||
          this.node.role === 'primary' ||
          this.node.state === 'unknown'
          ? 'unknown'
          : 'lost';
      },
      takeTerm: (above) => this.takeTerm(above),
      hasSuccessor: () =>
        // Patroni chooses the successor, and does not know the members' releases.
        eligibleSuccessors(this.member.peers).length ===
          reachableSuccessors(this.member.peers).length &&
        (this.plans.current()?.replicas.length ?? 0) >= 3 &&
        this.node?.replication?.some(({ sync_state }) => sync_state === 'quorum') === true,
      handOver: (to) => this.engines.client.switchover(self, to),
    };
  }

  /** The commit waits for a standby, which a deposed primary does not have. */
  private async takeTerm(above: number): Promise<number> {
    this.reconciler = new PlanReconciler(this.member);
    // Patroni reports a primary before the promotion has ended.
    const promoting = async () =>
      (await this.admin.query('select 1 where pg_is_in_recovery()')).length > 0
        ? 'PostgreSQL is still a standby'
        : undefined;
    await waitFor({ clock: this.clock, limitMs: promotionMsMax }, promoting);
    const [row] = await this.admin.query<{ term: number }>(
      'update controller_term set term = greatest(term, $1) + 1 returning term',
      [above],
    );
    assert(row !== undefined, 'controller_term has one row');
    return row.term;
  }

  private async supervise(signal: AbortSignal): Promise<void> {
    const { plans, engines, failure } = this;
    const { leadership, peers, context } = this.member;
    if (failure !== undefined && this.clock.monotonicMs() - failure.atMs < failure.pauseMs) return;
    plans.dropIfVoid();
    const plan = plans.current();
    const isMember = peers.list().some(({ id }) => id === peers.self.id);
    const mustCreate =
      plan === undefined
        ? leadership.controlPlane().isListening && peers.list().length > 1
        : plans.hasRestoredFile;
    try {
      // etcd reads its CA only at startup, and a restart ends the connections that it admitted.
      if (plan && engines.hasReplacedCa(plan))
        await this.candidate.whilePaused(() => engines.stop());
      if (mustCreate) await createFromSqlite(this, signal);
      else if (plan && isMember && (await retireRolledBackData(this.member, engines, plan)))
        await engines.apply(plan, plans.isUnpublished, signal);
      else await engines.stop();
      this.failure = undefined;
    } catch (error) {
      if (signal.aborted) return;
      context.log.error({ err: error }, 'cannot run the database engines');
      // Each attempt to copy pauses the APIs, so failed copies back off further.
      const maxMs =
        error instanceof Failure && error.code === 'state-copy-failed' ? retryMsMax : 20_000;
      const pauseMs = backoffMs(2, { firstMs: failure?.pauseMs ?? 500, maxMs });
      this.failure = { reason: messageOf(error), atMs: this.clock.monotonicMs(), pauseMs };
      if (plans.current() === undefined) await engines.stop();
    }
  }

  private async reconcile(): Promise<void> {
    const plan = this.runningPlan();
    const { node } = this;
    if (plan === undefined) return;
    if (!this.member.leadership.isLeading()) return this.replaceOrphanedPrimary(plan);
    if (!node?.isLeader) return;
    await this.plans.publish();
    // With two members, only the first votes in etcd, so it must also have the primary.
    const [first, ...others] = this.member.peers.list();
    const isStandby = node.replication?.some((one) => one.application_name === first?.name);
    if (first !== undefined && others.length === 1 && isVoter(plan, first) && isStandby) {
      this.twoMembersSinceMs ??= this.clock.monotonicMs();
      if (this.clock.monotonicMs() - this.twoMembersSinceMs < replacementMs) return;
      this.twoMembersSinceMs = undefined;
      return this.handOver(first.name);
    }
    this.twoMembersSinceMs = undefined;
    await this.reconciler.step(plan, this.engines.client, node);
  }

  /** Patroni keeps a primary whose Pileus process hangs, which would leave no controller. */
  private async replaceOrphanedPrimary(plan: ManagedDatabasePlan): Promise<void> {
    const { peers, context } = this.member;
    const { client } = this.engines;
    const voters = peers.list().filter((member) => isVoter(plan, member));
    const unreachable = voters.filter(({ name }) => !isConnected(peers.verdict(), name));
    const nowMs = this.clock.monotonicMs();
    const isFirst = voters.find((voter) => !unreachable.includes(voter))?.id === peers.self.id;
    if (!isFirst || unreachable.length === 0 || 2 * unreachable.length >= voters.length)
      this.controllerSeenMs = nowMs;
    if (nowMs - this.controllerSeenMs < orphanedAfterMs) return;
    this.controllerSeenMs = nowMs;
    for (const member of unreachable) {
      if ((await ifReachable(client.node(member)))?.isLeader !== true) continue;
      context.log.warn(
        { member: member.name },
        'the database primary has no controller; switching over',
      );
      await client.switchover(member, undefined);
    }
  }
}
