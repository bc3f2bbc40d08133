/** Nothing that reads an object may undo a Swift write that release 0.5 has handed off. */
import { describe, expect, test, vi } from 'vitest';
import {
  defaultsOf,
  isFailure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
} from '#common';
import { withCode } from '#common/testing/failures';
import { handOff } from '../quorum/testing/hand-off.ts';
import { TestReplicas } from '../quorum/testing/world.ts';
import { createObjectService } from './create-service.ts';
import type { ObjectInfo, ObjectRef } from './object-service.ts';
import type { ObjectService } from './object-store.ts';
import { storageClassField } from './rows/storage-class.ts';
import { uploadRef } from './rows/tables.ts';
import { objectSettings } from './settings.ts';
import { allowHandoffs } from './testing/allow-handoffs.ts';
import { encodeUpload } from './uploads/upload-rows.ts';
import { withVersioning } from './versions/versioning.ts';

const colder = (info: ObjectInfo) => ({ ...info, system: { [storageClassField]: 'GLACIER_IR' } });

async function start(devices = 6) {
  const world = new TestReplicas({ devices, fragments: 3, isSpread: true });
  const { tables, blobs } = world.cluster();
  const service = createObjectService({
    tables,
    blobs,
    clock: world.clock,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    random: seededRandom(1),
    settings: defaultsOf(objectSettings),
    deviceCount: () => devices,
  });
  const created = await world.run(service.containers.create({ account: 'a', name: 'c' }));
  const container = await world.run(allowHandoffs(service.internals.context, created.container));
  const ref = { container, name: 'source' };
  const put = (bytes: number) => service.objects.put({ ...ref, body: Buffer.alloc(bytes) });
  const setDown = (...ids: number[]) => {
    for (const id of [0, 1, 2, 3]) world.device(id).faults.down = ids.includes(id);
  };
  await world.run(put(300_000));
  await world.run(world.clock.sleep(100));
  return { world, service, ref, put, setDown };
}

const unlessConflict = (error: unknown) => {
  if (!isFailure(error, 'conflict')) throw error;
};

async function abortWithPart({ uploads }: ObjectService, ref: ObjectRef): Promise<void> {
  const { uploadId } = await uploads.create(ref, {});
  await uploads.putPart({ ...ref, uploadId, number: 1, body: Buffer.alloc(1) });
  await uploads.abort({ ...ref, uploadId });
}

const enable = ({ containers }: ObjectService, { container }: ObjectRef) =>
  containers.update(container, () => ({ system: withVersioning({}, 'enabled') }));

/** As a member of release 0.5 does it. */
function enableUnchecked(service: ObjectService, ref: ObjectRef) {
  vi.spyOn(service.internals.context.tables, 'checkHandoffs').mockResolvedValueOnce();
  return enable(service, ref);
}

const readers: Record<string, (service: ObjectService, ref: ObjectRef) => Promise<unknown>> = {
  copy: async ({ objects }, ref) =>
    objects.copy({ source: await objects.get(ref), target: { ...ref, name: 'copy' } }),
  transition: ({ objects }, ref) =>
    objects.move(ref, colder, { keepModified: true }).catch(unlessConflict),
  'expiry by a rule': ({ objects }, ref) =>
    objects.delete(ref, { onlyIf: ({ info }) => info.size === 300_000 }).catch(unlessConflict),
  'delete marker by a rule': async (service, ref) => {
    const container = await enableUnchecked(service, ref);
    await service.objects
      .delete({ ...ref, container }, { onlyIf: () => true })
      .catch(unlessConflict);
  },
  "deletion of an upload's blobs": async (service, ref) => {
    await abortWithPart(service, ref);
    await service.internals.context.clock.sleep(150_000);
  },
  'cleanup of a failed completion': async ({ uploads, internals }, ref) => {
    const upload = await uploads.create(ref, {});
    const row = uploadRef(ref.container, ref.name, upload.uploadId);
    await internals.context.tables.put(row, encodeUpload({ upload, state: 'completing' }));
    await uploads.abort({ ...ref, uploadId: upload.uploadId }).catch(unlessConflict);
  },
  'replication from another bucket': async (service, ref) => {
    const system = withVersioning({}, 'enabled');
    const { container } = await service.containers.create({ account: 'a', name: 'from', system });
    const { info } = await service.objects.put({ ...ref, container, body: Buffer.alloc(1) });
    const source = { ...ref, container, versionId: info.versionId ?? '' };
    const target = await enableUnchecked(service, ref);
    await service.versions.copy({ source, target, system: () => ({}) }).catch(unlessConflict);
  },
  conversion: async (service, { container }) => {
    await service.conversions.start(container, { k: 2, m: 1 });
    const work = service.conversions.work;
    for (let step = 0; step < 5; step++) await work.step(new AbortController().signal);
  },
};

describe.for(Object.entries(readers))('after a %s that read stale primaries', ([, read]) => {
  test.for([
    ['overwritten', 300_001],
    ['deleted', 'object-missing'],
  ] as const)('an object stays %s', async ([how, left]) => {
    const { world, service, ref, put, setDown } = await start();
    const { objects } = service;
    const third = world.device(2).memory;
    const accept = third.acceptRow.bind(third);
    const missed: Parameters<typeof accept>[] = [];
    third.acceptRow = (...write) => {
      missed.push(write);
      return accept(...write);
    };
    await handOff(world, () => (how === 'deleted' ? objects.delete(ref) : put(300_001)));
    setDown(2);
    await world.run(world.clock.sleep(50));
    expect((await world.run(objects.head(ref))).size).toBe(300_000);
    await world.run(read(service, ref));
    setDown();
    // What repair does.
    for (const [write] of missed)
      for (const id of [0, 1])
        await world
          .device(id)
          .memory.acceptRow({ ...write, key: { ...write.key, fence: undefined } });
    await world.run(world.clock.sleep(120_000));
    const found = objects.head(ref).then(
      ({ size }) => size,
      (error: unknown) => isFailure(error) && error.code,
    );
    expect(await world.run(found)).toBe(left);
  });
});

test('a transition waits for a handoff device that is down', async () => {
  const { world, service, ref, setDown } = await start();
  setDown(3);
  await expect(world.run(service.objects.move(ref, colder))).rejects.toThrow(withCode('no-quorum'));
  setDown();
  const { system } = await world.run(service.objects.move(ref, colder));
  expect(system[storageClassField]).toBe('GLACIER_IR');
});

test("a new container frees an upload's blobs while a handoff is down", async () => {
  const { world, service, setDown } = await start();
  const { container } = await world.run(service.containers.create({ account: 'a', name: 'new' }));
  setDown(3);
  await world.run(abortWithPart(service, { container, name: 'k' }));
  await world.run(world.clock.sleep(150_000));
  expect(world.device(0).calls.get('deleteBlob')).toBe(1);
});

const remove = ({ containers }: ObjectService) => containers.delete('a', 'c');

describe.for([
  ['enabling versioning', enable],
  ['deleting a container', remove],
] as const)('%s', ([, change]) => {
  test.for([[2], [3], [2, 3]])('spares a handed-off write: %j down', async (down) => {
    const { world, service, ref, put, setDown } = await start(4);
    await world.run(service.objects.delete(ref));
    const accept = vi.spyOn(world.device(3).memory, 'acceptRow');
    await handOff(world, () => put(7));
    setDown(...down);
    await world.run(world.clock.sleep(50));
    await expect(world.run<unknown>(change(service, ref))).rejects.toThrow(withCode('no-quorum'));
    setDown(2);
    for (const [write] of accept.mock.calls)
      await world.device(0).memory.acceptRow({ ...write, key: { ...write.key, fence: undefined } });
    await expect(world.run(remove(service))).rejects.toThrow(withCode('container-not-empty'));
    const versioned = { ...ref, container: await world.run(enable(service, ref)) };
    await world.run(service.objects.put({ ...versioned, body: Buffer.alloc(1) }));
    expect((await world.run(service.objects.head(versioned, { versionId: 'null' }))).size).toBe(7);
  });

  test.for([
    [0, 'down'],
    [3, 'down'],
    [0, 'hanging'],
    [3, 'hanging'],
  ] as const)('works after writes while device %i is %s', async ([id, fault]) => {
    const { world, service, ref, put } = await start();
    world.device(id).faults[fault] = true;
    await world.run(put(7));
    await world.run(service.objects.delete(ref));
    const startMs = world.clock.monotonicMs();
    await world.run<unknown>(change(service, ref));
    expect(world.clock.monotonicMs() - startMs).toBeLessThan(4_000);
  });
});

test('a handed-off deletion is found behind a page of settled copies', async () => {
  const { world, service, ref, setDown } = await start(4);
  const put = (_: unknown, at: number) =>
    service.objects.put({ ...ref, name: `${at}`, body: Buffer.alloc(1) });
  const accept = vi.spyOn(world.device(2).memory, 'acceptRow');
  await world.run(Promise.all(Array.from({ length: 1_001 }, put)));
  for (const [write] of accept.mock.calls) await world.device(3).memory.acceptRow(write);
  await world.run(service.internals.context.tables.checkHandoffs('object', ref.container.id));
  await handOff(world, () => service.objects.delete(ref));
  setDown(2);
  await expect(world.run(enable(service, ref))).rejects.toThrow(
    withCode('no-quorum', 'awaits repair (d4)'),
  );
});

test('a new container is changed without asking handoffs', async () => {
  const { world, service } = await start();
  const { container } = await world.run(service.containers.create({ account: 'a', name: 'new' }));
  await world.run(service.objects.delete({ container, name: 'k' }));
  await world.run(enable(service, { container, name: 'k' }));
  await world.run(service.containers.delete('a', 'new'));
  expect(world.device(3).calls.get('aggregate')).toBeUndefined();
});

test('once the checks have ended, an old container changes while a handoff is down', async () => {
  const { world, service, ref, setDown } = await start(4);
  const expire = async () => {
    const container = await service.containers.open('a', 'c');
    return await service.objects.delete({ ...ref, container }, { onlyIf: () => true });
  };
  setDown(3);
  await expect(world.run(expire())).rejects.toThrow(withCode('no-quorum'));
  await world.run(service.containers.endHandoffChecks('a'));
  expect(await world.run(service.containers.open('a', 'c'))).toEqual({
    ...ref.container,
    strictOnly: true,
  });
  expect(await world.run(expire())).toMatchObject({ existed: true });
});

test('a container with objects is refused as not empty, without a scan of handoffs', async () => {
  const { world, service, put, setDown } = await start(4);
  await handOff(world, () => put(7));
  setDown(2);
  await expect(world.run(remove(service))).rejects.toThrow(withCode('container-not-empty'));
  expect(world.device(3).calls.get('scanRows')).toBeUndefined();
});

test.for([500, 1_500])('versioning starts while two handoffs take %i ms', async (delayMs) => {
  const { world, service, ref } = await start(5);
  for (const { memory } of world.devices.slice(3)) {
    const aggregate = memory.aggregate.bind(memory);
    vi.spyOn(memory, 'aggregate').mockImplementation((...key) =>
      world.clock.sleep(delayMs).then(() => aggregate(...key)),
    );
  }
  expect((await world.run(enable(service, ref))).system).toEqual(withVersioning({}, 'enabled'));
});
