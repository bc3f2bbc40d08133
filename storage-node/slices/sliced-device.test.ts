/** A device with four workers behaves like a single store. */
// @slow

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { defaultsOf, Failure, seededRandom, systemDisk } from '#common';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import {
  type BlobKey,
  blobIdInSlice,
  type DeviceScanRequest,
  type DeviceService,
  partitionInSlice,
  type RowKey,
} from '#wire';
import { deviceServiceContract } from '../../wire/device-service.contract.ts';
import { at, blobOf, patterned, tombstoneFields, writeOf } from '../../wire/testing/requests.ts';
import { createMemoryDevice } from '../memory/memory-device.ts';
import { storageNodeSettings } from '../settings.ts';
import type { WorkersOptions } from '../testing/open-workers.ts';
import { SimulatedDevice } from '../testing/simulated-device.ts';

async function open(more: Partial<WorkersOptions> = {}) {
  const world = new SimulatedDevice();
  const opened = await world.openWorkers(seededRandom(1), 4, more);
  return { ...opened, world, device: opened.views[2] ?? expect.unreachable() };
}

/** Translates the contract's keys, so that they fall into the slices after `offset`. */
function inSlices(device: DeviceService, offset: number): DeviceService {
  const sliceOf = (text: string) => 1 + ((offset + (text.codePointAt(text.length - 1) ?? 0)) % 31);
  const tables = new Map([
    ['objects', 'object'],
    ['t', 'object-version'],
  ]);
  const originals = new Map<string, object>();
  const row = <Name extends { table: string; partition: string }>(name: Name): Name => {
    const table = tables.get(name.table) ?? name.table;
    const partition = partitionInSlice(name.partition, sliceOf(name.partition));
    originals.set(`${table} ${partition}`, { table: name.table, partition: name.partition });
    return { ...name, table, partition };
  };
  const rowBack = <Name extends { table: string; partition: string }>(name: Name): Name => ({
    ...name,
    ...originals.get(`${name.table} ${name.partition}`),
  });
  const blob = (key: BlobKey): BlobKey => {
    if (!/^0{26}[0-9a-f]{6,14}$/.test(key.id)) return key;
    const whole = key.id.slice(0, 32);
    const id = blobIdInSlice(whole.slice(8), sliceOf(whole)) + key.id.slice(32);
    originals.set(id, { id: key.id });
    return { ...key, id };
  };
  const blobBack = <Key extends BlobKey>(key: Key): Key => ({ ...key, ...originals.get(key.id) });
  const asked = (request: DeviceScanRequest): DeviceScanRequest => {
    if (request.what === 'versions') return { ...request, of: row(request.of) };
    if (request.what === 'digests' && request.within)
      return { ...request, within: row(request.within) };
    if (request.what === 'partitions' && request.after)
      return { ...request, after: row(request.after) };
    if (request.what !== 'forget') return request;
    return { ...request, rows: request.rows.map((one) => ({ ...one, key: row(one.key) })) };
  };
  return {
    ...device,
    readRow: (key, want) => device.readRow(row(key), want),
    acceptRow: (write) => device.acceptRow({ ...write, key: row(write.key) }),
    prepareRow: (key, ballot) => device.prepareRow(row(key), ballot),
    scanRows: (request) => device.scanRows(row(request)),
    aggregate: (table, partition, hash, fence) => {
      const name = row({ table, partition });
      return device.aggregate(name.table, name.partition, hash, fence);
    },
    putBlob: (key, chunks, options) => device.putBlob(blob(key), chunks, options),
    openBlob: (key, options) => device.openBlob(blob(key), options),
    readBlob: (key, from, length) => device.readBlob(blob(key), from, length),
    statBlob: (key) => device.statBlob(blob(key)).then((info) => info && blobBack(info)),
    deleteBlob: (key) => device.deleteBlob(blob(key)),
    listBlobs: async ({ after, ...request }) =>
      (await device.listBlobs({ ...request, ...(after && { after: blob(after) }) })).map(blobBack),
    survey: async (request) => {
      const { feed, partitions, ...reply } = await device.survey(asked(request));
      const changes = feed?.changes.map((one) => ({ ...one, key: rowBack(one.key) })) ?? [];
      return {
        ...reply,
        partitions: partitions.map(rowBack),
        ...(feed && { feed: { ...feed, changes } }),
      };
    },
  };
}

const settings = {
  ...defaultsOf(storageNodeSettings),
  logFileBytes: 256 * 1024,
  logAheadBytes: 16 * 1024,
};

// The contract's default key is in slice 1 here, and below in slice 6 of the calling worker.
deviceServiceContract('four workers in memory', async () => {
  const { device, close } = await open({ settings });
  return { device: inSlices(device, 12), close };
});

deviceServiceContract('four workers on a real disk', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'pileus-slices-'));
  const real = { settings, folder, disk: systemDisk, indexOf: () => undefined };
  const { device, close } = await open(real);
  return {
    device: inSlices(device, 17),
    close: async () => {
      await close();
      await rm(folder, { recursive: true });
    },
  };
});

const keyIn = (slice: number, sort = 'a'): RowKey => ({
  table: 'object',
  partition: partitionInSlice('c', slice),
  sort,
  hash: (slice % 3) * 0x50000000,
});
const blobIn = (slice: number): BlobKey => ({
  id: blobIdInSlice(blobOf('1').id, slice),
  hash: (slice % 3) * 0x50000000,
});
const slices = Array.from({ length: 32 }, (_, slice) => slice);

async function fill(device: DeviceService): Promise<void> {
  for (const slice of slices) {
    await device.acceptRow(writeOf('a', at(slice + 1), { key: keyIn(slice), ...tombstoneFields }));
    await device.acceptRow(writeOf('b', at(slice + 1), { key: keyIn(slice, 'b') }));
    await device.putBlob(blobIn(slice), [patterned(100, slice)], {});
  }
}

describe('with keys in all slices', () => {
  test('device scans and listings match those of a single store, page by page', async () => {
    const { device, stores } = await open();
    const twin = createMemoryDevice();
    const both = async <T>(ask: (one: DeviceService) => Promise<T>) => {
      const answer = await ask(device);
      expect(answer).toEqual(await ask(twin));
      return answer;
    };
    await both(fill);
    for (const store of stores.values()) expect(await store.status()).toMatchObject({ blobs: 8 });
    const rows = [3, 4, 5, 30].map((slice) => ({ key: keyIn(slice), version: at(slice + 1) }));
    await both(async (one) => (await one.survey({ what: 'forget', rows })).records);
    await both((one) => one.survey({ what: 'fences', limit: 9 }));
    await both((one) => one.survey({ what: 'digests', power: 2, first: 0, count: 4 }));
    await both((one) => one.status().then(({ rows, blobs }) => [rows, blobs]));
    let [partition, blob] = [{}, {}];
    for (let page = 0; page < 7; page++) {
      const ask = { what: 'partitions', from: 0, until: 2 ** 32, limit: 5, ...partition } as const;
      const { partitions } = await both(async (one) => {
        const { partitions, next } = await one.survey(ask);
        return { partitions, more: next !== undefined };
      });
      const blobs = await both((one) => one.listBlobs({ limit: 5, ...blob }));
      expect([partitions.length, blobs.length]).toEqual(page < 6 ? [5, 5] : [2, 2]);
      [partition, blob] = [{ after: partitions.at(-1) }, { after: blobs.at(-1) }];
    }
  });

  test('the feed lists every change once, in full pages, however they are spread over the stores', async () => {
    const { device } = await open();
    const read = async (after: string) =>
      (await device.survey({ what: 'feed', after, trim: after, newId: 'a1', limit: 10 })).feed ??
      expect.unreachable();
    let page = await read('');
    await fill(device);
    for (let row = 0; row < 41; row++)
      await device.acceptRow(writeOf('', at(1), { key: keyIn(3, `hot-${row}`) }));
    const seen: string[] = [];
    do {
      page = await read(page.cursor);
      expect(page.hasGap).toBe(false);
      expect(page.changes).toHaveLength(page.more ? 10 : 5);
      seen.push(...page.changes.map(({ key }) => `${key.partition} ${key.sort}`));
    } while (page.more);
    expect([seen.length, new Set(seen).size]).toEqual([105, 105]);
  });

  test('a scrub finds corrupt records in every store, and they are listed in pages', async () => {
    const { device, world } = await open();
    const keys = [0, 1, 2, 3].map(blobIn);
    for (const [store, key] of keys.entries()) {
      await device.putBlob(key, [patterned(30_000, 1)], {});
      const folder = store === 0 ? '/device' : `/device/stores/${store}`;
      for (const { name } of await world.disk.list(`${folder}/blobs/000000`)) {
        const file = await world.disk.open(`${folder}/blobs/000000/${name}`, 'write');
        if ((await file.size()) > 0) await file.write([Buffer.alloc(8, 7)], 20_000);
      }
    }
    const walk = async (ask: Extract<DeviceScanRequest, { what: 'scrub' | 'quarantined' }>) => {
      const pages = [await device.survey(ask)];
      for (let after = pages[0]?.next; after !== undefined; after = pages.at(-1)?.next)
        pages.push(await device.survey({ ...ask, after }));
      return pages;
    };
    const steps = await walk({ what: 'scrub', bytesMax: 1_000_000 });
    expect(steps.reduce((sum, { bad }) => sum + bad, 0)).toBe(4);
    const pages = await walk({ what: 'quarantined', limit: 3 });
    expect(pages.flatMap(({ quarantined }) => quarantined)).toEqual(keys.map((blob) => ({ blob })));
  });
});

describe('when workers start and stop', () => {
  const stale = (slice: number) => ({ ...keyIn(slice), fence: { scope: 'v', epoch: 1 } });

  test('calls wait while their store moves, and every worker then finds all data', async () => {
    const { device, views, scale, controls } = await open();
    await fill(device);
    for (const active of [1, 3, 4, 2]) {
      const writes = slices.map((slice) =>
        writeOf('c', at(active), { key: keyIn(slice, `${active}`) }),
      );
      const moved = scale(active);
      for (const write of writes) await device.acceptRow(write);
      await moved;
      expect([controls.misplaced, controls.isIn(3)]).toEqual([[], active === 4]);
      for (const [at, { key }] of writes.entries())
        expect(await views[at % 4]?.readRow(key, { body: false })).toBeDefined();
    }
    expect(await device.status()).toMatchObject({ blobs: 32, rows: 32 * 5 });
  });

  test('a store stays while a blob is streamed to it', async () => {
    const { device, scale, controls, world } = await open();
    await fill(device);
    const key = { ...blobIn(2), id: blobIdInSlice('a'.repeat(32), 2) };
    const writer = await device.openBlob(key, {});
    const moved = scale(1);
    await until(() => expect(controls.isMoving).toBe(true));
    await new Promise(setImmediate);
    await world.clock.advance(300);
    await moved;
    expect(controls.misplaced).toEqual([2]);
    await writer.append([patterned(100, 1)]);
    await writer.commit();
    await scale(1);
    expect([controls.misplaced, await device.readBlob(key, 0, 100)]).toEqual([
      [],
      patterned(100, 1),
    ]);
  });

  test('a store that does not open again refuses its calls until a later attempt succeeds', async () => {
    const { device, scale, world } = await open();
    await fill(device);
    world.disk.faults.before = (operation, path) => {
      if (operation === 'open' && path === '/device/stores/3/device.json')
        throw new Failure('unreachable', 'disk-error', 'The disk failed');
    };
    await scale(1);
    const read = (slice: number) => device.readRow(keyIn(slice, 'b'), { body: false });
    await expect(read(3)).rejects.toMatchObject({ code: 'device-broken' });
    await expect(device.status()).rejects.toThrow(withCode('device-broken', '/device/stores/3'));
    expect(await read(2)).toBeDefined();
    world.calm();
    await scale(1);
    expect(await read(3)).toBeDefined();
  });

  test('a fence that is raised while a store is created reaches that store', async () => {
    for (let delay = 0; delay < 40; delay++) {
      const { device, views } = await open();
      const written = views[1]?.acceptRow(writeOf('a', at(1), { key: keyIn(1) }));
      for (let turn = 0; turn < delay * 15; turn++) await undefined;
      await Promise.all([written, device.raiseFence({ scope: 'v', epoch: 2 })]);
      await expect(device.readRow(stale(1), { body: false })).rejects.toMatchObject({
        code: 'row-fenced',
      });
    }
  });
});

test('a fence that reached one store is reported only once all have it', async () => {
  const { device, stores } = await open();
  await fill(device);
  await stores.get(3)?.raiseFence({ scope: 'v', epoch: 9 });
  expect(await device.raiseFence({ scope: 'v', epoch: 2 })).toBe(9);
  const stale = device.readRow({ ...keyIn(1), fence: { scope: 'v', epoch: 8 } }, { body: false });
  await expect(stale).rejects.toMatchObject({ code: 'row-fenced' });
});
