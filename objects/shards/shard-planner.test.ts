/** Containers are split as they grow and merged as they shrink. */

import { expect, test, vi } from 'vitest';
import {
  defaultsOf,
  Failure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';

function open() {
  const clock = new VirtualClock();
  const cluster = createMemoryCluster(seededRandom(1));
  const start = () =>
    createObjectService({
      ...cluster,
      clock,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      // Every write triggers a count of its container.
      random: { ...seededRandom(1), below: () => 0 },
      settings: { ...defaultsOf(objectSettings), shardRowsMax: 10 },
    });
  const service = start();
  const signal = new AbortController().signal;
  const pass = async (seconds: number) => {
    for (let at = 0; at < seconds; at++) {
      await service.shards.work.step(signal);
      await clock.advance(1_000);
    }
  };
  return { service, cluster, pass, start, clock, signal };
}

const place = { account: 'AUTH_k', name: 'photos' };

test('a container is split and merged automatically as its size changes', async () => {
  const { service, cluster, pass } = open();
  await service.containers.create(place);
  const container = await service.containers.open(place.account, place.name);
  const names = Array.from({ length: 24 }, (_, at) => `photo ${at}`);
  for (const name of names) await service.objects.put({ container, name, body: Buffer.alloc(1) });
  await pass(2);
  expect(await service.shards.moving()).toMatchObject([{ shards: 1, moving: { shards: 16 } }]);
  expect(service.shards.progress().containersMoving).toBe(1);
  await pass(60);
  expect(await service.shards.moving()).toEqual([]);
  expect(await service.shards.show(container)).toMatchObject({ shards: 16 });
  expect(service.shards.progress()).toEqual({ containersMoving: 0, rowsMoved: 24 });
  expect(cluster.rows.get(`object/${container.id}/0`)?.size).toBe(0);
  const listed = await service.containers.list(container, { limit: 100 });
  expect(listed.entries.map((entry) => entry.name)).toEqual([...names].sort());

  for (const name of names.slice(1)) await service.objects.delete({ container, name });
  // Sharded containers are checked every ten minutes.
  await pass(700);
  expect(await service.shards.show(container)).toMatchObject({ shards: 1 });
  expect((await service.containers.usage(container)).objects).toBe(1);
});

test('a container that the operator has split keeps its shards until the operator merges it', async () => {
  const { service, pass } = open();
  const { container } = await service.containers.create(place);
  const shardsAfterRound = async () => {
    await pass(700);
    return (await service.shards.show(container)).shards;
  };
  await service.shards.spread(container, 4);
  expect(await shardsAfterRound()).toBe(4);
  const names = Array.from({ length: 41 }, (_, at) => `photo ${at}`);
  for (const name of names) await service.objects.put({ container, name, body: Buffer.alloc(1) });
  expect(await shardsAfterRound()).toBe(32);
  for (const name of names) await service.objects.delete({ container, name });
  expect(await shardsAfterRound()).toBe(4);
  await service.shards.spread(container, 1);
  expect(await shardsAfterRound()).toBe(1);
});

test('the shard map of a deleted container is removed, also during a move', async () => {
  const { service, cluster, pass } = open();
  const { container } = await service.containers.create(place);
  await service.shards.spread(container, 4);
  await pass(10);
  expect(cluster.rows.get('container-shards/all')?.size).toBe(1);
  await service.containers.delete(place.account, place.name);
  await pass(30);
  expect(cluster.rows.get('container-shards/all')?.size).toBe(0);
});

test('a requested shard count can be changed until rows start to move', async () => {
  const { service } = open();
  const { container } = await service.containers.create(place);
  expect((await service.shards.spread(container, 4)).moving).toMatchObject({ shards: 4 });
  expect((await service.shards.spread(container, 1)).moving).toBe(undefined);
  await service.shards.spread(container, 8);
  await service.shards.work.step(new AbortController().signal);
  await expect(service.shards.spread(container, 2)).rejects.toThrow(withCode('shards-moving'));
  await expect(service.shards.spread(container, 257)).rejects.toThrow(
    withCode('shards-invalid', 'between 1 and 256'),
  );
});

test('resharding pauses while the devices are full, reports it, and resumes', async () => {
  const { service, cluster, pass } = open();
  const { shards } = service;
  const { container } = await service.containers.create(place);
  await service.objects.put({ container, name: 'photo', body: Buffer.alloc(1) });
  let attempts = 0;
  cluster.fault = (operation) => {
    if (operation !== 'carry') return;
    attempts += 1;
    throw new Failure('busy', 'device-full', 'The device is full');
  };
  await shards.spread(container, 4);
  await pass(45);
  expect(attempts).toBe(3);
  const pausedBecause = 'the devices are full';
  expect(shards.work.progress?.()).toEqual({ done: 0, total: 1, unit: 'rows', pausedBecause });
  expect((await shards.show(container)).moving).toMatchObject({ pausedBecause });
  expect(String(shards.work.lastError)).toContain(`photos is paused because ${pausedBecause}`);

  cluster.fault = () => undefined;
  await pass(20);
  expect(await shards.moving()).toEqual([]);
  expect([shards.work.lastError, shards.work.progress?.()]).toEqual([undefined, undefined]);
});

test('many shard maps are not listed at each step, and the cursor survives a restart', async () => {
  const { service, cluster, pass, start, clock, signal } = open();
  for (let at = 0; at < 250; at++) {
    const { container } = await service.containers.create({ ...place, name: `c${at}` });
    await service.shards.spread(container, 2);
  }
  await pass(8);
  expect(await service.shards.moving()).toEqual([]);
  let [listings, visits] = [0, 0];
  cluster.fault = (operation, what) => {
    if (operation === 'list' && what.startsWith('container-shards')) listings += 1;
    if (operation === 'update' && what.startsWith('container/')) visits += 1;
  };
  for (let step = 0; step < 10; step++) await service.shards.work.step(signal);
  expect(listings).toBeLessThanOrEqual(1);

  await clock.advance(600_000);
  expect(await service.shards.work.step(signal)).toBe('busy');
  const restarted = start();
  while ((await restarted.shards.work.step(signal)) === 'busy');
  expect(visits).toBe(250);
});

test('beside clients, a move rests only once rows move, and has few of them in flight', async () => {
  const { cluster, start, signal } = open();
  const carry = vi.spyOn(cluster.tables, 'carry');
  const { containers, objects, shards } = start();
  const { container } = await containers.create(place);
  await shards.spread(container, 2);
  const rests: boolean[] = [];
  do {
    await objects.put({ container, name: 'one', body: Buffer.from('x') });
    await shards.work.step(signal);
    rests.push(await shards.yieldsToClients());
    // A moment without a request does not end the slow pace.
    expect(await shards.yieldsToClients()).toBe(false);
  } while ((await shards.moving()).length > 0);
  expect(rests).toEqual([false, false, true, true]);
  expect(new Set(carry.mock.calls.map(([{ atOnceMax }]) => atOnceMax))).toEqual(new Set([16]));
});
