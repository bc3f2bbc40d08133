import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { afterEach, expect, test } from 'vitest';
import {
  type Clock,
  createMetrics,
  defaultsOf,
  Failure,
  noObservers,
  seededRandom,
  silentLogger,
  systemClock,
  unlimitedMemory,
} from '#common';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { clusterSettings, codeOfId, createCluster } from '#quorum';
import { buildRing, parseRingSpec } from '#ring';
import { createMemoryDevice } from '#storage-node';
import { createObjectService } from '../create-service.ts';
import { findRow } from '../move-object.ts';
import { jsonRowValue } from '../rows/json-row.ts';
import { objectSettings } from '../settings.ts';
import { lockModeField, lockUntilField } from '../versions/version-lock.ts';

const code = { k: 2, m: 1 };
const body = Buffer.alloc(300_000, 'the very same bytes ');
const closing: (() => Promise<void>)[] = [];

afterEach(async () => {
  for (const close of closing.splice(0)) await close();
});

async function start(system = {}) {
  let skippedMs = 0;
  const clock: Clock = Object.create(systemClock, {
    monotonicMs: { value: () => systemClock.monotonicMs() + skippedMs },
    latestUs: { value: () => systemClock.latestUs() + skippedMs * 1000 },
  });
  const devices = [createMemoryDevice(), createMemoryDevice(), createMemoryDevice()] as const;
  const outage = { isOn: false };
  const refuse = () => Promise.reject(new Failure('unreachable', 'device-down', 'It is down'));
  const last = new Proxy(devices[2], {
    get: (device, name) => {
      const member = Reflect.get(device, name);
      if (typeof member !== 'function') return member;
      return outage.isOn ? refuse : member.bind(device);
    },
  });
  const spec = devices.map((_, id) => {
    return { id, region: 1, zone: id, ip: `10.0.0.${id}`, port: 6200, device: 'd', weight: 1 };
  });
  const shape = { part_power: 4, replicas: 3, overload: 0, min_part_hours: 0, seed: 1 };
  const shared = {
    clock,
    random: seededRandom(4),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const cluster = createCluster({
    ...shared,
    metrics: createMetrics(),
    ring: buildRing(parseRingSpec({ ...shape, devices: spec })).ring,
    devices: new Map([devices[0], devices[1], last].entries()),
    salt: seededRandom(3).bytes(16),
    coordinator: 1,
    settings: { ...defaultsOf(clusterSettings), suspendMs: 1, suspendMsMax: 1 },
  });
  const room = { bytes: 1e9 };
  const disk = {
    status: async () => ({
      ...(await devices[0].status()),
      totalBytes: 64e6,
      freeBytes: 1e6 + room.bytes,
    }),
  };
  const settings = { ...defaultsOf(objectSettings), inlineBytesMax: 1000, blobDeleteDelayMs: 0 };
  const service = createObjectService({
    ...shared,
    ...cluster,
    settings,
    deviceCount: () => 3,
    devices: () => [disk],
  });
  closing.push(service.close, () => cluster.close());
  const { container } = await service.containers.create({ account: 'a', name: 'c', system });
  const { context } = service.internals;
  const open = () => service.containers.open('a', 'c');
  const work = service.conversions.work;
  return {
    service,
    container,
    outage,
    work,
    /** Sets the space above the headroom, a while later. */
    setRoom: (bytes: number, laterMs = 2_000) => {
      room.bytes = bytes;
      skippedMs += laterMs;
    },
    show: async () => await service.conversions.show(await open()),
    tasks: () => Readable.from(context.recodes.list(() => {})).toArray(),
    put: async (name: string, more = {}) =>
      (await service.objects.put({ container: await open(), name, body, ...more })).info,
    run: async () => {
      while ((await work.step(new AbortController().signal)) === 'busy');
    },
    codeOf: async (name: string, versionId?: string) => {
      const ref = { container: await open(), name };
      const found = await service.objects.get(ref, versionId === undefined ? {} : { versionId });
      const read = await buffer(found.read(0, found.info.size));
      expect(read.equals(body.subarray(0, found.info.size))).toBe(true);
      return codeOfId((await findRow(context, ref, versionId)).blobs[0]?.id ?? '');
    },
    stored: async () => await devices[0].listBlobs({ limit: 1000 }),
  };
}

test('a conversion codes the large objects, keeps their fields and frees the replicas', async () => {
  const { service, container, put, run, codeOf, tasks, stored } = await start();
  const before = await put('large', { metadata: { colour: 'red' } });
  await put('small', { body: body.subarray(0, 2000) });
  await service.conversions.start(container, code);
  await run();
  expect([await codeOf('large'), await codeOf('small')]).toEqual([code, undefined]);
  expect(await service.objects.head({ container, name: 'large' })).toEqual(before);
  expect(await tasks()).toEqual([]);
  await until(stored, (ids) => ids.length === 2);
  expect([...(await service.accounts.usage('a')).policies.keys()]).toEqual(['ec-2-1']);
});

test('noncurrent and locked versions are coded too, and no version is added', async () => {
  const { service, container, put, run, codeOf } = await start({ versioning: 'enabled' });
  const system = { [lockModeField]: 'COMPLIANCE', [lockUntilField]: `${Date.UTC(2200, 0)}000` };
  const versions = [await put('o', { system }), await put('o')];
  await service.conversions.start(container, code);
  await run();
  for (const { versionId } of versions) expect(await codeOf('o', versionId)).toEqual(code);
  expect((await service.containers.listVersions(container, { limit: 9 })).entries).toHaveLength(2);
});

test('an upload that began before the conversion is coded afterwards', async () => {
  const { service, container, run, codeOf } = await start();
  async function* slowly() {
    yield Buffer.from(body.subarray(0, 1000));
    await service.conversions.start(container, code);
    await run();
    yield Buffer.from(body.subarray(1000));
  }
  await service.objects.put({ container, name: 'o', body: slowly() });
  expect(await codeOf('o')).toBeUndefined();
  await run();
  expect(await codeOf('o')).toEqual(code);
});

test('an object that fell back to replicas waits for the device, and is then coded', async () => {
  const { service, container, outage, work, put, run, codeOf, tasks } = await start();
  await service.conversions.start(container, code);
  await run();
  outage.isOn = true;
  await put('o');
  await run();
  expect(await codeOf('o')).toBeUndefined();
  expect(work.progress()?.pausedBecause).toContain('2+1');
  outage.isOn = false;
  await until(
    () => run().then(tasks),
    (left) => left.length === 0,
  );
  expect(await codeOf('o')).toEqual(code);
});

test('a code that needs more devices changes nothing', async () => {
  const { service, container } = await start();
  await expect(service.conversions.start(container, { k: 4, m: 2 })).rejects.toThrow(
    withCode('policy-unavailable'),
  );
  expect((await service.containers.open('a', 'c')).policy).toBe('default');
});

test('an object that does not fit waits for the space that smaller ones free', async () => {
  const { service, container, work, put, run, codeOf, setRoom, show } = await start();
  await put('a-large');
  await put('b-small', { body: body.subarray(0, 200_000) });
  setRoom(449_000);
  await service.conversions.start(container, code);
  await run();
  expect([await codeOf('a-large'), await codeOf('b-small')]).toEqual([undefined, code]);
  expect(await show()).toMatchObject({ converted_objects: 1, unconverted: { too_large: 1 } });
  expect(work.progress()?.pausedBecause).toContain('1 objects do not fit');
  expect(work.lastError).toBeUndefined();
  setRoom(451_000);
  await run();
  expect(await codeOf('a-large')).toEqual(code);
  expect(await show()).toMatchObject({ converted_objects: null, unconverted: null });
});

test('a conversion ends without what is shared or never fits, and says so', async () => {
  const { service, container, work, put, run, codeOf, setRoom, show } = await start();
  const small = { body: body.subarray(0, 200_000) };
  await put('large');
  for (const name of ['shared', 'was-shared']) {
    await put(name, small);
    const source = await service.objects.get({ container, name });
    await service.objects.copy({ source, target: { container, name: `${name}-copy` } });
  }
  await service.objects.delete({ container, name: 'was-shared' });
  await until(() => service.internals.context.garbage.isEmpty);
  setRoom(400_000);
  await service.conversions.start(container, code);
  await run();
  setRoom(400_000, 200_000);
  await run();
  const codes = ['large', 'shared', 'shared-copy', 'was-shared-copy'].map((name) => codeOf(name));
  expect(await Promise.all(codes)).toEqual([undefined, undefined, undefined, code]);
  const unconverted = { shared: 2, too_large: 1, unreadable: 0 };
  expect(await show()).toMatchObject({ converted_objects: null, unconverted });
  expect(work.progress()).toBeUndefined();
  await expect(service.conversions.cancel(container)).rejects.toThrow(
    withCode('conversion-missing'),
  );
});

test('a task of release 0.5.0 goes on from its position', async () => {
  const { service, container, put, run, codeOf } = await start();
  for (const name of ['a', 'b']) await put(name);
  await service.conversions.start(container, code);
  const named = { account: 'a', container: 'c', object: '', versionId: '' };
  await service.internals.context.tables.put(
    { table: 'object-duty', partition: 'recode', sort: `container ${container.id}` },
    jsonRowValue('d', { ...named, table: 'object', after: 'a', visited: 1, queuedUs: 1 }),
  );
  await run();
  expect([await codeOf('a'), await codeOf('b')]).toEqual([undefined, code]);
});
