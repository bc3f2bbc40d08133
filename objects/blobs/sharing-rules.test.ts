/** When blobs are shared, and what a share that fails leaves behind. */
import { hash } from 'node:crypto';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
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
import { isInternal } from '../containers/internal-container.ts';
import { createObjectService } from '../create-service.ts';
import { discardReplaced } from '../discard-replaced.ts';
import { originField } from '../import/origin.ts';
import { findRow } from '../move-object.ts';
import { patterned, readAll } from '../object-service.contract.ts';
import type { ObjectInfo, PutObject } from '../object-service.ts';
import { unlimitedClaim } from '../quotas/quota-service.ts';
import { withRegions } from '../regions/bucket-regions.ts';
import type { ObjectRow } from '../rows/object-row.ts';
import { objectRef } from '../rows/tables.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { blobOf, objectRowOf, putObjectRow } from '../testing/stored-rows.ts';
import { planSharedCopy } from './copy-blobs.ts';
import { createPin, lendObject } from './lend-object.ts';
import { originOf, type Sharing, shareBlobs, whileCopying } from './share-blobs.ts';

const body = patterned(200, 3);
const md5 = hash('md5', body);
const down = new Failure('unreachable', 'no-quorum', 'Down');

/** The object `a` has one blob. */
async function start() {
  const clock = new VirtualClock();
  const cluster = createMemoryCluster(seededRandom(1), clock);
  const settings = {
    ...defaultsOf(objectSettings),
    inlineBytesMax: 100,
    partBytesMin: 1,
    objectBytesMax: 200,
  };
  const parts = {
    clock,
    settings,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    random: seededRandom(2),
  };
  const service = createObjectService({ ...cluster, ...parts, soleCoordinator: true });
  onTestFinished(() => service.close());
  const {
    objects,
    internals: { context },
  } = service;
  const make = async (name: string, system = {}) =>
    (await service.containers.create({ account: 'a', name, system })).container;
  const plain = await make('c');
  const at = (name: string, container = plain) => ({ container, name });
  await objects.put({ ...at('a'), body });
  const row = await findRow(context, at('a'), undefined);
  /** Writes a row like that of `a`. */
  const forge = (name: string, info: Partial<ObjectInfo>, more: Partial<ObjectRow> = {}) =>
    putObjectRow(context.tables, objectRef(plain, name), {
      ...row,
      ...more,
      info: { ...row.info, ...info },
    });
  return { clock, cluster, service, objects, context, make, at, row, forge };
}

describe('a copy', () => {
  async function planner() {
    const world = await start();
    const object = await world.objects.get(world.at('a'));
    const plan = (
      more: Partial<PutObject> = {},
      info: Partial<ObjectInfo> = {},
      needsReading = false,
    ) =>
      planSharedCopy(world.context, {
        ...world.at('b'),
        body,
        length: info.size ?? body.length,
        copyOf: {
          object: Object.assign(Object.create(object), { info: { ...object.info, ...info } }),
          needsReading,
        },
        ...more,
      });
    return { ...world, plan };
  }

  test('shares only the whole of a plain object, and within the limit on sizes', async () => {
    const { plan, objects, at } = await planner();
    await objects.put({ ...at('inline'), body: Buffer.from('x') });
    const inline = { copyOf: { object: await objects.get(at('inline')) }, length: 1 };
    expect(await plan()).toBeDefined();
    const refused = [
      plan(inline),
      plan({ kind: 'slo' }),
      plan({}, { kind: 'slo' }),
      plan({ length: 199 }),
      plan({}, { size: 201 }),
    ];
    expect((await Promise.all(refused)).filter((one) => one !== undefined)).toEqual([]);
  });

  test('shares with a condition, unless another region may decide it', async () => {
    const { plan, at } = await planner();
    const regions = {
      uid: 'u',
      policy: 'p',
      home: 'two',
      term: 1,
      revision: 1,
      copies: [],
      awaited: [],
      isClosing: false,
      self: 'one',
      floorUs: 0,
      isDrained: false,
    };
    const system = withRegions({}, regions);
    const container = { ...at('b').container, system };
    const conditions = { ifNoneMatch: ['*'] };
    const plans = await Promise.all(
      [{ conditions }, { container }, { conditions, container }].map((more) => plan(more)),
    );
    expect(plans.map((one) => one !== undefined)).toEqual([true, true, false]);
  });

  test('is read only if its ETag may not be its MD5, or a checksum needs it', async () => {
    const { plan } = await planner();
    const etag = '0'.repeat(32);
    const plans = [
      plan({}, { etag }),
      plan({}, { etag }, true),
      plan({}, { etag, system: { [originField]: '' } }),
    ];
    const sums = await Promise.all(plans.map(async (one) => (await (await one)?.check())?.md5));
    expect(sums).toEqual([etag, md5, md5]);
  });

  test('is subject to the quota and the deadline of an upload', async () => {
    const { plan, clock, context } = await planner();
    await expect(
      plan({ quota: { ...unlimitedClaim, cover: () => Promise.reject(down) } }),
    ).rejects.toBe(down);
    const late = await plan();
    await clock.advance(context.settings.bodyDurationMsMax + 1);
    await expect(late?.check()).rejects.toThrow(withCode('body-timeout'));
  });
});

describe('a share', () => {
  async function sharer() {
    const world = await start();
    const { context, at, row } = world;
    const source = originOf(context, at('a'), row);
    const queued = vi.spyOn(context.garbage, 'add');
    const share = (sharing: Partial<Sharing<string>> = {}, request = {}) =>
      shareBlobs(
        context,
        { ...at('b'), ...request },
        {
          sources: [source],
          describe: () => row.info,
          otherwise: async ({ code }) => `instead: ${code}`,
          ...sharing,
        },
      );
    return { ...world, source, queued, share };
  }

  test('of a lost blob is not made', async () => {
    const { cluster, share } = await sharer();
    vi.spyOn(cluster.blobs, 'stream').mockImplementation(() => {
      throw new Failure('missing', 'blob-missing', 'Missing');
    });
    expect(await share()).toBe('instead: blob-missing');
  });

  test.each<Partial<ObjectRow>>([{ uploadId: 'f'.repeat(32) }, { blobs: [blobOf(9)] }])(
    'is not made if the source now has another claim or other blobs (%j)',
    async (more) => {
      const { forge, share } = await sharer();
      await forge('a', {}, more);
      expect(await share()).toBe('instead: segment-changed');
    },
  );

  test('falls back only for a failure of its registration', async () => {
    const { source, share } = await sharer();
    const bug = new TypeError('a bug');
    await expect(
      share({ sources: [{ ...source, confirm: () => Promise.reject(bug) }] }),
    ).rejects.toBe(bug);
    await expect(share({ describe: () => Promise.reject(down) })).rejects.toBe(down);
  });

  test('gives up its claim if its row was refused, and not if it may have been written', async () => {
    const { cluster, share, queued } = await sharer();
    const givenUp = () => queued.mock.calls.filter(([, , origin]) => origin?.claim);
    await expect(share({}, { conditions: { ifMatch: ['x'] } })).rejects.toThrow(Failure);
    expect(givenUp()).toHaveLength(1);
    cluster.fault = (_, what) => {
      if (what.endsWith('/b')) throw down;
    };
    await expect(share()).rejects.toBe(down);
    expect(givenUp()).toHaveLength(1);
  });

  test('releases every source', async () => {
    const { context, source } = await sharer();
    const release = vi.fn();
    vi.spyOn(context.reads, 'begin').mockReturnValue(release);
    await whileCopying(context, [source, source], async () => undefined);
    expect(release).toHaveBeenCalledTimes(2);
  });

  test('holds its sources, and rewrites none that already says that it is shared', async () => {
    const { context, cluster, at, source, share } = await sharer();
    expect(
      await whileCopying(context, [undefined, source], async () => context.reads.isEmpty),
    ).toBe(false);
    await share();
    const again = originOf(context, at('a'), await findRow(context, at('a'), undefined));
    const operations = new Set<string>();
    cluster.fault = (operation) => void operations.add(operation);
    await again.confirm(false);
    expect([...operations]).toEqual(['get']);
  });
});

describe('lent blobs', () => {
  const encrypted = { kind: 'AES256' } as const;

  test('come from plain objects, and an encrypted one only alone and without a customer key', async () => {
    const { service, objects, context, at, make, forge } = await start();
    const put = async (name: string, how: Parameters<typeof service.encryption.forWrite>[0]) =>
      objects.put({ ...at(name), body, encryption: await service.encryption.forWrite(how) });
    await put('e', encrypted);
    await put('c', { kind: 'SSE-C', customerKey: Buffer.alloc(32) });
    await forge('s', { kind: 'slo' });
    const lend = (names: string, target = at('t')) =>
      lendObject(context, { sources: [...names].map((name) => at(name)), target });
    const isLent = async (...given: Parameters<typeof lend>) =>
      (await lend(...given)) !== undefined;
    const lent = [];
    for (const names of ['e', 'aa', 'ae', 'c', 's', '']) if (await isLent(names)) lent.push(names);
    expect(lent).toEqual(['e', 'aa']);
    expect(await isLent('a', at('t', await make('v', { versioning: 'enabled' })))).toBe(false);
    expect((await lend('a'))?.info).not.toHaveProperty('parts');
    const parts = [{ number: 1, size: body.length, etag: md5 }];
    await forge('m', { kind: 'multipart', etag: `${md5}-1`, parts });
    expect((await lend('m'))?.info.parts).toEqual(parts);
  });

  test('come only from an object that still has the expected ETag', async () => {
    const { context, at } = await start();
    const lend = (etag: string) =>
      lendObject(context, { sources: [{ ...at('a'), etag }], target: at('t') });
    expect(await lend('other')).toBeUndefined();
    expect((await lend(md5))?.info.etag).toBe(md5);
  });

  test('are copied instead only if their list is too long', async () => {
    const { cluster, context, at } = await start();
    const failing = (error: unknown) => {
      cluster.fault = (operation) => {
        if (operation === 'update') throw error;
      };
      return lendObject(context, { sources: [at('a')], target: at('t') });
    };
    expect(await failing(new Failure('invalid', 'row-too-large', 'Too large'))).toBeUndefined();
    for (const error of [down, { code: 'row-too-large' }])
      await expect(failing(error)).rejects.toBe(error);
  });

  test('of a pin are neither encrypted nor coded, and its container is internal', async () => {
    const { service, objects, context, at, make, forge, row } = await start();
    await objects.put({
      ...at('e'),
      body,
      encryption: await service.encryption.forWrite(encrypted),
    });
    await forge('coded', {}, { blobs: [...row.blobs, { id: `${blobOf(9).id}010201`, length: 0 }] });
    const target = at('pin', await make('pins'));
    const pins = [];
    for (const name of ['a', 'e', 'coded'])
      pins.push((await createPin(context, { sources: [at(name)], target }))?.length);
    expect([pins, isInternal(await service.containers.open('a', 'pins'))]).toEqual([
      [1, undefined, undefined],
      true,
    ]);
  });
});

test('a link needs a valid name and unversioned containers, and copies an inline body', async () => {
  const { objects, at, make } = await start();
  await expect(objects.link(at('a'), at(''))).rejects.toThrow(withCode('name-invalid'));
  expect(await objects.link(at('a'), at('b', await make('v', { versioning: 'enabled' })))).toBe(
    false,
  );
  await objects.put({ ...at('inline'), body: Buffer.from('x') });
  await objects.link(at('inline'), at('b'));
  expect(String(await readAll(await objects.get(at('b'))))).toBe('x');
});

test('a replaced row gives up its blobs unless the new one has them under the same claim', async () => {
  const { context, at } = await start();
  const ref = objectRef(at('k').container, 'k');
  const queued = vi.spyOn(context.garbage, 'add').mockReturnValue();
  const replace = async (old: ObjectRow, next?: ObjectRow) => {
    await putObjectRow(context.tables, ref, old);
    queued.mockClear();
    const wasLive = discardReplaced(
      context,
      at('k'),
      { previous: await context.tables.get(ref) },
      next,
    );
    return [wasLive, queued.mock.calls[0]?.[2]?.own];
  };
  const old = objectRowOf([1]);
  expect(await replace(old, old)).toEqual([true, undefined]);
  expect(await replace(old, objectRowOf([1], 'copy'))).toEqual([true, true]);
  expect(await replace({ ...old, info: { ...old.info, deleteAtS: 1 } })).toEqual([false, true]);
});
