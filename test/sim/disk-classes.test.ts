/** Three machines, each with an SSD and two hard disks whose operations are counted. */
// @slow
import { buffer } from 'node:stream/consumers';
import { afterEach, expect, test, vi } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  MemoryDisk,
  noObservers,
  silentLogger,
  systemClock,
  unlimitedMemory,
} from '#common';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { relieveSsds } from '#membership/disks/relieve-ssds';
import { newDevice } from '#membership/ring/new-devices';
import { createObjectService, objectSettings } from '#objects';
import { createMemoryDevice } from '#storage-node';
import { compressSync, smallSettings } from '../../block-gateway/testing/engine-fixture.ts';
import { createVolumes } from '../../block-gateway/volumes/volumes.ts';
import { hasHint } from '../../quorum/blobs/blob-places.ts';
import { onHardDisk } from '../../quorum/testing/hard-disk.ts';
import { ChangingCluster } from './changing-cluster.ts';

const [ssds, hardDisks] = [
  [0, 3, 6],
  [1, 2, 4, 5, 7, 8],
];
const [kib, mib] = [1024, 1024 * 1024];
const plain = { weights: {}, remove: [] };
const operations = [
  'readRow',
  'acceptRow',
  'prepareRow',
  'scanRows',
  'aggregate',
  'putBlob',
  'openBlob',
  'readBlob',
  'statBlob',
  'deleteBlob',
] as const;
const closing: (() => Promise<unknown>)[] = [];

afterEach(async () => {
  for (const close of closing.splice(0).reverse()) await close();
});

async function start() {
  const scene = new ChangingCluster(Array(9).fill(100), (id) => Math.floor(id / 3));
  const { world, cluster } = scene;
  const counted = { operations: 0 };
  for (const memory of hardDisks.map((id) => world.memory(id))) {
    onHardDisk(memory);
    for (const name of operations) {
      const run = memory[name];
      Reflect.set(memory, name, (...given: unknown[]) => {
        counted.operations += 1;
        return Reflect.apply(run, memory, given);
      });
    }
  }
  const shared = {
    ...cluster,
    clock: systemClock,
    random: world.random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const service = createObjectService({ ...shared, settings: defaultsOf(objectSettings) });
  closing.push(() => cluster.close(), service.close);
  await service.containers.create({ account: 'a', name: 'c' });
  const open = () => service.containers.open('a', 'c');
  const bodies = new Map<string, Buffer>();
  const openGateway = () =>
    createVolumes({
      ...shared,
      ...{ disk: new MemoryDisk(), folder: '/log', compress: compressSync, gateway: 'one' },
      ...{ metrics: createMetrics(), settings: smallSettings },
    });
  const volumes = new Map<string, Buffer>();
  const bytesOn = async (ids: readonly number[]) => {
    const statuses = await Promise.all(ids.map((id) => world.memory(id).status()));
    return statuses.reduce((sum, { usedBytes }) => sum + usedBytes, 0);
  };
  return {
    ...{ scene, service, open, counted, bytesOn },
    useClasses: async () => {
      await scene.apply(plain);
      await scene.runUntil();
      expect(scene.membership.map.ring.classes).toEqual(['ssd', 'hdd']);
    },
    put: async (name: string, bytes: number) => {
      const body = world.random.bytes(bytes);
      await service.objects.put({ container: await open(), name, body });
      bodies.set(name, body);
    },
    expectObjects: async () => {
      for (const [name, body] of bodies) {
        const found = await service.objects.get({ container: await open(), name }, {});
        expect((await buffer(found.read(0, body.length))).equals(body), name).toBe(true);
      }
    },
    writeVolume: async (disks: 'ssd' | 'hdd', onOpen = () => {}) => {
      const [gateway, content] = [await openGateway(), world.random.bytes(256 * kib)];
      const request = { name: `v${volumes.size}`, project: 'p', sizeBytes: content.length };
      const { id } = await gateway.create({ ...request, disks });
      const { volume, release } = await gateway.open(id);
      onOpen();
      await volume.write(0, content, 0, content.length);
      await volume.flush();
      release();
      await gateway.close();
      volumes.set(id, content);
    },
    /** With a new gateway, whose cache is empty. Opening raises a fence on all disks. */
    expectVolumes: async (onOpen = () => {}) => {
      for (const [id, content] of volumes) {
        const gateway = await openGateway();
        const { volume, release } = await gateway.open(id);
        onOpen();
        for (let read = 0; read < 64; read++) {
          const [at, target] = [4 * kib * world.random.below(64), Buffer.alloc(4 * kib)];
          await volume.read(at, target.length, target, 0);
          expect(target.equals(content.subarray(at, at + target.length))).toBe(true);
        }
        const count = counted.operations;
        release();
        await gateway.close();
        counted.operations = count;
      }
    },
  };
}

test('small objects and the reads of a volume keep the hard disks idle', async () => {
  const { scene, counted, bytesOn, ...cloud } = await start();
  await scene.write(20);
  await cloud.useClasses();
  await scene.expectReadable();
  counted.operations = 0;
  for (let at = 0; at < 30; at++) await cloud.put(`small-${at}`, at * 20 * kib);
  await cloud.expectObjects();
  await cloud.service.containers.list(await cloud.open(), { limit: 100 });
  expect(counted.operations).toBe(0);
  await cloud.writeVolume('ssd');
  await cloud.expectVolumes(() => Object.assign(counted, { operations: 0 }));
  expect(counted.operations).toBe(0);

  const before = [await bytesOn(ssds), await bytesOn(hardDisks)];
  await cloud.put('large', 2 * mib);
  await cloud.writeVolume('hdd');
  await scene.pass();
  expect((await bytesOn(ssds)) - (before[0] ?? 0)).toBeLessThan(64 * kib);
  expect((await bytesOn(hardDisks)) - (before[1] ?? 0)).toBeGreaterThan(3 * (2 * mib + 256 * kib));

  for (const machine of [0, 1, 2]) {
    for (const id of [0, 1, 2]) scene.world.away.add(3 * machine + id);
    await cloud.put(`large-${machine}`, mib);
    await cloud.put(`tiny-${machine}`, kib);
    await cloud.expectObjects();
    await cloud.expectVolumes();
    scene.world.away.clear();
    await scene.pass();
  }

  // Repair refills the bulk partitions, and the last ordinary one.
  const held = await scene.holdings();
  for (const id of [0, 1, 2]) scene.world.replace(id);
  await scene.pass();
  await scene.pass();
  expect(await scene.holdings()).toEqual(held);
});

test.each([
  ['SSDs', ssds],
  ['hard disks', hardDisks],
])('full %s overflow to the other class', async (_, full) => {
  const { scene, bytesOn, ...cloud } = await start();
  scene.limit(
    5 * mib,
    full.map((id) => scene.world.memory(id)),
  );
  await cloud.useClasses();
  for (let at = 0; at < 30; at++) await cloud.put(`first-${at}`, full === ssds ? 200 * kib : mib);
  for (const disks of ['ssd', 'hdd'] as const) await cloud.writeVolume(disks);
  await cloud.expectObjects();
  await cloud.expectVolumes();
  expect(await bytesOn(full)).toBeLessThan(full.length * 6.1 * mib);
});

/** Makes the devices report that this share of their size is used. */
function reportFilled(
  { world }: ChangingCluster,
  ids: readonly number[],
  share: number,
  sizeMib = 1000,
): void {
  for (const memory of ids.map((id) => world.memory(id))) {
    const status = memory.status.bind(memory);
    const [usedBytes, freeBytes] = [share, 1 - share].map((one) => Math.round(one * sizeMib) * mib);
    memory.status = async () => Object.assign(await status(), { usedBytes, freeBytes });
  }
}

test('a full hard disk sends no blob to the space of the rows', async () => {
  const { scene, ...cloud } = await start();
  await cloud.useClasses();
  reportFilled(scene, ssds, 0.91);
  scene.world.memory(1).setState('full');
  const { blobs } = scene.cluster;
  await until(
    async () => blobs.classes?.admitsToRow(0),
    (is) => is === false,
  );
  await until(async () => {
    for (let at = 0; at < 20; at++)
      for (const disks of ['ssd', 'hdd'] as const) {
        const { id } = await blobs.put([scene.data], { disks });
        expect([blobs.classes?.classOf(id), blobs.classes?.admitsToRow(1)]).toEqual(['hdd', false]);
      }
  });
});

test('a full hard disk does not keep the rows on full SSDs', async () => {
  const { scene, ...cloud } = await start();
  await cloud.useClasses();
  await scene.write(200);
  reportFilled(scene, [...ssds, 1], 1);
  scene.world.memory(1).setState('full');
  await relieveSsds(scene.parts);
  await scene.repairUntil();
  expect(scene.membership.map.ring.classes).toEqual(['hdd']);
  await scene.expectReadable();
});

test.each([
  ['equal', 1],
  ['unequal', 2],
])('a full cluster with %s hard disks keeps its classes', async (_, factor) => {
  const { scene, ...cloud } = await start();
  await cloud.useClasses();
  const [first = 0, ...others] = hardDisks;
  reportFilled(scene, [...ssds, ...others], 0.99);
  reportFilled(scene, [first], 0.99 / factor, 1000 * factor);
  await expect(relieveSsds(scene.parts)).rejects.toThrow(withCode('ring-too-small', 'ring apply'));
  expect(scene.change.isRunning).toBe(false);
});

test('a code that is too wide for the hard disks leaves the space of the rows', async () => {
  const { scene } = await start();
  // No client runs, since it would remember the devices as empty.
  await scene.apply(plain);
  await scene.repairUntil();
  const { blobs } = scene.cluster;
  const options = { code: { k: 6, m: 3 }, disks: 'hdd' } as const;
  reportFilled(scene, ssds, 0.91);
  const writer = await blobs.open(options);
  await writer.abort();
  const { id } = await blobs.put([scene.data], options);
  expect([writer.id, id].map((one) => blobs.classes?.classOf(one))).toEqual(['hdd', 'hdd']);
  await scene.expectReadable([id]);
});

test('an SSD takes no handoffs for dead hard disks', async () => {
  const { scene, ...cloud } = await start();
  // The operator's class counts, and not the detected one.
  onHardDisk(scene.world.memory(0));
  await scene.apply({ classes: { d1: 'ssd' } });
  await scene.runUntil();
  for (const id of [1, 2]) scene.world.away.add(id);
  const ssd = scene.world.memory(0);
  const [putBlob, openBlob] = [vi.spyOn(ssd, 'putBlob'), vi.spyOn(ssd, 'openBlob')];
  for (const bytes of [mib, 9 * mib]) await cloud.put(`large-${bytes}`, bytes);
  expect(putBlob.mock.calls.length + openBlob.mock.calls.length).toBe(0);
  await cloud.expectObjects();
});

test('SSDs overflow already while the rows move there', async () => {
  const { scene } = await start();
  await scene.apply(plain);
  await scene.runUntil(() => scene.membership.map.ring.classes !== undefined);
  reportFilled(scene, [...ssds, ...hardDisks], 0.91);
  await until(async () => {
    const { id } = await scene.cluster.blobs.put([scene.data]);
    expect(hasHint(id)).toBe(true);
    await scene.expectReadable([id]);
  });
});

test('rows leave SSDs that they have filled, and flushes work meanwhile', async () => {
  const { scene, service, ...cloud } = await start();
  await cloud.useClasses();
  await cloud.put('before', kib);
  await relieveSsds(scene.parts);
  expect(scene.change.isRunning).toBe(false);
  await cloud.writeVolume('ssd', () => {
    reportFilled(scene, ssds, 1);
    for (const id of ssds) scene.world.memory(id).setState('full');
  });
  const createBucket = () => service.containers.create({ account: 'a', name: 'new' });
  await expect(createBucket()).rejects.toThrow('full');
  scene.world.away.add(1);
  await expect(relieveSsds(scene.parts)).rejects.toThrow(withCode('disks-absent', 'without d2'));
  scene.world.away.clear();
  await relieveSsds(scene.parts);
  await scene.repairUntil();
  expect(scene.membership.map.ring.classes).toEqual(['hdd']);
  // Memory devices do not notice that their rows have left.
  for (const id of ssds) scene.world.memory(id).setState('ok');
  await createBucket();
  await cloud.expectObjects();
  await cloud.expectVolumes();
});

test('a device keeps its class while it names no drive', async () => {
  const { scene, ...cloud } = await start();
  await cloud.useClasses();
  const memory = scene.world.memory(1);
  const status = memory.status.bind(memory);
  memory.status = async () => {
    const { disk: _, ...rest } = await status();
    return rest;
  };
  expect((await scene.plan(plain)).classes?.[0]?.devices).toEqual(['d1', 'd4', 'd7']);
});

test('objects are stored when another program has filled the SSDs', async () => {
  const { scene, bytesOn, ...cloud } = await start();
  await cloud.useClasses();
  await cloud.put('first', 200 * kib);
  for (const id of ssds) scene.world.memory(id).setState('full');
  await until(
    async () => scene.cluster.blobs.classes?.admitsToRow(0),
    (is) => is === false,
  );
  const before = await bytesOn(hardDisks);
  await cloud.put('inline', 10 * kib);
  await scene.pass();
  expect((await bytesOn(hardDisks)) - before).toBe(30 * kib);
  await cloud.expectObjects();
});

test('a conversion and a transition move objects between the classes', async () => {
  const { scene, service, open, ...cloud } = await start();
  await cloud.put('large', mib);
  await cloud.put('small', 100 * kib);
  await cloud.useClasses();
  const classesOf = () =>
    Promise.all(
      ['large', 'small'].map(async (name) => {
        const { origin } = await service.objects.get({ container: await open(), name }, {});
        return scene.cluster.blobs.classes?.classOf(origin?.blobs[0]?.id ?? '');
      }),
    );
  const convert = async (disks: 'ssd' | 'hdd' | 'auto') => {
    await service.conversions.setDisks(await open(), disks);
    while ((await service.conversions.work.step(new AbortController().signal)) === 'busy');
    return await classesOf();
  };
  expect(await classesOf()).toEqual(['ssd', 'ssd']);
  expect(await convert('auto')).toEqual(['hdd', 'ssd']);
  expect(await convert('hdd')).toEqual(['hdd', 'hdd']);
  expect(await convert('ssd')).toEqual(['ssd', 'ssd']);
  await service.objects.move({ container: await open(), name: 'small' }, (info) => ({
    ...info,
    system: { ...info.system, 'storage-class': 'STANDARD_IA' },
  }));
  expect(await classesOf()).toEqual(['ssd', 'hdd']);
  await cloud.expectObjects();
});

test('the ring of an earlier release gets classes only by a plan for all devices', async () => {
  const { scene } = await start();
  const usedBy = async (request: Parameters<typeof scene.plan>[0]) =>
    (await scene.plan(request)).classes?.map(({ used }) => used);
  expect(await usedBy({ weights: { d2: 50 }, remove: [] })).toBeUndefined();
  expect(await usedBy(plain)).toEqual([true, true]);
  expect(await usedBy({ ...plain, classes: { d1: 'hdd' } })).toEqual([false, false]);
  const added = { id: 9, region: 1, zone: 0, ip: '10.0.0.0', port: 1, device: 'd10' };
  scene.membership.addLocal(9, createMemoryDevice());
  await scene.change.addDevices([newDevice(added)], new AbortController().signal);
  expect(await usedBy(plain)).toBeUndefined();
  scene.releases = ['0.6.0'];
  expect(await usedBy(plain)).toBeUndefined();
  await expect(usedBy({ ...plain, classes: { d1: 'hdd' } })).rejects.toThrow('release 0.7');
});
