/** Only its owner deletes a pin: no job, rule or request rewrites or deletes it. */
import { expect, onTestFinished, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import { createObjectService } from '../create-service.ts';
import { patterned } from '../object-service.contract.ts';
import { recodeObject } from '../recoding/recode-object.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';

const body = patterned(70_000, 1);

async function start() {
  const [clock, random] = [new VirtualClock(), seededRandom(2)];
  const cluster = createMemoryCluster(seededRandom(1), clock);
  const open: typeof cluster.blobs.open = (options) =>
    cluster.blobs.open(options?.code ? { id: `${random.bytes(16).toString('hex')}010201` } : {});
  const service = createObjectService({
    ...{ tables: cluster.tables, blobs: { ...cluster.blobs, open }, clock, random },
    ...{
      settings: defaultsOf(objectSettings),
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      deviceCount: () => 3,
    },
  });
  onTestFinished(() => service.close());
  const refOf = async (name: string) => ({
    container: (await service.containers.create({ account: 'a', name })).container,
    name: 'key',
  });
  const [source, pin] = [await refOf('disks'), await refOf('volumes')];
  await service.objects.put({ ...source, body });
  const blobCount = () => clock.advance(200_000).then(() => cluster.stored.size);
  return { cluster, service, source, pin, blobCount };
}

test('every change of a pin or its container is refused, and its owner frees it', async () => {
  const { cluster, service, source, pin, blobCount } = await start();
  const { objects, uploads, containers } = service;
  cluster.pinned.set('key', (await objects.hold({ sources: [source], target: pin })) ?? []);
  const changes = [
    () => objects.delete(pin),
    () => objects.delete(pin, { onlyIf: () => true }),
    () => objects.put({ ...pin, body }),
    () => objects.update(pin, () => ({ deleteAtS: 1 })),
    () => objects.move(pin, (present) => present),
    () => objects.link(source, pin),
    () => objects.lend({ sources: [source], target: pin }),
    async () => objects.copy({ source: await objects.get(source), target: pin }),
    () => uploads.create(pin, {}),
    () => containers.update(pin.container, () => ({ system: {} })),
    () => service.conversions.start(pin.container, { k: 2, m: 1 }),
  ];
  for (const change of changes)
    await expect(change()).rejects.toThrow(withCode('container-internal'));
  await objects.delete(source);
  expect(await blobCount()).toBe(1);
  cluster.pinned.clear();
  await objects.delete({ ...pin, isOwner: true });
  expect(await blobCount()).toBe(0);
});

test('a conversion that an earlier release began leaves the pins alone', async () => {
  const { cluster, service, source, pin, blobCount } = await start();
  const { objects, containers, internals } = service;
  await objects.lend({ sources: [source], target: pin });
  cluster.pinned.set('key', (await objects.get(pin)).origin?.blobs ?? []);
  await service.conversions.start(pin.container, { k: 2, m: 1 });
  await Promise.all([
    containers.makeInternal(pin.container),
    containers.makeInternal(pin.container),
  ]);
  const container = await containers.open('a', 'volumes');
  await recodeObject(internals.context, { container, name: 'key' }, 'null');
  await objects.delete(source);
  await blobCount();
  expect([...cluster.stored.keys()]).toEqual(cluster.pinned.get('key')?.map(({ id }) => id));
});
