import { expect, test } from 'vitest';
import { Failure } from '#common';
import { FakeMembers, fakeMember } from '../testing/fake-members.ts';
import type { ListedEtcdMember, PatroniNodeState, SyncReplicationConfig } from './engine-client.ts';
import { type ManagedDatabasePlan, parsePlan, urlOf } from './plan.ts';
import {
  type EngineCalls,
  PlanReconciler,
  type ReplicaCalls,
  replicaService,
} from './plan-reconciler.ts';
import { planKey } from './plan-store.ts';

const etcdMember = (name: string, isLearner: boolean): ListedEtcdMember => ({
  id: name,
  name,
  url: urlOf(fakeMember(name), 'etcdPeer'),
  isLearner,
  hasStarted: true,
});

/** Patroni and etcd of a cluster that member `a` has just created. */
class FakeEngines implements EngineCalls {
  readonly changes: string[] = [];
  /** The standbys that are connected to the primary. */
  readonly streaming = new Set<string>();
  etcd = [etcdMember('a', false)];
  leader = 'a';
  sync: SyncReplicationConfig = { synchronous_mode_strict: false, synchronous_node_count: 1 };
  refusal: Failure | undefined;

  get primary(): PatroniNodeState {
    const replication = [...this.streaming].map((name) => ({
      application_name: name,
      state: 'streaming',
    }));
    return { state: 'running', role: 'primary', isLeader: true, replication };
  }

  cluster: EngineCalls['cluster'] = async () => ({
    members: this.etcd.map(({ name }) => ({ name, role: 'quorum_standby', state: 'running' })),
  });
  syncConfig: EngineCalls['syncConfig'] = async (_, change) => {
    this.sync = change ?? this.sync;
    return this.sync;
  };
  reinitialize: EngineCalls['reinitialize'] = async ({ name }) => this.record(`copy ${name}`);
  checkEtcdQuorum = async () => {};
  etcdMembers = async () => this.etcd;
  etcdLeader = async () => this.leader;
  addEtcdLearner: EngineCalls['addEtcdLearner'] = async (_, url) => {
    const { hostname } = new URL(url);
    this.record(`add ${hostname}`);
    this.etcd = [...this.etcd, etcdMember(hostname, true)];
  };
  changeEtcdMember: EngineCalls['changeEtcdMember'] = async (_, action, id = '') => {
    this.record(`${action} ${id}`);
    this.etcd = this.etcd.filter((member) => member.id !== id);
    if (action === 'promote') this.etcd.push(etcdMember(id, false));
  };
  moveEtcdMember: EngineCalls['moveEtcdMember'] = async (_, id, url) => {
    expect(this.etcd.map((member) => member.url)).not.toContain(url);
    this.record(`move ${id} to ${new URL(url).hostname}`);
    this.etcd = this.etcd.map((member) => (member.id === id ? { ...member, url } : member));
  };
  transferEtcdLeadership: EngineCalls['transferEtcdLeadership'] = async (_, id = '') => {
    this.record(`lead ${id}`);
    this.leader = id;
  };

  private record(change: string): void {
    if (this.refusal !== undefined) throw this.refusal;
    this.changes.push(change);
  }
}

async function cluster(names: string) {
  const members = new FakeMembers([...names]);
  const { context, shared, clock } = members;
  const engines = new FakeEngines();
  const withoutEtcdData = new Set<string>();
  for (const name of names)
    members.peersOf(name).offer<ReplicaCalls>(replicaService, {
      report: async () => ({ hasEtcdData: !withoutEtcdData.has(name) }),
    });
  await shared.set(planKey, {
    format: 'pileus-database-plan',
    version: 1,
    generation: 'g',
    major: 15,
    authority: { certificate: '', key: '' },
    replicas: ['a'],
    etcd: engines.etcd.map(({ name, url, isLearner }) => ({ name, url, isLearner })),
  } satisfies ManagedDatabasePlan);
  const plan = () => parsePlan(shared.get(planKey));
  const reconciler = new PlanReconciler({ context, shared, peers: members.peersOf('a') });
  /** Takes `count` steps, and returns the changes that they made. */
  const run = async (count: number, everyMs = 1_000) => {
    for (let step = 0; step < count; step++) {
      await reconciler.step(plan(), engines, engines.primary);
      await clock.advance(everyMs);
    }
    return engines.changes.splice(0);
  };
  const status = () => reconciler.status(plan(), engines.primary);
  const move = (name: string, host: string) => {
    const member = fakeMember(name);
    members.list[names.indexOf(name)] = { ...member, host, movedFrom: member };
  };
  return { move, down: members.down, engines, withoutEtcdData, plan, run, status };
}

/** `a`, `b` and `c` hold replicas, and failover is automatic. */
async function armedCluster(names = 'abc') {
  const parts = await cluster(names);
  parts.engines.streaming.add('b').add('c');
  await parts.run(8);
  return parts;
}

test('etcd grows one learner at a time, and its leader moves away from the primary', async () => {
  const { plan, run } = await cluster('abc');
  expect(await run(8)).toEqual(['add b', 'promote b', 'add c', 'promote c', 'lead b']);
  expect(plan().replicas).toEqual(['a', 'b', 'c']);
});

test('failover becomes automatic only when standbys stream and commits wait for one', async () => {
  const { engines, run, status } = await cluster('abc');
  await run(8);
  expect([engines.sync.synchronous_mode_strict, status().automatic]).toEqual([false, false]);
  engines.streaming.add('b').add('c');
  expect(status().pending).toEqual([{ text: 'synchronous commits are not enforced yet' }]);
  await run(1);
  expect(engines.sync).toEqual({ synchronous_mode_strict: true, synchronous_node_count: 1 });
  expect(status()).toMatchObject({ automatic: true, successors: ['b', 'c'], pending: [] });
});

test('the second of two members is a spare: it has no vote, and commits do not need it', async () => {
  const { engines, run, status } = await cluster('ab');
  engines.streaming.add('b');
  expect(await run(8)).toEqual([]);
  expect(engines.sync.synchronous_mode_strict).toBe(false);
  expect(status().replicas.map(({ role }) => role)).toEqual(['primary', 'spare']);
});

test('with five members, commits wait for two standbys', async () => {
  expect((await armedCluster('abcde')).engines.sync.synchronous_node_count).toBe(2);
});

test('a replica that is down is reported at once, and replaced after ten minutes', async () => {
  const { down, engines, plan, run, status } = await armedCluster('abcd');
  down.add('c');
  engines.streaming.delete('c');
  expect(status()).toMatchObject({ automatic: false, pending: [{ cause: 'replica-down' }] });
  expect(await run(10, 60_000)).toEqual([]);
  expect(await run(4)).toEqual(['remove c', 'add d', 'promote d']);
  expect(plan().replicas).toEqual(['a', 'b', 'd']);
});

test('a voter that has lost its Raft log is removed from etcd before it rejoins', async () => {
  const { withoutEtcdData, run } = await armedCluster();
  withoutEtcdData.add('c');
  expect(await run(2, 15_000)).toEqual(['remove c']);
  withoutEtcdData.clear();
  expect(await run(3, 15_000)).toEqual(['add c', 'promote c']);
});

test('a running standby that does not stream for 90 seconds is copied again', async () => {
  const { engines, run } = await armedCluster();
  engines.streaming.delete('c');
  expect(await run(8, 10_000)).toEqual([]);
  expect(await run(2, 10_000)).toEqual(['copy c']);
});

test('a change that etcd refuses is shown in the status and retried', async () => {
  const { engines, run, status } = await cluster('abc');
  const facts = { etcdError: 'unhealthy cluster' };
  engines.refusal = new Failure('unreachable', 'engine-unavailable', 'refused', { facts });
  expect(await run(2)).toEqual([]);
  expect(status().pending.at(-1)).toEqual({
    text: 'the database cluster is waiting for etcd (unhealthy cluster)',
  });
  engines.refusal = undefined;
  expect(await run(1)).toEqual(['add b']);
});

test('a voter that has moved keeps its identity in etcd, and gets the new URL', async () => {
  const { move, run, status } = await armedCluster();
  move('c', 'new');
  expect(status().pending).toEqual([{ text: 'etcd does not have the new address of c yet' }]);
  expect(await run(4)).toEqual(['move c to new']);
  expect(status()).toMatchObject({ automatic: true, pending: [] });
});

test('of two voters that swap their addresses, one is parked first', async () => {
  const { move, run } = await armedCluster();
  move('b', 'c');
  move('c', 'b');
  expect(await run(6)).toEqual(['move c to c.moved.invalid', 'move b to c', 'move c to b']);
});

test('a voter that is down stays one when another takes its address', async () => {
  const { down, move, run, plan } = await armedCluster();
  down.add('c');
  move('b', 'c');
  expect(await run(6)).toEqual(['move c to c.moved.invalid', 'move b to c']);
  expect(plan().etcd.map(({ memberId }) => memberId)).toEqual(['a', 'b', 'c']);
});
