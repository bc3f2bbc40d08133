import { expect, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  systemClock,
  unlimitedMemory,
} from '#common';
import { createObjectService, objectSettings, withVersioning } from '#objects';
import { allowHandoffs } from '../../../objects/testing/allow-handoffs.ts';
import { hookedService } from '../../../objects/testing/hooked-service.ts';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import { deletedField, queueAccountForReaping, reaperWork } from './account-reaper.ts';

test('a deleted account keeps its locked versions, and shows them again', async () => {
  const base = {
    clock: systemClock,
    random: seededRandom(1),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const cluster = createMemoryCluster(base.random, base.clock);
  const objects = createObjectService({
    ...cluster,
    ...base,
    settings: defaultsOf(objectSettings),
  });
  const entry = { account: 'a', name: 'c', system: withVersioning({}, 'enabled') };
  const { container } = await objects.containers.create(entry);
  const body = Buffer.alloc(1);
  await objects.objects.put({ container, name: 'held', body, system: { 'legal-hold': 'ON' } });
  await objects.objects.put({ container, name: 'plain', body });
  const system = { [deletedField]: String(systemClock.latestUs()) };
  await queueAccountForReaping({ objects }, await objects.accounts.update('a', () => ({ system })));
  const reaper = reaperWork({ ...base, objects });
  while ((await reaper.step(new AbortController().signal)) === 'busy');
  expect(reaper.lastError).toBeUndefined();
  const { entries } = await objects.containers.listVersions(container, { limit: 10 });
  expect(entries.map(({ name }) => name)).toEqual(['held']);
  expect((await objects.accounts.get('a')).system[deletedField]).toBeUndefined();
  await objects.close();
});

test.each([
  [true, 1],
  [false, 0],
])('an object stays while a handoff may have a later write: %s', async (isBehind, left) => {
  const { service: objects, clock, handOff, blobsLeft } = hookedService();
  const created = await objects.containers.create({ account: 'a', name: 'c' });
  const container = await allowHandoffs(objects.internals.context, created.container);
  await objects.objects.put({ container, name: 'k', body: Buffer.alloc(2) });
  const system = { [deletedField]: String(clock.latestUs()) };
  await queueAccountForReaping({ objects }, await objects.accounts.update('a', () => ({ system })));
  handOff(() => isBehind);
  const reaper = reaperWork({ objects, clock, log: silentLogger, observers: noObservers });
  await Promise.all([reaper.step(new AbortController().signal), clock.advance(60_000)]);
  expect(await blobsLeft()).toBe(left);
});
