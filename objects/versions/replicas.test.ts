/** Versions on the real cluster client: round trips, and rows that only some devices have. */

import { Buffer } from 'node:buffer';
import { describe, expect, test, vi } from 'vitest';
import {
  defaultsOf,
  Failure,
  isFailure,
  noObservers,
  silentLogger,
  unlimitedMemory,
} from '#common';
import { withCode } from '#common/testing/failures';
import type { Tables } from '#quorum';
import { purgeFenceScope } from '#wire';
import { handOff } from '../../quorum/testing/hand-off.ts';
import { TestReplicas } from '../../quorum/testing/world.ts';
import { createObjectService, type ObjectServiceOptions } from '../create-service.ts';
import type { DeleteOptions, PutObject } from '../object-service.ts';
import { objectSettings } from '../settings.ts';
import { allowHandoffs } from '../testing/allow-handoffs.ts';
import { withVersioning } from './versioning.ts';

const broken = new Failure('unreachable', 'no-quorum', 'Too few devices answered');

async function open(versioning?: 'enabled' | 'suspended', devices = 3) {
  const world = new TestReplicas({ devices, isSpread: true });
  const start = (more: Partial<ObjectServiceOptions> = {}) =>
    createObjectService({
      ...world.cluster(),
      clock: world.clock,
      random: world.random,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      settings: defaultsOf(objectSettings),
      soleCoordinator: true,
      ...more,
    });
  const { objects, containers, internals } = start();
  const system = versioning === undefined ? {} : { versioning };
  let { container } = await containers.create({ account: 'a', name: 'box', system });
  const step = async <T>(work: () => Promise<T>) => {
    await world.clock.advance(1);
    return await world.run(work());
  };
  const ref = (name = 'k') => ({ container, name });
  return {
    world,
    start,
    internals,
    containers,
    objects,
    ref,
    put: (text: string, more: Partial<PutObject> = {}) =>
      step(
        async () =>
          (await objects.put({ ...ref(), body: Buffer.from(text), ...more })).info.versionId ?? '',
      ),
    remove: (options?: DeleteOptions) => step(() => objects.delete(ref(), options)),
    read: (choice = {}) =>
      step(() => objects.get(ref(), choice)).then(
        ({ inline }) => String(inline),
        (error) => (isFailure(error, 'missing') ? 'missing' : Promise.reject(error)),
      ),
    set: async (state: 'enabled' | 'suspended') => {
      container = await step(() =>
        containers.update(container, (now) => ({ system: withVersioning(now.system, state) })),
      );
      await containers.open('a', 'box');
    },
    only: (...up: number[]) => {
      for (const [at, { faults }] of world.devices.entries()) faults.down = !up.includes(at);
    },
    /** Round trips to a majority. */
    trips: async (work: () => Promise<unknown>) => {
      await containers.open('a', 'box');
      for (const { calls } of world.devices) calls.clear();
      await work();
      const count = (method: string) =>
        world.devices.reduce((sum, { calls }) => sum + (calls.get(method) ?? 0), 0);
      return (
        (count('acceptRow') + count('prepareRow')) / 3 + count('readRow') / 2 + count('scanRows')
      );
    },
  };
}

describe('round trips', () => {
  test('are as expected for each kind of request', async () => {
    const { put, remove, read, trips, world } = await open('enabled');
    const counted: Record<string, number> = {};
    let versionId = '';
    counted['PUT of a new name'] = await trips(async () => {
      versionId = await put('1');
    });
    counted['PUT over a version'] = await trips(() => put('2'));
    counted.GET = await trips(() => read());
    counted['DELETE of a noncurrent version'] = await trips(() => remove({ versionId }));
    await put('3');
    await world.clock.advance(1);
    for (const { memory } of world.devices)
      await memory.raiseFence({ scope: purgeFenceScope, epoch: world.clock.nowUs() });
    counted['PUT over a version that is older than forgotten tombstones'] = await trips(() =>
      put('4'),
    );
    counted['delete marker'] = await trips(() => remove());
    expect(counted).toEqual({
      'PUT of a new name': 4,
      'PUT over a version': 4,
      GET: 1,
      'DELETE of a noncurrent version': 5,
      'PUT over a version that is older than forgotten tombstones': 7,
      'delete marker': 7,
    });
  });
});

describe('a failed write that one device holds', () => {
  test.each(['put', 'delete'])(
    'a %s does not replace what was read after versioning was enabled',
    async (kind) => {
      const { put, remove, read, set, only, world } = await open();
      await put('kept');
      only(0);
      await expect(kind === 'put' ? put('failed') : remove()).rejects.toThrow(
        withCode('no-quorum'),
      );
      only(1, 2);
      await set('enabled');
      expect(await read()).toBe('kept');
      only(0, 1);
      await world.clock.advance(600_000);
      expect(await read()).toBe('kept');
    },
  );

  test('does not replace an object whose completion was repeated after that', async () => {
    const { put, set, only, world, start, ref, containers } = await open();
    const { uploads, objects } = start();
    const { uploadId } = await world.run(uploads.create(ref(), {}));
    const body = Buffer.from('completed');
    const part = await world.run(uploads.putPart({ ...ref(), uploadId, number: 1, body }));
    const complete = () => world.run(uploads.complete({ ...ref(), uploadId, parts: [part] }));
    await complete();
    // Otherwise the write would fail before it reaches any device.
    await containers.open('a', 'box');
    only(0);
    await expect(put('failed')).rejects.toThrow(withCode('no-quorum'));
    only(1, 2);
    await set('enabled');
    await complete();
    only(0, 1);
    await world.clock.advance(600_000);
    expect((await world.run(objects.head(ref()))).kind).toBe('multipart');
  });

  test('is not confused with one that handoff devices acknowledged', async () => {
    const { put, read, set, only, world, containers, internals, objects, ref } = await open(
      undefined,
      5,
    );
    await allowHandoffs(internals.context, ref().container);
    await put('old');
    await containers.open('a', 'box');
    await handOff(world, () => objects.put({ ...ref(), body: Buffer.from('acknowledged') }));
    only(0, 1, 3, 4);
    await expect(set('enabled')).rejects.toThrow(withCode('no-quorum'));
    // A member of release 0.5 does not check.
    vi.spyOn(internals.context.tables, 'checkHandoffs').mockResolvedValueOnce();
    await set('enabled');
    expect(await read()).toBe('old');
    only(1, 2);
    await world.clock.advance(600_000);
    expect(await read()).toBe('acknowledged');
  });
});

describe('a deletion whose process crashes after the head was written', () => {
  async function dying(options: DeleteOptions | ((versionId: string) => DeleteOptions)) {
    const scene = await open('enabled');
    const versionId = await scene.put('text', { name: 'folder/k' });
    const { tables } = scene.world.cluster();
    let isDead = false;
    const mortal = new Proxy(tables, {
      get:
        (target, method: keyof Tables) =>
        async (...args: never[]) => {
          if (isDead) throw broken;
          const answer = await (target[method] as (...all: never[]) => unknown)(...args);
          isDead = method === 'update';
          return answer;
        },
    });
    const other = scene.start({ tables: mortal });
    await other.objects.delete(
      scene.ref('folder/k'),
      typeof options === 'function' ? options(versionId) : options,
    );
    await other.close();
    return scene;
  }

  test('is visible in listings, which trigger its completion', async () => {
    const { containers, ref, world } = await dying({});
    const { container } = ref();
    expect((await containers.list(container, { limit: 9, delimiter: '/' })).entries).toEqual([]);
    const { entries } = await containers.listVersions(container, { limit: 9 });
    expect(entries).toMatchObject([{ isDeleteMarker: true, isLatest: true }, { size: 4 }]);
    await world.run(world.clock.sleep(10_000));
    expect(await containers.usage(container)).toMatchObject({ objects: 0, versions: 2 });
  });

  test('does not keep the container from being deleted, and leaves no row in it', async () => {
    const { containers, ref } = await dying((versionId) => ({ versionId }));
    await containers.delete('a', 'box');
    expect(await containers.usage(ref().container)).toMatchObject({ objects: 0, versions: 0 });
  });
});

test('a version that becomes current again is counted once', async () => {
  const { put, remove, containers, ref } = await open('enabled');
  await put('first');
  await remove({ versionId: await put('second') });
  expect(await containers.usage(ref().container)).toMatchObject({ bytes: 5, versionBytes: 0 });
  await put('3');
  expect(await containers.usage(ref().container)).toMatchObject({ bytes: 1, versionBytes: 5 });
});

test('a delimiter is not searched for in version ids', async () => {
  const { put, containers, ref } = await open('enabled');
  const delimiter = (await put('first')).slice(0, 1);
  await put('second');
  const { entries } = await containers.listVersions(ref().container, { limit: 9, delimiter });
  expect(entries.map(({ name }) => name)).toEqual(['k', 'k']);
});
