// @slow
import { expect, onTestFinished, test } from 'vitest';
import { defaultsOf, seededRandom } from '#common';
import { seedsOf } from '#common/testing/cases';
import { noDigest, type Row, type ScanRequest, type SparseScan } from '#wire';
import { createMemoryDevice } from '../../memory/memory-device.ts';
import { storageNodeSettings } from '../../settings.ts';
import { CountedDevice, range } from '../../testing/counted-device.ts';

const where = { table: 'objects', partition: 'p', hash: 7 };
const all: SparseScan = { prefix: '', delimiter: '', tombstonesMax: 2 ** 32 - 1 };
const none = Buffer.alloc(0);
const job = (at: number) => `jobs/${String(at).padStart(5, '0')}`;
const sortsOf = (rows: readonly Row[]) => rows.map(({ sort }) => sort);

/** A store, and the in-memory device as its model, which has no cache and takes no steps. */
async function scene() {
  const world = new CountedDevice();
  const store = await world.open({
    settings: { ...defaultsOf(storageNodeSettings), logAheadBytes: 0, scanPauseMsMax: 0 },
  });
  onTestFinished(() => store.close());
  const model = createMemoryDevice();
  const index = { scans: 0, entries: 0, duringScan: async () => {} };
  const scanIndex = world.index.scan.bind(world.index);
  world.index.scan = async (keys, beside, take) => {
    const page = await scanIndex(keys, beside);
    index.scans += 1;
    index.entries += page.entries.length;
    await index.duringScan();
    take?.(page.entries);
    return page;
  };
  let timeUs = 1;
  const write = async (sorts: readonly string[], deleted: boolean, meta = none) => {
    const version = { timeUs: timeUs++, coordinator: 1 };
    const writes = sorts.map((sort) => ({
      key: { ...where, sort },
      version,
      deleted,
      meta,
      bytes: 0,
      body: none,
    }));
    await Promise.all(writes.flatMap((one) => [store.acceptRow(one), model.acceptRow(one)]));
  };
  const scan = (more: Partial<ScanRequest> = {}) => {
    index.scans = index.entries = 0;
    return store.scanRows({ ...where, limit: 16, sparse: all, ...more });
  };
  return { store, model, index, write, scan };
}

test.each(seedsOf({ usual: 3, all: 60 }))(
  'sparse pages equal those of the model, seed %i',
  async (seed) => {
    const { store, model, write, scan } = await scene();
    const random = seededRandom(seed);
    const pick = <T>(...values: [T, ...T[]]) => values[random.below(values.length)] ?? values[0];
    const folders = ['a', 'a/', 'a/b/', 'a0', 'c\0/', '\uffff/', '\u{10ffff}/'];
    const names = folders.flatMap((folder) => range(100, 260).map((at) => folder + at));
    const some = (count: number) => names.slice(random.below(names.length)).slice(0, count);
    const bound = () => some(1).join('');
    await write(names, true);
    for (let step = 0; step < 150; step++) {
      const action = random.below(8);
      if (action === 0) await write(some(pick(1, 1, 9)), false, pick(none, Buffer.alloc(5000)));
      if (action === 1) await write(some(pick(1, 150)), true);
      if (action === 2) {
        const { rows } = await model.scanRows({ ...where, from: bound(), limit: 3 });
        const purged = rows.map(({ sort, version }) => ({ key: { ...where, sort }, version }));
        for (const device of [store, model]) await device.survey({ what: 'forget', rows: purged });
      }
      const request = {
        ...where,
        ...pick({}, {}, { from: bound(), inclusive: pick(true, false) }),
        ...pick({}, {}, { until: bound() }),
        reverse: pick(false, true),
        limit: pick(1, 3, 40),
        sparse: {
          prefix: pick('', '', '', 'a', 'a/', '\u{10ffff}'),
          delimiter: pick('', '/', '\u{10ffff}'),
          tombstonesMax: pick(all.tombstonesMax, all.tombstonesMax, random.below(500), 0),
        },
      };
      const [page, expected] = [await scan(request), await model.scanRows(request)];
      // A full page need not look for a further row.
      const more = expected.more || (page.more && page.rows.length === request.limit);
      const shown = ({ rows }: typeof page) =>
        rows.map((row) => `${row.sort} ${row.version.timeUs} ${row.meta.length}`);
      expect({ request, ...page, rows: shown(page) }).toEqual({
        request,
        ...expected,
        more,
        rows: shown(expected),
      });
    }
  },
);

test.each([false, true])(
  'tombstones are read once, and a change costs one run (reverse: %s)',
  async (reverse) => {
    const { index, write, scan } = await scene();
    await write(range(0, 2000).map(job), true);
    await scan({ reverse });
    for (const at of [0, 700, 1999, 2000]) {
      await write([job(at)], false);
      expect(sortsOf((await scan({ reverse })).rows)).toEqual([job(at)]);
      expect(index.entries).toBeLessThanOrEqual(130);
      await write([job(at)], true);
      await scan({ reverse });
      expect((await scan({ reverse })).rows).toEqual([]);
      expect(index).toMatchObject({ scans: 1, entries: 0 });
    }
  },
);

test('a row that is written behind the snapshot of a scan is in the next page', async () => {
  const { index, write, scan } = await scene();
  await write(range(0, 500).map(job), true);
  index.duringScan = async () => {
    if (index.scans === 1) await write([job(5)], false);
  };
  expect(await scan()).toMatchObject({ rows: [], aggregate: { digest: noDigest } });
  index.duringScan = async () => {};
  expect(sortsOf((await scan()).rows)).toEqual([job(5)]);
});

test('a large common prefix costs a seek, and small ones are read together', async () => {
  const { index, write, scan } = await scene();
  for (const [prefix, size, most] of [
    ['large-', 100, { scans: 21, entries: 150 }],
    ['small-', 5, { scans: 2, entries: 100 }],
  ] as const) {
    await write(
      range(0, 20 * size).map((at) => `${prefix}${at % 20}/${at}`),
      false,
    );
    const { rows } = await scan({ limit: 100, sparse: { ...all, prefix, delimiter: '/' } });
    expect(rows).toHaveLength(20);
    expect(index.scans).toBeLessThanOrEqual(most.scans);
    expect(index.entries).toBeLessThanOrEqual(most.entries);
  }
});

test('a common prefix is sought again only after the deletion of its first row', async () => {
  const { index, write, scan } = await scene();
  const firsts = async () => sortsOf((await scan({ sparse: { ...all, delimiter: '/' } })).rows);
  await write(['a/2', 'a/3', 'c/2', 'd/2'], false);
  index.duringScan = () => write(['d/1'], false);
  await firsts();
  index.duringScan = async () => {};
  expect(await firsts()).toEqual(['a/2', 'c/2', 'd/1']);
  await write(['a/4'], false);
  expect([await firsts(), index.entries]).toEqual([['a/2', 'c/2', 'd/1'], 0]);
  await write(['a/2', 'c/2', 'd/0'], false, Buffer.from('new'));
  const { rows } = await scan({ sparse: { ...all, delimiter: '/' } });
  const shown = rows.map(({ sort, meta }) => `${sort} ${meta}`);
  expect([shown, index.entries]).toEqual([['a/2 new', 'c/2 new', 'd/0 new'], 0]);
  await write(['d/0'], true);
  await write(['b/1'], false);
  expect(await firsts()).toEqual(['a/2', 'b/1', 'c/2', 'd/1']);
  await write(['a/2'], true);
  expect(await firsts()).toEqual(['a/3', 'b/1', 'c/2', 'd/1']);
});

test('a partition key that was never written costs no scan of the index', async () => {
  const { index, scan } = await scene();
  expect([(await scan()).rows, index.scans]).toEqual([[], 0]);
});

test('a page ends with a tombstone when it has read too many', async () => {
  const { write, scan } = await scene();
  for (let at = 0; at < 11_500; at += 500) await write(range(at, at + 500).map(job), true);
  const { rows, more, omitted } = await scan();
  expect([sortsOf(rows), more]).toEqual([[job(omitted?.rows ?? 0)], true]);
  expect(await scan()).toMatchObject({ rows: [], more: false, omitted: { rows: 11_500 } });
});
