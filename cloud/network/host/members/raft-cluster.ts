/**
 * The controller's management of OVN's Raft clusters. It stores nothing; each pass works from what
 * the members report.
 *
 *  1. The newest generation that any member has is in force. If there is none, the controller's
 *     member creates one from its files.
 *  2. A member of another generation discards its databases and joins. So does a voter that stays
 *     outside a working cluster.
 *  3. The leaders kick stale servers.
 *  4. A cluster that elects no leader, although a majority of the voters answers, is rebuilt. The
 *     reconciler then restores its rows from the model.
 *  5. After a rotation of the cluster's CA they are rebuilt with a new CA of their own, since a
 *     removed member has the key of the old one.
 */
import { isDeepStrictEqual } from 'node:util';
import { type Clock, Failure, type Logger, messageOf } from '#common';
import type { RpcClient } from '#wire';
import { readCall } from '../host-shapes.ts';
import type { RaftChange } from './raft-member.ts';
import {
  addressOf,
  compareGenerations,
  databases,
  isSameGeneration,
  planVoters,
  RaftCa,
  type RaftPlan,
  RaftState,
  staleServers,
  type Voter,
} from './raft-plan.ts';

export interface RaftClusterParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly term: number;
  /** The host name of the controller's member. */
  readonly self: string;
  members(): Promise<readonly Voter[]>;
  /** The completed rotations of the cluster's CA. */
  caRotations(): number;
  /** Undefined while that member is not connected. */
  session(name: string): Pick<RpcClient, 'call'> | undefined;
}

type States = ReadonlyMap<string, RaftState>;

const settledPassMs = 20_000;
const brokenMs = 30_000;
const rejoinMs = 60_000;
const callMs = 60_000;

const isConnected = (state: RaftState | undefined): boolean =>
  databases.every(({ name }) => state?.status[name]?.isConnected === true);

export class RaftCluster {
  /** Whether the controller's own servers were part of a working cluster at the last pass. */
  isReady = false;
  readonly problems = new Map<string, string>();
  private readonly parts: RaftClusterParts;
  private readonly outsideSinceMs = new Map<string, number>();
  private leaderlessSinceMs: number | undefined;
  private wakes = 0;
  private nextPassMs = 0;
  /** A copy that does not start is not tried twice. */
  private hasCopied = false;

  constructor(parts: RaftClusterParts) {
    this.parts = parts;
  }

  wake(): void {
    this.wakes++;
    this.nextPassMs = 0;
  }

  async check(): Promise<void> {
    const { clock, self } = this.parts;
    if (clock.monotonicMs() < this.nextPassMs) return;
    const { wakes } = this;
    const members = await this.parts.members();
    const states = await this.readStates(members);
    if (!states.has(self)) return;
    const plans = [...states.values()].flatMap(({ plan }) => plan ?? []);
    const newest = plans.sort(compareGenerations).at(-1);
    const reachable = new Set(states.keys());
    const present = plans
      .filter((plan) => isSameGeneration(newest, plan))
      .flatMap(({ voters }) => voters);
    const voters = planVoters({ members, reachable, controller: self, present });
    if (newest === undefined) {
      if (members.length < 3 || states.size > members.length / 2)
        await this.create(voters, undefined);
      return;
    }
    const plan = { ...newest, voters };
    const current = new Map([...states].filter(([, one]) => isSameGeneration(one.plan, plan)));
    this.isReady = isConnected(current.get(self));
    const hasLeaders = await this.kickStale(plan, current);
    const answering = voters.filter(({ name }) => reachable.has(name));
    if (hasLeaders) this.hasCopied = false;
    const isLeaderless = !hasLeaders && answering.length > voters.length / 2;
    // A server cannot change its Raft address, so a voter that has moved is lost too.
    const left = newest.voters.filter((voter) =>
      members.some((one) => isDeepStrictEqual(one, voter)),
    );
    const isMajorityRemoved = left.length <= newest.voters.length / 2;
    if (this.isBroken(isLeaderless) || (isLeaderless && isMajorityRemoved)) {
      this.parts.log.warn('the OVN databases have no leader; rebuilding their clusters');
      return await this.create(voters, plan);
    }
    if (this.isReady && this.parts.caRotations() > (plan.caRotations ?? 0)) {
      this.parts.log.info("rebuilding the OVN databases' clusters with a new CA");
      return await this.create(voters, plan);
    }
    // A voter that has moved would discard the files that the rebuild copies.
    if (isMajorityRemoved && !hasLeaders) return;
    const settled = await Promise.all(
      [...states].map(([name, state]) =>
        this.attempt(name, () => this.update(name, { state, plan, current, hasLeaders })),
      ),
    );
    if (settled.every(Boolean) && wakes === this.wakes)
      this.nextPassMs = clock.monotonicMs() + settledPassMs;
  }

  private async readStates(members: readonly Voter[]): Promise<States> {
    const states = new Map<string, RaftState>();
    const connected = members.filter(({ name }) => this.parts.session(name) !== undefined);
    await Promise.all(
      connected.map(({ name }) =>
        this.attempt(name, async () => {
          states.set(name, readCall(RaftState, await this.call(name, 'ovn-state', {})));
        }),
      ),
    );
    for (const name of this.outsideSinceMs.keys())
      if (!states.has(name)) this.outsideSinceMs.delete(name);
    return states;
  }

  private isBroken(isLeaderless: boolean): boolean {
    const nowMs = this.parts.clock.monotonicMs();
    this.leaderlessSinceMs = isLeaderless ? (this.leaderlessSinceMs ?? nowMs) : undefined;
    return nowMs - (this.leaderlessSinceMs ?? nowMs) >= brokenMs;
  }

  private async create(voters: Voter[], former: RaftPlan | undefined): Promise<void> {
    const { self, term } = this.parts;
    const caRotations = Math.max(this.parts.caRotations(), former?.caRotations ?? 0);
    const replacesCa = caRotations > (former?.caRotations ?? 0);
    const plan = {
      term,
      serial: (former?.serial ?? 0) + 1,
      voters,
      ...(caRotations > 0 && { caRotations }),
    };
    const create = this.hasCopied ? 'empty' : 'copy';
    this.hasCopied = true;
    this.leaderlessSinceMs = undefined;
    await this.apply(self, { plan, create, ...(replacesCa && { replacesCa }) });
  }

  /** Returns whether both databases have a leader. */
  private async kickStale({ voters }: RaftPlan, states: States): Promise<boolean> {
    for (const { name: database, raft } of databases) {
      const statusOf = (name: string) => states.get(name)?.status[database];
      const leader = states.keys().find((name) => statusOf(name)?.isLeader === true) ?? '';
      const status = statusOf(leader);
      if (status === undefined) continue;
      const ids = new Map(voters.map((one) => [addressOf(one, raft), statusOf(one.name)?.id]));
      for (const server of staleServers(status, ids)) {
        this.parts.log.info({ database, server }, 'removing a stale OVN database server');
        await this.attempt(leader, () => this.call(leader, 'ovn-kick', { database, server }));
      }
    }
    // The leader may be a stopped member whose daemons still run, so a follower's report counts.
    return databases.every(({ name }) =>
      states.values().some(({ status }) => status[name]?.isConnected === true),
    );
  }

  /** Returns whether the member needs nothing more. */
  private async update(
    name: string,
    details: { state: RaftState; plan: RaftPlan; current: States; hasLeaders: boolean },
  ): Promise<boolean> {
    const { state, plan, current, hasLeaders } = details;
    const nowMs = this.parts.clock.monotonicMs();
    const isOutside = plan.voters.some((voter) => voter.name === name) && !isConnected(state);
    const sinceMs = isOutside && hasLeaders ? (this.outsideSinceMs.get(name) ?? nowMs) : nowMs;
    if (isOutside) this.outsideSinceMs.set(name, sinceMs);
    else this.outsideSinceMs.delete(name);
    if (!current.has(name) || nowMs - sinceMs >= rejoinMs) {
      this.outsideSinceMs.delete(name);
      const source = [...current].find(([, one]) => isConnected(one))?.[0];
      if (source === undefined) return false;
      const join = readCall(RaftCa, await this.call(source, 'ovn-authority', {}));
      await this.apply(name, { plan, join });
      return false;
    }
    if (!state.isSupervised || JSON.stringify(state.plan) !== JSON.stringify(plan))
      await this.apply(name, { plan });
    if (isOutside) this.problems.set(name, outside);
    else this.problems.delete(name);
    return !isOutside;
  }

  /** One member's failure is reported, and does not hold up the others. */
  private async attempt<T>(name: string, work: () => Promise<T>): Promise<T | undefined> {
    try {
      return await work();
    } catch (error) {
      this.problems.set(name, `its OVN databases cannot be managed: ${messageOf(error)}`);
      return undefined;
    }
  }

  private async apply(name: string, change: RaftChange): Promise<void> {
    await this.call(name, 'ovn-apply', change);
  }

  private async call(name: string, call: string, args: object): Promise<unknown> {
    const session = this.parts.session(name);
    if (session === undefined)
      throw new Failure('unreachable', 'host-unreachable', `Member ${name} is not connected`);
    const late = new AbortController();
    const timer = this.parts.clock.after(callMs, () => late.abort());
    return await session.call(call, args, { signal: late.signal }).finally(() => timer.cancel());
  }
}

const outside =
  'its OVN databases are not connected to their clusters. If this lasts, open the ports base + 12 to 15 between the members';
