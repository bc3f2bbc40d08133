import { expect, test, vi } from 'vitest';
import { Failure, silentLogger } from '#common';
import { TestReplicas } from '../../../quorum/testing/world.ts';
import { RegionStore } from '../region-store.ts';
import { Witness } from './witness.ts';
import { emptyRecord, pairKey, testimonyOf } from './witness-record.ts';

const peer = { id: 'p', name: 'paris' };

async function startMember(world: TestReplicas) {
  const { tables } = world.cluster();
  const parts = { tables, secret: Buffer.alloc(32), clock: world.clock, random: world.random };
  const store = await world.run(RegionStore.open(parts));
  const testimony = testimonyOf(emptyRecord, pairKey(peer.id, store.self.id));
  return { tables, store, testimony, witness: new Witness({ ...parts, store, log: silentLogger }) };
}

test('members that advance the record at the same time all succeed', async () => {
  const world = new TestReplicas();
  const members = [await startMember(world), await startMember(world), await startMember(world)];
  for (const { faults } of world.devices) faults.delayMsMax = 5;
  const advancing = members.map(async ({ witness, testimony }) => {
    for (let count = 0; count < 20; count++) await witness.advance(peer, testimony);
    return witness.record.epoch;
  });
  expect(await world.run(Promise.all(advancing))).toEqual(['', '', '']);
});

test('a rollback that is stored with an unknown outcome counts once, and ends invitations', async () => {
  const world = new TestReplicas();
  const { tables, store, testimony, witness } = await startMember(world);
  const update = tables.update.bind(tables);
  vi.spyOn(tables, 'update').mockImplementationOnce(async (...call) => {
    await update(...call);
    throw new Failure('conflict', 'update-contended', 'staged');
  });
  const changes = vi.spyOn(store, 'update').mock.calls;
  await world.run(witness.advance(peer, { ...testimony, seen: [{ run: 'lost', count: 5 }] }));
  expect(witness.record.rollbacksAtUs).toHaveLength(1);
  expect(changes.map(([change]) => change(store.record))).toEqual([{ invitations: [] }]);
});
