// @slow
import { expect, test } from 'vitest';
import { seedsOf } from '#common/testing/cases';
import { commonPrefixOf, noDigest, type Row, type ScanPage, type ScanRequest } from '#wire';
import type { ListRequest } from '../tables.ts';
import { TestReplicas } from '../testing/world.ts';
import { comparablePages, firstWrongSkip, narrowed } from './sparse-pages.ts';

const none = Buffer.alloc(0);
const where = { table: 'objects', partition: 'c' };
const job = (at: number) => `jobs/${String(at).padStart(4, '0')}`;

function scene(seed = 1) {
  const world = new TestReplicas({ seed });
  let timeUs = 1;
  const write = async (sort: string, deleted: boolean, devices = [0, 1, 2]) => {
    const version = { timeUs: timeUs++, coordinator: 9 };
    const key = { ...where, sort, hash: 0 };
    for (const device of devices)
      await world
        .device(device)
        .memory.acceptRow({ key, version, deleted, meta: none, bytes: 0, body: none });
  };
  const list = async (
    down: number,
    request: Partial<ListRequest> = {},
    { tables } = world.cluster(),
  ) => {
    world.devices.forEach(({ faults, calls }, at) => {
      faults.down = at === down;
      calls.clear();
    });
    const { entries } = await world.run(tables.list({ ...where, limit: 1000, ...request }));
    return entries.map(({ row, prefix }) => row?.sort ?? prefix);
  };
  const scans = () => world.device(0).calls.get('scanRows');
  return { world, write, list, scans };
}

const sparse = { prefix: '', delimiter: '/', tombstonesMax: 1000 };
const sparseScan = { limit: 10, sparse } as ScanRequest;
const answersOf = (...pages: object[]) =>
  pages.map((page, device) => ({ device, value: page as ScanPage }));
const omitting = (...counts: number[]) =>
  answersOf(...counts.map((rows) => ({ omitted: { rows, digest: 'd' } })));

test.each([
  [
    [1, 2, 2],
    [1, 2],
  ],
  [
    [2, 2, 1],
    [0, 1],
  ],
  [[1, 2], [0]],
])('of pages that omit %j tombstones, those at %j are merged', (counts, devices) => {
  expect(comparablePages(omitting(...counts)).map(({ device }) => device)).toEqual(devices);
});

test('each repetition of a scan omits fewer tombstones', () => {
  const next = (counts: number[], repeats: number, request = sparseScan) =>
    narrowed(request, omitting(...counts), { majority: 2, repeats }).sparse?.tombstonesMax;
  expect([0, 1, 2].map((repeats) => next([900, 901], repeats))).toEqual([868, 388, 0]);
  expect(next([50, 51], 0, { ...sparseScan, limit: 50 })).toBe(0);
  expect(next([900], 0)).toBeUndefined();
  expect(next([900, 901], 0, { ...sparseScan, sparse: undefined })).toBeUndefined();
});

test('a page ends with the first deleted row after which any replica has skipped', () => {
  const rowsOf = (...names: string[]) =>
    names.map((name) => ({ sort: name.replace('-', ''), deleted: name.startsWith('-') }) as Row);
  const merged = rowsOf('-a', '-b/1', 'c/1', '-d/1');
  const pages = answersOf({ rows: merged }, { rows: rowsOf('a', '-b/1', 'c/1', 'd/1') });
  expect(firstWrongSkip(sparseScan, pages, merged)).toBe(3);
});

test.each([0, 300, 999])(
  'a deletion that one replica has stays in effect once it was listed (row %i)',
  async (at) => {
    const { write, list } = scene();
    for (let other = 0; other < 1000; other++) await write(job(other), true);
    await write(job(at), false, [0, 2]);
    await write(job(at), true, [0]);
    expect([await list(2), await list(0), await list(1)]).toEqual([[], [], []]);
  },
);

test('a deletion in flight at the head of a queue costs one more scan', async () => {
  const { write, list, scans } = scene();
  for (let at = 0; at < 2100; at++) await write(job(at), at < 2000);
  await write(job(2000), true, [0]);
  expect([await list(2, { limit: 1 }), scans()]).toEqual([[job(2001)], 2]);
});

test('a deletion that many others have overtaken costs two more scans', async () => {
  const { write, list, scans } = scene();
  for (let at = 0; at < 2100; at++) await write(job(at), at < 2000 && at !== 1800);
  await write(job(1800), true, [0]);
  expect([await list(2, { limit: 1 }), scans()]).toEqual([[job(2000)], 3]);
});

test.each([{}, { spread: { partitions: [where.partition] } }])(
  'scattered differences cost a listing of three pages three more scans (%j)',
  async (request) => {
    const { write, list, scans } = scene();
    for (let at = 0; at < 6000; at++) await write(job(at), true, at % 500 ? [0, 1] : [0]);
    expect([await list(2, request), scans()]).toEqual([[], 6]);
  },
);

test('a difference among few tombstones costs one more scan', async () => {
  const { write, list, scans } = scene();
  for (let at = 0; at < 900; at++) await write(job(at), true, at === 0 ? [0] : [0, 1]);
  expect([await list(2), scans()]).toEqual([[], 2]);
});

test.each([0, 1, 2])(
  'a deletion in flight makes no listing wait for hung replica %i',
  async (hung) => {
    const { world, write, list } = scene();
    for (let at = 0; at < 200; at++) await write(job(at), at < 100);
    await write(job(100), true, [(hung + 1) % 3]);
    world.device(hung).faults.hanging = true;
    const startedMs = world.clock.monotonicMs();
    expect(await list(-1, { limit: 1 })).toEqual([job(101)]);
    expect(world.clock.monotonicMs() - startedMs).toBeLessThan(500);
  },
);

test('a common prefix is listed although a replica starts it with a deleted row', async () => {
  const { write, list } = scene();
  await write('a/1', false, [0]);
  await write('a/1', true, [1, 2]);
  await write('a/2', false, [0, 2]);
  expect(await list(2, { delimiter: '/' })).toEqual(['a/']);
});

test('pages without a digest do not confirm each other', async () => {
  const { world, write, list } = scene();
  for (const { service, memory } of world.devices)
    service.scanRows = async (request) => {
      const page = await memory.scanRows(request);
      return { ...page, aggregate: { ...page.aggregate, digest: noDigest } };
    };
  const cluster = world.cluster();
  await list(-1, {}, cluster);
  for (const at of [0, 1, 2]) await write(job(at), false, [at, (at + 1) % 3]);
  expect(await list(-1, {}, cluster)).toEqual([0, 1, 2].map(job));
});

test.each(seedsOf({ usual: 24, all: 1000 }))(
  'diverged replicas list what was acknowledged, seed %i',
  async (seed) => {
    const { world, write, list } = scene(seed);
    const { random } = world;
    const { service, memory } = world.device(0);
    // A device of release 0.5.
    if (seed % 4 === 0)
      service.scanRows = (request) => memory.scanRows({ ...request, sparse: undefined });
    const live = new Set<string>();
    for (let step = 0; step < 400; step++) {
      const sort = `${random.below(9)}${random.below(9) === 0 ? '' : '/'}${random.below(30)}`;
      const deleted = random.below(8) > 0;
      const missing = random.below(seed % 3 === 0 ? 3 : 60);
      await write(
        sort,
        deleted,
        [0, 1, 2].filter((device) => device !== missing),
      );
      if (deleted) live.delete(sort);
      else live.add(sort);
    }
    for (const delimiter of ['/', '']) {
      const [reverse, limit, skipped] = [
        random.below(2) === 0,
        1 + random.below(20),
        `${random.below(20)}`,
      ];
      const sorts = [...live].filter((sort) => !sort.endsWith(skipped)).sort();
      const names = [
        ...new Set(sorts.map((sort) => commonPrefixOf(sort, { prefix: '', delimiter }) ?? sort)),
      ];
      const skip = ({ sort }: { sort: string }) => sort.endsWith(skipped);
      expect(await list(random.below(4), { delimiter, reverse, limit, skip })).toEqual(
        (reverse ? names.reverse() : names).slice(0, limit),
      );
    }
  },
);
