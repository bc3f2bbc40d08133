import { expect, onTestFinished, test, vi } from 'vitest';
import { Failure, noObservers, seededRandom, silentLogger, VirtualClock } from '#common';
import { withCode } from '#common/testing/failures';
import { describeError } from '#common/threads/described-error';
import { MemoryStore } from '../../block-gateway/testing/memory-store.ts';
import { JoinedRegions } from './joined-regions.ts';
import { encodeMessage } from './link/messages.ts';
import { invoke } from './link/remote-calls.ts';
import type { Transport } from './link/transport.ts';
import { RegionStore } from './region-store.ts';
import { Witness } from './rollback/witness.ts';

const release = { version: '0.7.0', accepts: (other: string) => /^0\.[678]\./.test(other) };

test.each([
  { outcome: 'leaves its peers', hasRejoined: false, peers: [] },
  { outcome: 'keeps its peers if it has rejoined since', hasRejoined: true, peers: ['paris'] },
])('a region that is refused as removed $outcome', async ({ hasRejoined, peers }) => {
  const clock = new VirtualClock();
  const { tables } = new MemoryStore();
  const parts = { tables, secret: Buffer.alloc(32), clock, random: seededRandom(1) };
  const store = await RegionStore.open(parts);
  const { self } = store;
  const paris = { ...self, id: 'p', name: 'paris', fingerprint: 'P', addresses: ['paris:1'] };
  await store.update(({ directory }) => ({ directory: { ...directory, regions: [self, paris] } }));
  const otherMember = await RegionStore.open(parts);
  if (hasRejoined)
    await otherMember.update(({ directory }) => ({
      selfId: 'new',
      directory: { ...directory, regions: [{ ...self, id: 'new' }, paris] },
    }));

  const facts = { id: self.id, remaining: paris.id };
  const error = describeError(new Failure('denied', 'region-removed', 'Removed', { facts }));
  const send = async () => encodeMessage({ error });
  const transport: Transport = {
    connect: async () => ({ fingerprint: 'P', isOpen: true, send, close: () => {} }),
    listen: async () => ({ close: () => {} }),
  };
  const member = {
    ...parts,
    store,
    transport,
    release,
    member: 'm',
    log: silentLogger,
    observers: noObservers,
  };
  const regions = new JoinedRegions({ ...member, witness: new Witness(member) });
  await clock.advance(500);
  regions.close();
  await otherMember.refresh();
  expect(otherMember.peers.map(({ name }) => name)).toEqual(peers);
});

test('a listener that has seen the lease expire learns of its renewal', async () => {
  const clock = new VirtualClock();
  const { tables } = new MemoryStore();
  const parts = { tables, secret: Buffer.alloc(32), clock, random: seededRandom(1) };
  const store = await RegionStore.open(parts);
  const transport: Transport = {
    connect: () => Promise.reject(new Failure('unreachable', 'refused', 'Refused')),
    listen: async () => ({ close: () => {} }),
  };
  const member = {
    ...parts,
    store,
    transport,
    release,
    member: 'm',
    log: silentLogger,
    observers: noObservers,
  };
  const regions = new JoinedRegions({ ...member, witness: new Witness(member) });
  const seen: boolean[] = [];
  regions.follow(() => seen.push(regions.isSender()));
  await regions.renewLease();
  await clock.advance(8_000);
  const paris = { ...store.self, id: 'p', name: 'paris', fingerprint: 'P' };
  await store.update(({ directory }) => ({
    directory: { ...directory, regions: [...directory.regions, paris] },
  }));
  expect([seen[0], seen.at(-1)]).toEqual([true, false]);
  await regions.renewLease();
  expect(seen.at(-1)).toBe(true);
  regions.close();
});

test.each([
  ['0.8.0', { testimony: null, release: '0.8.0' }, undefined],
  ['0.6', { testimony: null }, undefined],
  ['0.9.0', { testimony: null, release: '0.9.0' }, /paris runs release 0.9.0.*Upgrade the older/],
  ['0.3', {}, /paris runs release 0.3.*Upgrade the older/],
])('both halves of a heartbeat check a region of release %s', async (_, theirs, refusal) => {
  const clock = new VirtualClock();
  const { tables } = new MemoryStore();
  const parts = { tables, secret: Buffer.alloc(32), clock, random: seededRandom(1) };
  const store = await RegionStore.open(parts);
  const paris = { ...store.self, id: 'p', name: 'paris', fingerprint: 'P', addresses: ['p:1'] };
  await store.update(({ directory }) => ({
    directory: { ...directory, regions: [...directory.regions, paris] },
  }));
  const send = async () => encodeMessage({ result: { syncedUntilUs: 0, ...theirs } });
  const transport: Transport = {
    connect: async () => ({ fingerprint: 'P', isOpen: true, send, close: () => {} }),
    listen: async () => ({ close: () => {} }),
  };
  const member = {
    ...parts,
    store,
    transport,
    release,
    member: 'm',
    log: silentLogger,
    observers: noObservers,
  };
  const witness = new Witness(member);
  vi.spyOn(witness, 'check').mockResolvedValue();
  const regions = new JoinedRegions({ ...member, witness });
  onTestFinished(() => regions.close());
  await clock.advance(500);
  expect(regions.isReachable('paris')).toBe(refusal === undefined);

  const args = ['digest', ...Object.values(theirs)];
  const link = regions.authenticate('P').findService('link');
  const answer = invoke(link, { service: 'link', method: 'heartbeat', args });
  if (refusal === undefined) await expect(answer).resolves.toMatchObject({ release: '0.7.0' });
  else {
    await expect(answer).rejects.toThrow(withCode('other-version', refusal));
    expect(regions.findPeer('paris')?.error).toMatch(refusal);
  }
});
