/** On the controller: adapts the replicas, etcd and the commit quorum to the member list. */
import { isDeepStrictEqual } from 'node:util';
import { Failure, ifReachable, isFailure } from '#common';
import { areLinked } from '#membership/members/liveness/verdict';
import type { Member } from '#membership/members/member';
import type { FailoverMember } from '../election/failover-member.ts';
import {
  type DatabaseReplicaStatus,
  type ModeStatus,
  pendingReplicas,
} from '../election/failover-mode.ts';
import type {
  EngineClient,
  ListedEtcdMember,
  PatroniClusterState,
  PatroniNodeState,
  SyncReplicationConfig,
} from './engine-client.ts';
import { hasOutdatedUrl, planEtcdMove, withMemberIds } from './etcd-addresses.ts';
import {
  findEtcdMember,
  isVoter,
  type ManagedDatabasePlan,
  planEtcdChange,
  planReplicas,
  urlOf,
} from './plan.ts';
import { planKey } from './plan-store.ts';

export const replicaService = 'database-replica';

export interface ReplicaCalls {
  /** Undefined until the member can run the daemons of this generation. */
  report(
    plan: Pick<ManagedDatabasePlan, 'generation'>,
    etcdName: string,
  ): Promise<{ hasEtcdData: boolean } | undefined>;
}

export type EngineCalls = Omit<
  EngineClient,
  'node' | 'switchover' | 'reload' | 'etcdKeys' | 'replaceEtcdKey'
>;
type MemberParts = Pick<FailoverMember, 'context' | 'peers' | 'shared'>;

const replaceAfterMs = 600_000;
/** A running standby that has not streamed for this long needs WAL that is already removed. */
const stuckAfterMs = 90_000;
const settledEveryMs = 15_000;

export class PlanReconciler {
  private readonly member: MemberParts;
  private readonly reachedMs = new Map<string, number>();
  private readonly stuckSinceMs = new Map<string, number>();
  private observed:
    | { cluster: PatroniClusterState; sync: SyncReplicationConfig; atMs: number }
    | undefined;
  private problem: string | undefined;

  constructor(member: MemberParts) {
    this.member = member;
  }

  async step(
    plan: ManagedDatabasePlan,
    client: EngineCalls,
    node: PatroniNodeState,
  ): Promise<void> {
    const { self } = this.member.peers;
    const replicas = this.desiredReplicas(plan);
    const isFresh =
      this.observed !== undefined && this.nowMs() - this.observed.atMs < settledEveryMs;
    if (
      isFresh &&
      isDeepStrictEqual(replicas, plan.replicas) &&
      this.status(plan, node).pending.length === 0
    )
      return;
    try {
      const sync = await this.adaptQuorum({ ...plan, replicas }, client, node).catch(
        (error: unknown) => this.recordProblem(error),
      );
      if (sync !== undefined) {
        this.observed = { sync, cluster: await client.cluster(self), atMs: this.nowMs() };
        this.problem = undefined;
      }
      await this.adaptEtcd(plan, replicas, client);
      await this.repairStandbys(plan, client, node);
    } catch (error) {
      this.recordProblem(error);
    }
  }

  status(plan: ManagedDatabasePlan, node: PatroniNodeState | undefined): ModeStatus {
    const { peers } = this.member;
    const desired = this.desiredReplicas(plan);
    const replicas = this.membersOf(desired).map((member): DatabaseReplicaStatus => {
      const { name } = member;
      if (name === peers.self.name)
        return { name, role: 'primary', state: node?.state ?? 'starting' };
      const role = desired.length < 3 ? 'spare' : 'standby';
      const listed = this.observed?.cluster.members.find((one) => one.name === name);
      const lag = typeof listed?.lag === 'number' && { lagBytes: listed.lag };
      if (!this.isLinked(name)) return { name, role, state: 'unreachable' };
      if (!streamingTo(node).includes(name))
        return {
          name,
          role,
          state: listed?.state === 'creating replica' ? 'copying' : 'not streaming',
        };
      const mayLead = isVoter(plan, member) && listed?.tags?.nofailover !== true;
      const isInQuorum = listed?.role === 'quorum_standby' && (mayLead || role === 'spare');
      return { name, role, state: isInQuorum ? 'streaming' : 'joining the quorum', ...lag };
    });
    const successors = replicas
      .filter(({ role, state }) => role === 'standby' && state === 'streaming')
      .map(({ name }) => name);
    const isStrict = this.observed?.sync.synchronous_mode_strict === true;
    const pending = pendingReplicas(replicas);
    if (pending.length === 0 && desired.length >= 3 && !isStrict)
      pending.push({ text: 'synchronous commits are not enforced yet' });
    for (const member of peers.list())
      if (this.isLinked(member.name) && hasOutdatedUrl(plan, member))
        pending.push({ text: `etcd does not have the new address of ${member.name} yet` });
    if (this.problem !== undefined)
      pending.push({ text: `the database cluster is waiting for ${this.problem}` });
    const automatic = isStrict && 2 * successors.length > desired.length;
    return { database: 'managed', automatic, successors, replicas, pending };
  }

  /** etcd refuses changes for some seconds after each change, so failures are shown and retried. */
  private recordProblem(error: unknown): undefined {
    if (!isFailure(error) || error.kind === 'bug') throw error;
    const { etcdError } = error.facts;
    this.problem = etcdError === undefined ? error.message : `etcd (${etcdError})`;
  }

  private nowMs(): number {
    return this.member.context.clock.monotonicMs();
  }

  /** The daemons connect directly, so a member that only a detour reaches is of no use to them. */
  private isLinked(name: string): boolean {
    const { peers } = this.member;
    return areLinked(peers.verdict(), peers.self.name, name);
  }

  private membersOf(ids: readonly string[]): Member[] {
    return this.member.peers.list().filter(({ id }) => ids.includes(id));
  }

  private desiredReplicas(plan: ManagedDatabasePlan): string[] {
    const { peers } = this.member;
    const nowMs = this.nowMs();
    const choices = peers.list().map(({ id, name, zone }) => {
      const isReplica = plan.replicas.includes(id);
      const reachedMs = this.isLinked(name) ? nowMs : (this.reachedMs.get(id) ?? nowMs);
      this.reachedMs.set(id, reachedMs);
      const isGone = isReplica ? nowMs - reachedMs > replaceAfterMs : !this.isLinked(name);
      return { id, zone, isReplica, isGone, isPrimary: id === peers.self.id };
    });
    return planReplicas(choices).sort();
  }

  /** Strict mode would block commits while the spare is down or before a standby streams. */
  private async adaptQuorum(
    plan: ManagedDatabasePlan,
    client: EngineCalls,
    node: PatroniNodeState,
  ): Promise<SyncReplicationConfig> {
    const { self } = this.member.peers;
    const present = await client.syncConfig(self);
    const voters = plan.etcd.filter(({ isLearner }) => !isLearner).length;
    const mayBeStrict =
      present.synchronous_mode_strict || (voters >= 3 && streamingTo(node).length > 0);
    const desired = {
      synchronous_mode_strict: plan.replicas.length >= 3 && mayBeStrict,
      synchronous_node_count: plan.replicas.length >= 5 ? 2 : 1,
    };
    return isDeepStrictEqual({ ...present, ...desired }, present)
      ? present
      : client.syncConfig(self, desired);
  }

  private async adaptEtcd(
    plan: ManagedDatabasePlan,
    replicas: string[],
    client: EngineCalls,
  ): Promise<void> {
    const { peers, shared, context } = this.member;
    const { at, listed } = await this.listEtcd(plan, client);
    const next = {
      ...plan,
      replicas,
      etcd: listed.map(({ id: _id, hasStarted: _hasStarted, ...planned }) => planned),
    };
    if (!isDeepStrictEqual(next, plan)) await shared.set(planKey, next, 'as-controller');
    const reachable = peers.list().filter(({ name }) => this.isLinked(name));
    const move = planEtcdMove(listed, reachable);
    if (move !== undefined) {
      await client.moveEtcdMember(at, move.entry.id, move.url);
      return context.log.info({ url: move.url }, 'changed the address of a member of etcd');
    }
    const voters = replicas.length < 3 ? [peers.self] : this.membersOf(replicas);
    const desired = await Promise.all(
      voters.map(async (member) => {
        const etcdMember = findEtcdMember(listed, member);
        const calls = peers.of<ReplicaCalls>(member.name, replicaService);
        const report = this.isLinked(member.name)
          ? await ifReachable(calls.report({ generation: plan.generation }, etcdMember?.name ?? ''))
          : undefined;
        const hasLostData = etcdMember?.hasStarted === true && report?.hasEtcdData === false;
        const url = etcdMember?.url ?? urlOf(member, 'etcdPeer');
        return { url, isReady: report !== undefined, hasLostData };
      }),
    );
    const isAlive = (url: string) =>
      reachable.some((member) => findEtcdMember(listed, member)?.url === url);
    const change = planEtcdChange(listed, desired, isAlive);
    if (change === undefined) return this.moveEtcdLeader(listed, voters, client);
    const { action, url } = change;
    if (action === 'add') await client.addEtcdLearner(at, url);
    else await client.changeEtcdMember(at, action, listed.find((one) => one.url === url)?.id);
    context.log.info(change, 'changed the members of etcd');
  }

  private async listEtcd(
    plan: ManagedDatabasePlan,
    client: EngineCalls,
  ): Promise<{ at: Member; listed: ListedEtcdMember[] }> {
    const { peers } = this.member;
    const others = peers
      .list()
      .filter(({ name }) => name !== peers.self.name && this.isLinked(name));
    for (const at of [peers.self, ...others].filter((member) => isVoter(plan, member))) {
      // etcd serves the list from local state, so first check that it is up to date.
      const listed = await ifReachable(
        client.checkEtcdQuorum(at).then(() => client.etcdMembers(at)),
      );
      if (listed !== undefined) return { at, listed: withMemberIds(listed, plan, peers.list()) };
    }
    throw new Failure('unreachable', 'engine-unavailable', 'a quorum of etcd; see log/etcd.log');
  }

  /**
   * A new etcd leader renews all leases, so losing the etcd leader with the primary would delay a
   * failover.
   */
  private async moveEtcdLeader(
    listed: readonly ListedEtcdMember[],
    voters: readonly Member[],
    client: EngineCalls,
  ): Promise<void> {
    const { peers } = this.member;
    const other = voters.find(({ id }) => id !== peers.self.id);
    if (
      other === undefined ||
      listed.length < 3 ||
      !voters.every(({ name }) => this.isLinked(name))
    )
      return;
    const own = findEtcdMember(listed, peers.self)?.id;
    if ((await client.etcdLeader(other)) === own)
      await client.transferEtcdLeadership(peers.self, findEtcdMember(listed, other)?.id);
  }

  private async repairStandbys(
    plan: ManagedDatabasePlan,
    client: EngineCalls,
    node: PatroniNodeState,
  ): Promise<void> {
    const { peers, context } = this.member;
    const nowMs = this.nowMs();
    for (const standby of this.membersOf(plan.replicas)) {
      const { name } = standby;
      const state = this.observed?.cluster.members.find((one) => one.name === name)?.state;
      const isConnected =
        name === peers.self.name || node.replication?.some((one) => one.application_name === name);
      const isStuck =
        !isConnected && this.isLinked(name) && state !== undefined && state !== 'creating replica';
      if (!isStuck || !this.stuckSinceMs.has(name)) this.stuckSinceMs.set(name, nowMs);
      if (nowMs - (this.stuckSinceMs.get(name) ?? nowMs) < stuckAfterMs) continue;
      // Only one standby is copied at a time.
      this.stuckSinceMs.clear();
      context.log.warn(
        { standby: name },
        'copying the database again to a standby that cannot catch up',
      );
      return client.reinitialize(standby);
    }
  }
}

const streamingTo = (node: PatroniNodeState | undefined): (string | undefined)[] =>
  (node?.replication ?? [])
    .filter(({ state }) => state === 'streaming')
    .map((one) => one.application_name);
