/** A failed write that stays on one replica of an old shard, on the real cluster client. */
import { Buffer } from 'node:buffer';
import { expect, test } from 'vitest';
import { defaultsOf, Failure, noObservers, silentLogger, unlimitedMemory } from '#common';
import { withCode } from '#common/testing/failures';
import type { RowKey } from '#wire';
import { TestReplicas } from '../../quorum/testing/world.ts';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';

const { signal } = new AbortController();

async function open({ soleCoordinator = false } = {}) {
  const world = new TestReplicas();
  const { clock, random } = world;
  const cluster = world.cluster();
  const parts = {
    clock,
    random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    settings: defaultsOf(objectSettings),
  };
  const service = createObjectService({ ...cluster, ...parts, soleCoordinator });
  const { container } = await world.run(service.containers.create({ account: 'a', name: 'box' }));
  const ref = { container, name: 'k' };
  const put = (text: string) => service.objects.put({ ...ref, body: Buffer.from(text) });
  const read = async () => String((await service.objects.get(ref)).inline);

  /** Only the first device gets the write, and is then down. Returns the row's key. */
  const fail = async (write: () => Promise<unknown>): Promise<RowKey> => {
    let key: RowKey | undefined;
    let isFailing = true;
    for (const { service: device } of world.devices.slice(1)) {
      const accept = device.acceptRow.bind(device);
      device.acceptRow = async (row) => {
        if (!isFailing || row.key.table !== 'object') return await accept(row);
        key = { ...row.key, fence: undefined };
        throw new Failure('unreachable', 'connection-lost', 'The call was lost');
      };
    }
    await expect(world.run(write())).rejects.toThrow(withCode('no-quorum'));
    isFailing = false;
    world.device(0).faults.down = true;
    return key ?? expect.unreachable();
  };
  const reshard = async () => {
    await world.run(service.shards.spread(container, 4));
    while ((await world.run(service.shards.work.step(signal))) === 'busy');
    expect(await world.run(service.shards.moving())).toEqual([]);
  };
  return { world, cluster, service, ref, put, read, fail, reshard };
}

test.each([true, false])(
  'its renewal does not replace a later write (sole coordinator: %s)',
  async (soleCoordinator) => {
    const { world, cluster, service, put, read, fail, reshard } = await open({ soleCoordinator });
    const key = await fail(() => put('failed'));
    await reshard();
    await world.run(put('acknowledged'));
    // Repair renews a row that a promise or a floor refuses.
    const held = await world.device(0).memory.readRow(key, { body: true });
    await world.run(cluster.renew(key, held ?? expect.unreachable()));
    await world.clock.advance(11 * 60_000);
    await world.run(service.shards.work.step(signal));
    expect(await world.run(cluster.tables.get(key))).toBeUndefined();
    expect(await world.run(read())).toBe('acknowledged');
  },
);

test.each([
  ['read', 'ok'],
  ['read', 'full'],
  ['listing', 'ok'],
  ['listing', 'full'],
] as const)('a deletion that a %s has shown stays, on %s devices', async (way, state) => {
  const { world, cluster, service, ref, put, read, fail, reshard } = await open();
  await world.run(put('old'));
  await fail(() => service.objects.delete(ref));
  const list = async () => (await service.containers.list(ref.container, { limit: 9 })).entries;
  const carry = cluster.tables.carry.bind(cluster.tables);
  let looks = 0;
  cluster.tables.carry = async (request) => {
    const page = await carry(request);
    if (looks++ > 0) return page;
    world.device(0).faults.down = false;
    world.device(2).faults.down = true;
    for (const { memory } of world.devices) memory.setState(state);
    if (way === 'listing') expect(await list()).toEqual([]);
    else await expect(read()).rejects.toThrow(withCode('object-missing'));
    for (const { memory } of world.devices) memory.setState('ok');
    return page;
  };
  await reshard();
  expect(looks).toBeGreaterThan(0);
  expect(await world.run(list())).toEqual([]);
});
