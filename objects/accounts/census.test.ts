/** The census separates objects, versions and uploads, and lists a bounded number of buckets. */
import { expect, onTestFinished, test } from 'vitest';
import {
  defaultsOf,
  Failure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';

test('counts by kind, project and bucket, and keeps its result through an outage', async () => {
  const clock = new VirtualClock();
  const cluster = createMemoryCluster(seededRandom(1));
  const parts = {
    ...cluster,
    clock,
    random: seededRandom(2),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const service = createObjectService({ ...parts, settings: defaultsOf(objectSettings) });
  onTestFinished(() => service.close());
  const { accounts, containers, objects, uploads } = service;
  const own = { system: { versioning: 'enabled' }, metadata: { 'quota-bytes': '900' } };
  const { container } = await containers.create({ account: 'AUTH_a', name: 'large', ...own });
  const ref = { container, name: 'key' };
  for (const bytes of [30, 500]) await objects.put({ ...ref, body: Buffer.alloc(bytes) });
  const { uploadId } = await uploads.create(ref, {});
  await uploads.putPart({ ...ref, uploadId, number: 1, body: Buffer.alloc(7) });
  await accounts.update('AUTH_b', () => ({ system: { 'quota-bytes': '5' } }));
  for (let at = 0; at < 1_020; at++) await containers.create({ account: 'AUTH_b', name: `b${at}` });

  const census = service.createCensus(async () => ['AUTH_b', 'AUTH_a']);
  const count = await census.refresh();
  expect(count?.total).toMatchObject({ objectBytes: 500, versionBytes: 30, uploadBytes: 7 });
  expect(count?.accounts).toMatchObject([
    { account: 'AUTH_a', bytes: 537, objects: 1, quotaBytes: undefined },
    { account: 'AUTH_b', bytes: 0, quotaBytes: 5 },
  ]);
  expect(count?.containers).toHaveLength(1_000);
  expect(count?.containers[0]).toMatchObject({ container: 'large', bytes: 537, quotaBytes: 900 });

  await objects.put({ ...ref, body: Buffer.alloc(1) });
  cluster.fault = () => {
    throw new Failure('unreachable', 'no-quorum', 'Down');
  };
  await clock.advance(2000);
  expect(await census.refresh()).toBe(count);
  cluster.fault = () => undefined;
  await clock.advance(2000);
  expect((await census.refresh())?.total).toMatchObject({ objectBytes: 1, versionBytes: 530 });
});

test('a count that had to wait is not reused for a multiple of that wait', async () => {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  const parts = {
    ...createMemoryCluster(random),
    clock,
    random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const service = createObjectService({ ...parts, settings: defaultsOf(objectSettings) });
  onTestFinished(() => service.close());
  const names = Promise.withResolvers<string[]>();
  const census = service.createCensus(() => names.promise);
  const first = census.refresh();
  await clock.advance(60_000);
  names.resolve(['AUTH_a']);
  await first;
  await clock.advance(10_000);
  expect(census.latest?.containers).toEqual([]);
  await service.containers.create({ account: 'AUTH_a', name: 'new' });
  await clock.advance(10_000);
  expect((await census.refresh())?.containers).toMatchObject([{ container: 'new' }]);
});

test('the codes of buckets are current while a count runs, and outlast an outage', async () => {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  const cluster = createMemoryCluster(random);
  const parts = {
    ...cluster,
    clock,
    random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    deviceCount: () => 3,
  };
  const service = createObjectService({ ...parts, settings: defaultsOf(objectSettings) });
  onTestFinished(() => service.close());
  await service.containers.create({ account: 'AUTH_a', name: 'coded', policy: 'ec-2-1' });
  const census = service.createCensus(() => clock.sleep(3_000).then(() => ['AUTH_a']));
  const listed = async () =>
    (await Promise.all([census.refresh(), census.listCodes(), clock.advance(4_000)]))[1];
  expect(await listed()).toEqual([{ k: 2, m: 1 }]);
  cluster.fault = () => {
    throw new Failure('unreachable', 'no-quorum', 'Down');
  };
  expect(await listed()).toEqual([{ k: 2, m: 1 }]);
});
