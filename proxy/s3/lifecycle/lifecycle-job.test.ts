/** The cost of a lifecycle round, and its resumption after a restart. */
import { expect, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import {
  createObjectService,
  holdLifecycle,
  type ObjectService,
  objectSettings,
  releaseLifecycle,
} from '#objects';
import { allowHandoffs } from '../../../objects/testing/allow-handoffs.ts';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import { TestReplicas } from '../../../quorum/testing/world.ts';
import type { RequestRecorder } from '../../request-log/recorder.ts';
import { memoryRequestLog } from '../../testing/request-log.ts';
import { BacklogFull, silentNotifier } from '../notify/notifier.ts';
import { s3Settings } from '../settings.ts';
import { lifecycleWork } from './lifecycle-job.ts';

const { signal } = new AbortController();
const expiration = '<Expiration><Days>1</Days></Expiration>';
const noncurrent =
  '<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>';

function open() {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  const cluster = createMemoryCluster(random, clock);
  const parts = {
    clock,
    random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const settings = defaultsOf(objectSettings);
  const service = createObjectService({ ...cluster, ...parts, settings, soleCoordinator: true });
  const deletions = { running: 0, runningMax: 0 };
  const remove: ObjectService['objects']['delete'] = async (...args) => {
    deletions.runningMax = Math.max(deletions.runningMax, ++deletions.running);
    return await service.objects.delete(...args).finally(() => deletions.running--);
  };
  const start = (notifier = silentNotifier, requests?: RequestRecorder) =>
    lifecycleWork({
      ...parts,
      requests,
      notifier,
      objects: { ...service, objects: { ...service.objects, delete: remove } },
      settings: { ...defaultsOf(s3Settings), lifecycleDayS: 1 },
    });
  const bucket = async (name: string, action: string, keys: number, more = {}) => {
    const rules = `<Rule><ID>r</ID><Status>Enabled</Status><Filter></Filter>${action}</Rule>`;
    const entry = { account: 'a', name };
    const system = { 's3-lifecycle': rules, ...more };
    const { container } = await service.containers.create({ ...entry, system });
    await service.workIndex.ensure('lifecycle', entry);
    for (let at = 0; at < keys; at++)
      for (let version = 0; version < (action === noncurrent ? 2 : 1); version++)
        await service.objects.put({ container, name: `k${at}`, body: Buffer.alloc(1) });
    return () => service.containers.usage(container);
  };
  return { service, clock, cluster, deletions, start, bucket };
}

test('a large bucket expires many objects at once, and resumes after a restart', async () => {
  const { clock, deletions, start, bucket } = open();
  const usage = await bucket('large', expiration, 1_100);
  await clock.advance(3_000);
  const first = start();
  expect(await first.step(signal)).toBe('busy');
  expect(deletions.runningMax).toBeGreaterThan(64);
  expect(first.progress()).toEqual({ done: 0.5, total: 1 });
  expect((await usage()).objects).toBe(100);
  expect(await start().step(signal)).toBe('idle');
  expect((await usage()).objects).toBe(0);
});

test('the request log has what the rules deleted', async () => {
  const { clock, start, bucket } = open();
  await bucket('plain', expiration, 1);
  await bucket('versioned', noncurrent, 1, { versioning: 'enabled' });
  await clock.advance(3_000);
  const { recorder, find, log } = memoryRequestLog();
  const work = start(silentNotifier, recorder);
  while ((await work.step(signal)) === 'busy');
  const same = {
    api: 'lifecycle',
    action: 'DeleteObject',
    account: 'a',
    object: 'k0',
    total_ms: 0,
  };
  expect(await find({ bucket: 'plain' })).toMatchObject([same]);
  expect(await find({ action: 'DeleteObjectVersion' })).toMatchObject([
    { ...same, deletions: [['destroyed', 'versioned', 'k0', expect.any(String)]] },
  ]);
  await log.close();
});

test('the noncurrent versions of many keys expire at once', async () => {
  const { clock, deletions, start, bucket } = open();
  const usage = await bucket('versioned', noncurrent, 50, { versioning: 'enabled' });
  await clock.advance(3_000);
  expect(await start().step(signal)).toBe('idle');
  expect(deletions.runningMax).toBe(50);
  expect(await usage()).toMatchObject({ objects: 50, versions: 0 });
});

test('the rules of a restored bucket wait for the review', async () => {
  const { service, clock, start, bucket } = open();
  const usages = [
    await bucket('restored', expiration, 1, { import: '{}' }),
    await bucket('new', expiration, 1),
  ];
  const leftAfterRound = async () => {
    await clock.advance(3_000);
    expect(await start().step(signal)).toBe('idle');
    return await Promise.all(usages.map(async (usage) => (await usage()).objects));
  };
  await holdLifecycle(service.records);
  expect(await leftAfterRound()).toEqual([1, 0]);
  await releaseLifecycle(service.records);
  expect(await leftAfterRound()).toEqual([0, 0]);
});

test('small buckets share a step and its checkpoint', async () => {
  const { cluster, start, bucket } = open();
  for (let at = 0; at < 150; at++) await bucket(`b${at}`, expiration, 0);
  let writes = 0;
  cluster.fault = (operation) => {
    if (operation === 'put') writes += 1;
  };
  const work = start();
  while ((await work.step(signal)) === 'busy');
  expect(writes).toBe(2);
});

test('a round of release 0.5.0 goes on from its bucket and marker', async () => {
  const { service, clock, start, bucket } = open();
  const usages = [];
  for (const name of ['a', 'b', 'c']) usages.push(await bucket(name, expiration, 3));
  await clock.advance(3_000);
  const position = { place: { account: 'a', name: 'b' }, phase: 'objects', marker: ['k0'] };
  await service.workIndex.writeCursor('lifecycle', JSON.stringify(position));
  expect(await start().step(signal)).toBe('idle');
  const left = await Promise.all(usages.map(async (usage) => (await usage()).objects));
  expect(left).toEqual([3, 1, 0]);
  expect(await service.workIndex.readCursor('lifecycle')).toBe('');
});

test('a large bucket takes turns with the buckets that follow it', async () => {
  const { clock, start, bucket } = open();
  const usages = [await bucket('a', expiration, 1_001), await bucket('b', expiration, 1)];
  await clock.advance(3_000);
  await start().step(signal);
  expect(await Promise.all(usages.map(async (usage) => (await usage()).objects))).toEqual([1, 0]);
});

test("a project's full backlog of notifications is no failure of the cloud", async () => {
  const { clock, start, bucket } = open();
  const usage = await bucket('a', expiration, 1);
  await clock.advance(3_000);
  const work = start({ ...silentNotifier, deleting: () => Promise.reject(new BacklogFull('t')) });
  await work.step(signal);
  expect([(await usage()).objects, work.lastError]).toEqual([1, undefined]);
});

test('a handoff device that is down holds up only the deletions that must ask it', async () => {
  const world = new TestReplicas({ devices: 6, fragments: 3, isSpread: true });
  const parts = {
    clock: world.clock,
    random: seededRandom(1),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const { tables, blobs } = world.cluster();
  const settings = defaultsOf(objectSettings);
  const objects = createObjectService({ ...parts, tables, blobs, settings });
  const abort =
    '<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>';
  const rules = `<Rule><ID>r</ID><Status>Enabled</Status><Filter></Filter>${expiration}${abort}</Rule>`;
  const days = { ...defaultsOf(s3Settings), lifecycleDayS: 1 };
  const work = lifecycleWork({ ...parts, objects, notifier: silentNotifier, settings: days });
  const scenario = async () => {
    const system = { 's3-lifecycle': rules };
    const created = await objects.containers.create({ account: 'a', name: 'c', system });
    const container = await allowHandoffs(objects.internals.context, created.container);
    const ref = { container, name: 'k' };
    await objects.workIndex.ensure('lifecycle', container);
    await objects.objects.put({ ...ref, body: Buffer.alloc(1) });
    await objects.uploads.create(ref, {});
    await world.clock.sleep(3_000);
    world.device(3).faults.down = true;
    await work.step(signal);
    const { entries } = await objects.uploads.list(container, { limit: 1 });
    return [(await objects.objects.head(ref)).size, entries.length];
  };
  expect(await world.run(scenario())).toEqual([1, 0]);
  expect(String(work.lastError)).toContain('Device d4 may have a newer write');
});
