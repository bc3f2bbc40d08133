import { expect, onTestFinished, test, vi } from 'vitest';
import { ReplicatorFixture } from '../testing/world.ts';

const ringOf = (ids: readonly number[]) => ({
  partitionCount: 1,
  primaries: () => ids.map((id) => ({ id })),
});

test('a device to which a partition is moving does not count as a source of a refill', async () => {
  const world = new ReplicatorFixture({ power: 0 });
  const replicator = world.replicator();
  onTestFinished(() => replicator.close());
  const wave = { ...ringOf([0, 1, 2, 3]), before: ringOf([0, 1, 2]), after: ringOf([0, 1, 3]) };
  await replicator.follow(wave, world.devices);
  // Devices 0 and 1 may have acknowledged a write alone.
  world.replace(0);
  world.away.add(1);
  await replicator.repairOnce();
  expect((await world.memory(0).status()).refilling).toBe(true);
  world.away.clear();
  await replicator.repairOnce();
  expect((await world.memory(0).status()).refilling).not.toBe(true);
});

test('handoffs count as empty only after a pass in which every device had none', async () => {
  const world = new ReplicatorFixture({ power: 0 });
  const replicator = world.replicator();
  onTestFinished(() => replicator.close());
  const emptied = vi.fn();
  void replicator.handoffsEmptied.then(emptied);
  const isEmptyAfterPass = async () => {
    await replicator.repairOnce();
    return emptied.mock.calls.length > 0;
  };
  const wave = { ...ringOf([0, 1, 2, 3]), before: ringOf([0, 1, 3]), after: ringOf([0, 1, 2]) };
  await replicator.follow(wave, world.devices);
  expect(await isEmptyAfterPass()).toBe(false);

  const place = { region: 1, zone: 1, ip: 'host', port: 1, weight: 1 };
  const ring = { ...ringOf([0, 1, 2]), devices: [0, 1, 2, 3].map((id) => ({ id, ...place })) };
  await replicator.follow(ring, new Map([...world.devices].filter(([id]) => id !== 3)));
  expect(await isEmptyAfterPass()).toBe(false);

  await replicator.follow(ring, world.devices);
  world.replace(1);
  expect(await isEmptyAfterPass()).toBe(false);

  const key = { table: 't', partition: 'p', sort: 's', hash: 0 };
  const [version, empty] = [{ timeUs: world.clock.nowUs(), coordinator: 1 }, Buffer.alloc(0)];
  const row = { key, version, deleted: false, meta: empty, bytes: 0, body: empty };
  await world.memory(3).acceptRow(row);
  world.away.add(3);
  expect(await isEmptyAfterPass()).toBe(false);
  world.away.clear();
  expect(await isEmptyAfterPass()).toBe(false);
  expect(await isEmptyAfterPass()).toBe(true);
});
