import { expect, test } from 'vitest';
import {
  type DesiredVoter,
  type EtcdMember,
  planEtcdChange,
  planReplicas,
  type ReplicaCandidate,
} from './plan.ts';

const members = (
  count: number,
  changes: Record<number, Partial<ReplicaCandidate>> = {},
): ReplicaCandidate[] =>
  Array.from({ length: count }, (_, at) => ({
    id: `${at}`,
    zone: at,
    isPrimary: at === 0,
    isReplica: false,
    isGone: false,
    ...changes[at],
  }));

test('a cluster has up to three database replicas, or five with five or more members', () => {
  expect([1, 2, 3, 4, 5, 9].map((count) => planReplicas(members(count)).length)).toEqual([
    1, 2, 3, 3, 5, 5,
  ]);
});

test('a database replica moves only if its member is lost or another zone is free', () => {
  const isReplica = true;
  expect(planReplicas(members(4, { 2: { isReplica }, 3: { isReplica } }))).toEqual(['0', '2', '3']);
  expect(planReplicas(members(4, { 1: { isReplica, isGone: true }, 2: { isReplica } }))).toEqual([
    '0',
    '2',
    '3',
  ]);
  expect(planReplicas(members(4, { 1: { isReplica, zone: 0 }, 2: { isReplica } }))).toEqual([
    '0',
    '2',
    '3',
  ]);
});

/** Upper case is a voter, lower case a learner. */
const etcd = (names: string): EtcdMember[] =>
  [...names].map((name) => ({ name, url: name.toLowerCase(), isLearner: name >= 'a' }));

test.each<[string, string, Partial<DesiredVoter>, string | undefined]>([
  ['A', 'abc', {}, 'add b'],
  ['Ab', 'abc', {}, 'promote b'],
  ['Ab', 'abc', { isReady: false }, undefined],
  ['AB', 'abc', {}, 'add c'],
  ['ABC', 'abc', { isReady: false }, undefined],
  ['ABC', 'abc', { hasLostData: true }, 'remove c'],
  ['ABC', 'abd', {}, 'remove c'],
  ['AB', 'a', {}, 'remove b'],
])(
  'with etcd members %s, desired voters %s and voter c %o, the next change is %s',
  (present, urls, c, expected) => {
    const wanted = [...urls].map((url) => ({
      url,
      isReady: true,
      hasLostData: false,
      ...(url === 'c' && c),
    }));
    const change = planEtcdChange(etcd(present), wanted, () => true);
    expect(change && `${change.action} ${change.url}`).toBe(expected);
  },
);

test('a dead etcd voter is removed first, because the removal needs the live voters', () => {
  const wanted = [{ url: 'a', isReady: true, hasLostData: false }];
  expect(planEtcdChange(etcd('ABC'), wanted, (url) => url !== 'c')?.url).toBe('c');
});
