import { expect, test } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { dataFolder } from '#membership/folder/data-folder';
import type { FailoverMember } from './election/failover-member.ts';
import type { FailoverMode, PendingItem } from './election/failover-mode.ts';
import { Failover, type RecoveryRing } from './failover.ts';
import { FakeMembers } from './testing/fake-members.ts';
import { sampleClusterMap } from './testing/sample-map.ts';

const controlPlaneStartMs = 5_000;

/** The first member is the controller, in term 1. */
function cluster(kind: 'automatic' | 'manual', names = ['a', 'b', 'c']) {
  const members = new FakeMembers(names);
  const { clock, context, down } = members;
  const membership = { map: sampleClusterMap(names) };
  const state = { name: 'a', term: 1, servesFromMs: 0, startMs: controlPlaneStartMs };
  const pending: PendingItem[] = [];
  const disks = { away: new Set<number>(), refilling: new Set<number>() };
  const ring: RecoveryRing['ring'] = {
    damage: async () => ({ ...disks, rolledBack: new Set(), codes: [] }),
    trustLastResorts: async (damage) => damage,
    verifier: { forecast: async () => [], noteAcceptedLoss: async () => {} },
    rebalance: () => {},
  };
  const elect = (name: string, term = state.term + 1) =>
    void Object.assign(state, { name, term, servesFromMs: clock.monotonicMs() + state.startMs });

  const sqlite = { takeOver: async (name: string) => elect(name), hasFailedOver: false };

  function open(name: string): Failover {
    const isLeading = () => state.name === name;
    const leadership: FailoverMember['leadership'] = {
      isLeading,
      current: () => state,
      highestTerm: () => state.term,
      controlPlane: () => ({
        isListening: isLeading() && clock.monotonicMs() >= state.servesFromMs,
        failedStarts: 0,
      }),
      lead: async (term, { rewriteMap, prepare } = {}) => {
        membership.map = rewriteMap?.(membership.map) ?? membership.map;
        await prepare?.();
        elect(name, term);
      },
      resign: async () => {},
      whileStopped: (work) => work(),
      manage: () => {},
    };
    const mode: FailoverMode = {
      status: () => ({
        database: kind === 'manual' ? 'sqlite' : 'managed',
        automatic: kind === 'automatic',
        successors: names.filter((other) => other !== name && !down.has(other)),
        replicas: [],
        pending,
      }),
      problems: () => [],
      handOver: async (to) => elect(to),
      force: (lead) => lead(1_000, async () => {}).then(() => ['recent commits']),
      ...(kind === 'manual' && {
        takeOver: () => sqlite.takeOver(name),
        hasFailedOver: () => sqlite.hasFailedOver,
      }),
    };
    const [peers, folder] = [members.peersOf(name), dataFolder('/unused')];
    return new Failover(
      { context, peers, leadership, membership, ring, folder, only: 'storage' },
      { mode: () => mode, pending: () => [] },
    );
  }

  const [a, b, c] = [open('a'), open('b'), open('c')];
  return { members, clock, down, disks, membership, state, pending, elect, sqlite, a, b, c };
}

test('a switchover from any member returns when the new controller serves', async () => {
  const { members, clock, b } = cluster('automatic');
  const status = await members.settle(b.switchover('c'));
  expect(status).toMatchObject({ controller: 'c', term: 2, serving: true });
  expect(clock.monotonicMs()).toBeGreaterThanOrEqual(controlPlaneStartMs);
});

test('a switchover without a target picks a member that is ready', async () => {
  const { members, down, a } = cluster('automatic');
  down.add('b');
  expect(await members.settle(a.switchover())).toMatchObject({ controller: 'c' });
});

test('a switchover to the controller changes nothing', async () => {
  expect(await cluster('automatic').b.switchover('a')).toMatchObject({ controller: 'a', term: 1 });
});

test('a switchover to an unknown or unready member is refused with the reason', async () => {
  const { down, pending, state, a } = cluster('automatic');
  down.add('b');
  pending.push({ text: 'b is down' });
  await expect(a.switchover('z')).rejects.toMatchObject({ code: 'no-such-member' });
  await expect(a.switchover('b')).rejects.toThrow(
    withCode('no-successor', 'Cannot switch over to b: b is down; choose c'),
  );
  expect(state.term).toBe(1);
});

test('a switchover times out when the new control plane does not start', async () => {
  const { members, state, a } = cluster('automatic');
  state.startMs = Number.POSITIVE_INFINITY;
  await expect(members.settle(a.switchover('b'))).rejects.toMatchObject({
    code: 'failover-timeout',
  });
});

test('recover takes over from a stopped SQLite controller without loss', async () => {
  const { members, down, b } = cluster('manual');
  await expect(b.recover(false)).rejects.toMatchObject({ code: 'controller-runs' });
  down.add('a');
  expect(await members.settle(b.recover(false))).toEqual({
    controller: 'b',
    term: 2,
    removedMembers: [],
    removedDevices: [],
    losses: [],
    changed: true,
  });
});

test.each(['before', 'during', 'after'] as const)(
  'recover succeeds when an automatic takeover wins %s its own',
  async (when) => {
    const { members, clock, down, elect, sqlite, state, b } = cluster('manual');
    down.add('a');
    sqlite.hasFailedOver = true;
    sqlite.takeOver = async (name) => {
      elect(when === 'during' ? 'c' : name);
      if (when === 'during') throw new Failure('conflict', 'stale-term', 'Term 2 is stale');
      clock.after(1_000, () => elect('c'));
    };
    if (when === 'before') state.name = 'c';
    const report = await members.settle(b.recover(false));
    expect(report).toMatchObject({ controller: 'b', losses: [], changed: true });
    expect(state.name).toBe('b');
  },
);

test('recover leaves the takeover to an automatic election, even with --accept-loss', async () => {
  const { members, clock, down, elect, state, b } = cluster('automatic');
  down.add('a');
  await expect(b.recover(false)).rejects.toMatchObject({ code: 'failover-is-automatic' });
  clock.after(40_000, () => elect('c'));
  await expect(members.settle(b.recover(true))).rejects.toMatchObject({ code: 'controller-runs' });
  expect(state.name).toBe('c');
});

test('recover --accept-loss promotes the local replica when no controller is elected', async () => {
  const { members, down, b } = cluster('automatic');
  down.add('a');
  expect(await members.settle(b.recover(true))).toEqual({
    controller: 'b',
    term: 1_000,
    removedMembers: [],
    removedDevices: [],
    losses: ['recent commits'],
    changed: true,
  });
});

test('without a quorum, recover removes the lost members only with --accept-loss', async () => {
  const { members, down, membership, c } = cluster('automatic');
  down.add('a').add('b');
  await expect(c.recover(false)).rejects.toMatchObject({ code: 'no-member-quorum' });
  expect(membership.map.ring.primaries(0)).toHaveLength(3);
  expect(await members.settle(c.recover(true))).toMatchObject({
    controller: 'c',
    removedMembers: ['a', 'b'],
    losses: expect.arrayContaining(['recent commits']),
  });
  expect(membership.map.ring.primaries(0)).toHaveLength(1);
});

test('recover --accept-loss does not remove members that reconnect just after a start', async () => {
  const { members, clock, down, state, c } = cluster('automatic');
  down.add('a').add('b');
  clock.after(3_000, () => down.clear());
  await expect(members.settle(c.recover(true))).rejects.toMatchObject({ code: 'controller-runs' });
  expect(state.term).toBe(1);
});

test('with a quorum but lost partitions, the controller recovers and keeps its database', async () => {
  const { members, down, b } = cluster('automatic', ['a', 'b', 'c', 'd', 'e']);
  down.add('d').add('e');
  const report = await members.settle(b.recover(true));
  expect(report).toMatchObject({ controller: 'a', term: 1, removedMembers: ['d', 'e'] });
  expect(report.losses).not.toContain('recent commits');
});

test.each(['away', 'refilling'] as const)(
  'after a dead member and a disk that is %s on another, recover previews and then acts',
  async (kind) => {
    const { members, down, disks, membership, b } = cluster('manual');
    const before = membership.map;
    down.add('c');
    disks[kind].add(3);
    const share = /last replica of 32 of 64 ring partitions \(50 %\)/;
    await expect(b.recover(false)).rejects.toThrow(withCode('not-confirmed', share));
    expect(membership.map).toBe(before);
    expect(await members.settle(b.recover(true))).toMatchObject({
      removedMembers: ['c'],
      losses: expect.arrayContaining([expect.stringMatching(share)]),
    });
    expect(membership.map.ring.replicaCount).toBe(3);
  },
);

test('recover takes over from a dead controller while a disk of another member is empty', async () => {
  const { members, down, disks, c } = cluster('manual');
  down.add('a');
  disks.refilling.add(3);
  await expect(c.recover(false)).rejects.toMatchObject({ code: 'not-confirmed' });
  const report = await members.settle(c.recover(true));
  expect(report).toMatchObject({ controller: 'c', removedMembers: ['a'] });
});

test('a recovery that changes nothing says so, and fails if it leaves a member down', async () => {
  const { members, down, a } = cluster('manual');
  expect(await members.settle(a.recover(true))).toMatchObject({ changed: false });
  down.add('c');
  await expect(members.settle(a.recover(true))).rejects.toMatchObject({
    code: 'nothing-to-recover',
  });
});

test("other members receive the causes of pending work, but the operator's status omits them", async () => {
  const { pending, b } = cluster('automatic');
  pending.push({ text: 'no space', cause: 'migration-failed' });
  expect(await b.pendingItems()).toEqual(pending);
  expect(await b.status()).toEqual({
    database: 'managed',
    controller: 'a',
    serving: true,
    term: 1,
    automatic: true,
    successors: ['b', 'c'],
    replicas: [],
    pending: ['no space'],
  });
});
