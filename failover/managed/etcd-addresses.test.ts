import { expect, test } from 'vitest';
import { fakeMember } from '../testing/fake-members.ts';
import type { EtcdKey } from './engine-client.ts';
import { findPeerAt, peerNames, withMemberIds } from './etcd-addresses.ts';
import { releaseOwnUrl } from './patroni-addresses.ts';
import { type EtcdMember, urlOf } from './plan.ts';

const moved = (name: string, host: string) => ({
  ...fakeMember(name),
  host,
  movedFrom: fakeMember(name),
});
const urlAt = (host: string) => urlOf(fakeMember(host), 'etcdPeer');
/** As release 0.3 wrote it, without member IDs. */
const plan = { etcd: [...'abc'].map((name) => ({ name, url: urlAt(name), isLearner: false })) };
const [a, b, c] = [moved('a', 'b'), moved('b', 'a'), moved('c', 'new')];

test('an outdated URL leads to its member, not to the one that has taken the address', () => {
  const found = ['a', 'b', 'c', 'new', 'other'].map((host) =>
    findPeerAt(plan, [a, b, c], urlAt(host)),
  );
  expect(found).toEqual([a, b, c, c, undefined]);
});

test('a peer certificate does not name the address that etcd has for another member', () => {
  expect(peerNames(plan, a)).toEqual(['a', 'a.moved.invalid']);
  expect(peerNames(plan, c)).toEqual(['c', 'c.moved.invalid', 'new']);
});

test('a new learner at the former address of a member belongs to the machine that is there', () => {
  const learner = { name: 'm4', url: urlAt('x'), isLearner: true };
  const members = [a, b, c, moved('x', 'elsewhere'), { ...fakeMember('d'), host: 'x' }];
  const listed = withMemberIds<EtcdMember>([...plan.etcd, learner], plan, members);
  expect(listed.map(({ memberId }) => memberId)).toEqual(['a', 'b', 'c', 'd']);
});

test('Patroni starts at the address of another member only when it cannot vote for it', async () => {
  const apiAt = (host: string) => `${urlOf(fakeMember(host), 'patroni')}/patroni`;
  const keys = new Map([
    ['/service/pileus/members/b', JSON.stringify({ api_url: apiAt('b') })],
    ['/service/pileus/failsafe', JSON.stringify({ a: apiAt('a'), b: apiAt('b') })],
  ]);
  const client = {
    etcdKeys: async () => [...keys].map(([key, value]) => ({ key, value, revision: '1' })),
    replaceEtcdKey: async (_: unknown, { key, value }: EtcdKey) => keys.set(key, value).has(key),
  };
  expect(await releaseOwnUrl(client, { self: a, voter: a })).toBe(false);
  keys.delete('/service/pileus/members/b');
  expect(await releaseOwnUrl(client, { self: a, voter: a })).toBe(true);
  expect(JSON.parse(keys.get('/service/pileus/failsafe') ?? '')).toEqual({
    a: apiAt('a'),
    b: 'https://b.moved.invalid:8085/patroni',
  });
});
