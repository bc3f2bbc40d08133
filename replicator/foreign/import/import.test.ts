// @slow
import { text } from 'node:stream/consumers';
import { describe, expect, onTestFinished, test } from 'vitest';
import {
  defaultsOf,
  Failure,
  isFailure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import {
  createObjectService,
  type DeleteOptions,
  type ImportOptions,
  type ListObjects,
  sourceFailure,
  type WriteConditions,
} from '#objects';
import { objectSettings } from '#objects/settings';
import type { Tables } from '#quorum';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import { MemorySource } from '../../../objects/testing/memory-source.ts';
import { startImports } from './lazy-imports.ts';

const place = { account: 'AUTH_a', name: 'photos' };
const request = { ...place, source: 'old', bucket: 'photos' };

/** Two API nodes. The first takes the job, 3 s after the start; clients use the second. */
async function importing(versioning: 'off' | 'enabled', options: ImportOptions = {}) {
  const [clock, random, source] = [
    new VirtualClock(),
    seededRandom(1),
    new MemorySource(versioning),
  ];
  const cluster = createMemoryCluster(random, clock);
  const node = (tables: Tables) =>
    createObjectService({
      tables,
      blobs: cluster.blobs,
      clock,
      random,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      settings: { ...defaultsOf(objectSettings), containerCacheMs: 0 },
      importHost: async () => ({
        open: () => source,
        defaultEncryption: () => undefined,
        scheduleExpiry: async () => undefined,
      }),
    });
  const copier = { beforeUpdate: (_table: string): unknown => undefined };
  const first = node({
    ...cluster.tables,
    update: async (ref, ...rest) => {
      await copier.beforeUpdate(ref.table);
      return await cluster.tables.update(ref, ...rest);
    },
  });
  const second = node(cluster.tables);
  const { objects, containers } = second;
  const [firstJobs, secondJobs] = [startImports(first), startImports(second)];
  onTestFinished(async () => {
    await Promise.all([firstJobs.close(), secondJobs.close()]);
    await Promise.all([first.close(), second.close()]);
  });
  const [imports] = await Promise.all([secondJobs.load(), firstJobs.load()]);
  await clock.advance(1);
  await Promise.all([imports.start({ ...request, ...options }), clock.advance(2_000)]);
  const open = () => containers.open(place.account, place.name);
  const ref = async (name: string) => ({ container: await open(), name });
  return {
    clock,
    source,
    cluster,
    copier,
    imports,
    objects,
    containers,
    ref,
    saving: async () => await second.countSaving(await open()),
    put: async (name: string, body: string, conditions?: WriteConditions) =>
      await objects.put({
        ...(await ref(name)),
        body: Buffer.from(body),
        ...(conditions && { conditions }),
      }),
    remove: async (name: string, how?: DeleteOptions) => await objects.delete(await ref(name), how),
    read: async (name: string, versionId?: string) =>
      await objects.get(await ref(name), versionId ? { versionId } : {}).then(
        (found) => text(found.read(0, found.info.size)),
        (error: unknown) => (isFailure(error, 'missing') ? undefined : Promise.reject(error)),
      ),
    list: async (range: Partial<ListObjects> = {}) => {
      const keys: string[] = [];
      for (let more = true; more;) {
        const marker = keys.at(-1);
        const page = await containers.list(await open(), {
          ...range,
          limit: 2,
          ...(marker && { marker }),
        });
        keys.push(...page.entries.map((entry) => entry.name ?? entry.prefix));
        more = page.more;
      }
      return keys;
    },
    versions: async (by: 'position' | 'versionId') => {
      const lines: string[] = [];
      for (let more = true, from = {}; more;) {
        const page = await containers.listVersions(await open(), { ...from, limit: 2 });
        for (const entry of page.entries.filter((one) => one.prefix === undefined)) {
          lines.push(`${entry.name} ${entry.versionId} ${entry.isLatest}`);
          from = { nameMarker: entry.name, versionMarker: entry[by] };
        }
        more = page.more;
      }
      return lines;
    },
    complete: async () => {
      await clock.advance(40_000);
      expect(await imports.show(place)).toMatchObject({ state: 'completed', error: '' });
      source.before = () => expect.unreachable('the source is used after the import');
    },
  };
}

/** A hook that runs `work` at the first call with this argument. */
function onceAt(wanted: string, work: () => unknown) {
  let calls = 0;
  return (given: string) => given === wanted && calls++ === 0 && work();
}

describe.each(['off', 'enabled'] as const)('with versioning %s', (versioning) => {
  describe.each(['downloads', 'commits'] as const)('while the copy %s', (moment) => {
    test.each(['put', 'delete', 'delete version'] as const)('a local %s wins', async (action) => {
      const world = await importing(versioning);
      const { versionId } = world.source.put('k', 'old');
      const act = () =>
        action === 'put'
          ? world.put('k', 'new')
          : world.remove('k', action === 'delete' ? {} : { versionId });
      if (moment === 'downloads') world.source.before = onceAt('read', act);
      else world.copier.beforeUpdate = onceAt('object', act);
      await world.complete();
      expect(await world.read('k')).toBe(action === 'put' ? 'new' : undefined);
    });
  });

  test.each([1, 2, 3])('random requests match a model (seed %i)', async (seed) => {
    const world = await importing(versioning, { bytesPerSecond: 2 });
    const random = seededRandom(seed);
    const below = (count: number) => random.bytes(1).readUInt8() % count;
    const names = ['a', 'a b', 'a/1', 'a/2', 'b/1', 'c', 'd/e/f'];
    const model = new Map<string, { id: string; body: string | undefined }[]>();
    const history = (name: string) => model.get(name) ?? [];
    const add = (name: string, id = 'null', body?: string) =>
      model.set(
        name,
        versioning === 'off' ? (body ? [{ id, body }] : []) : [{ id, body }, ...history(name)],
      );
    for (let n = 0; n < 20; n++) {
      const [name = '', body] = [
        names[below(7)],
        versioning !== 'off' && below(3) === 0 ? undefined : `old ${n}`,
      ];
      add(name, world.source.put(name, body).versionId, body);
    }
    const checkListings = async () => {
      const live = names.filter((name) => history(name)[0]?.body);
      expect(await world.list()).toEqual(live);
      expect(await world.list({ reverse: true })).toEqual(live.toReversed());
      expect(await world.list({ delimiter: '/' })).toEqual([
        ...new Set(live.map((name) => name.replace(/\/.*/, '/'))),
      ]);
      const lines = names.flatMap((name) =>
        history(name).map(({ id }, at) => `${name} ${id} ${at === 0}`),
      );
      expect(await world.versions('position')).toEqual(lines);
      expect(await world.versions('versionId')).toEqual(lines);
    };
    for (let step = 0; step < 30; step++) {
      const name = names[below(7)] ?? '';
      const [action, some] = [below(6), history(name)[below(2)]];
      if (action === 0)
        add(name, (await world.put(name, `new ${step}`)).info.versionId, `new ${step}`);
      else if (action === 1) {
        const { versionId, existed } = await world.remove(name);
        expect(existed).toBe(history(name)[0]?.body !== undefined);
        add(name, versionId);
      } else if (action < 4 && some) {
        expect(await world.read(name, some.id)).toBe(some.body);
        expect((await world.remove(name, { versionId: some.id })).existed).toBe(true);
        model.set(
          name,
          history(name).filter((one) => one !== some),
        );
      } else expect(await world.read(name)).toBe(history(name)[0]?.body);
      await checkListings();
      await world.clock.advance(step * 50);
    }
    await world.complete();
    await checkListings();
    for (const [name, versions] of model)
      for (const { id, body } of versions) expect(await world.read(name, id)).toBe(body);
  });

  test('conditions see the source, and a refused deletion hides nothing', async () => {
    const { source, put, remove, read } = await importing(versioning);
    const { etag } = source.put('k', 'old');
    const failed = { code: 'condition-failed' };
    await expect(put('k', 'new', { ifNoneMatch: ['*'] })).rejects.toMatchObject(failed);
    await expect(remove('k', { conditions: { ifMatch: ['other'] } })).rejects.toMatchObject(failed);
    const outcomes = await Promise.allSettled(
      [1, 2, 3].map(() => put('k', 'new', { ifMatch: [etag] })),
    );
    expect(outcomes.filter(({ status }) => status === 'fulfilled')).toHaveLength(1);
    expect(await read('k')).toBe('new');
  });

  test("the comparison picks up the source's changes, except where clients made their own", async () => {
    const { source, clock, imports, objects, ref, read, list, complete } = await importing(
      versioning,
      { follows: true },
    );
    const tagged = ['retagged', 'ours'].map((name) => source.put(name, 'old'));
    for (const name of ['changed', 'gone', 'z gone']) source.put(name, 'old');
    await clock.advance(20_000);
    await objects.update(
      await ref('ours'),
      ({ system }) => ({ system: { ...system, tags: 'by=us' } }),
      { keepModified: true },
    );
    await objects.copy({ source: await objects.get(await ref('gone')), target: await ref('copy') });
    for (const held of tagged) held.tags = 'by=them';
    for (const name of ['added', 'changed']) source.put(name, 'new');
    for (const name of ['gone', 'z gone']) source.keys.delete(name);
    await imports.change(place, { follows: false });
    await complete();
    expect(await list()).toEqual(['added', 'changed', 'copy', 'ours', 'retagged']);
    expect(await read('changed')).toBe('new');
    expect((await objects.head(await ref('retagged'))).system.tags).toBe('by=them');
    expect((await objects.head(await ref('ours'))).system.tags).toBe('by=us');
  });
});

test('eight keys are copied at once, although the pages of the source are smaller', async () => {
  const { clock, source } = await importing('off');
  for (let n = 0; n < 20; n++) source.put(`key-${n}`, 'text');
  const held = Promise.withResolvers<void>();
  let reads = 0;
  source.before = (request) => request === 'read' && ++reads && held.promise;
  await clock.advance(10_000);
  const atOnce = reads;
  held.resolve();
  expect(atOnce).toBe(8);
});

test('a locked copy does not follow its source', async () => {
  const { source, clock, imports, objects, ref, read, complete } = await importing('enabled', {
    follows: true,
  });
  const lock = { 'lock-mode': 'COMPLIANCE', 'lock-until': '4000000000' };
  const [weakened, deleted] = [source.put('weakened', 'a'), source.put('deleted', 'b')];
  weakened.lock = deleted.lock = lock;
  await clock.advance(10_000);
  weakened.lock = {};
  source.keys.delete('deleted');
  await imports.change(place, { follows: false });
  await complete();
  expect(await read('deleted', deleted.versionId)).toBe('b');
  expect((await objects.head(await ref('weakened'))).system).toMatchObject(lock);
});

test('without its source, only what is known locally is answered', async () => {
  const { source, clock, imports, put, read, list, saving, complete } = await importing('off');
  for (const name of ['read', 'unread']) source.put(name, 'old');
  await read('read');
  source.before = () => Promise.reject(sourceFailure('away'));
  await put('written', 'new');
  expect([await read('read'), await read('written')]).toEqual(['old', 'new']);
  expect(await saving()).toMatchObject({ objects: 2, is_complete: true });
  for (const ask of [list, () => read('unread'), () => put('unread', '', { ifNoneMatch: ['*'] })])
    await expect(ask()).rejects.toMatchObject({ kind: 'unreachable' });
  await clock.advance(10_000);
  expect(await imports.show(place)).toMatchObject({ state: 'active', error: 'away' });
  source.before = () => undefined;
  await complete();
});

test('a full cluster serves reads from the source', async () => {
  const { source, cluster, read } = await importing('off');
  source.put('k', 'x'.repeat(100_000));
  cluster.fault = (operation) => {
    if (operation.endsWith('-blob')) throw new Failure('busy', 'device-full', 'full');
  };
  expect(await read('k')).toHaveLength(100_000);
  expect(cluster.stored.size).toBe(0);
});

test('a corrupt object is reported, and prevents completion until it is deleted', async () => {
  const { source, clock, imports, remove, list, complete } = await importing('off');
  source.put('bad', 'old').body = Buffer.from('rot');
  source.put('good', 'old');
  await clock.advance(20_000);
  expect(await imports.show(place)).toMatchObject({
    state: 'active',
    lastPass: { failures: [{ name: 'bad' }] },
  });
  await remove('bad');
  await complete();
  expect(await list()).toEqual(['good']);
});

test.each(['new', undefined])(
  'a read that meets a change at the source returns %s',
  async (body) => {
    const { source, read } = await importing('off');
    source.put('k', 'old');
    source.before = onceAt('read', () => {
      if (body === undefined) source.keys.delete('k');
      else source.put('k', body);
      throw sourceFailure('changed', { facts: { hasChanged: true } });
    });
    expect(await read('k')).toBe(body);
  },
);

test('an object that always answers with Retry-After does not hold up the others', async () => {
  const { source, clock, imports } = await importing('off');
  for (const name of ['damaged', 'good']) source.put(name, 'old');
  const find = source.find.bind(source);
  const slowDown = sourceFailure('slow down', { facts: { retryAfterMs: 5_000 } });
  source.find = (name, id) => (name === 'damaged' ? Promise.reject(slowDown) : find(name, id));
  await clock.advance(10_000);
  expect(await imports.show(place)).toMatchObject({
    lastPass: { differences: 1, failures: [{ name: 'damaged' }] },
  });
});

test('the bandwidth limit holds, and another node continues when the first is cut off', async () => {
  const { source, clock, copier, imports, complete } = await importing('off', {
    bytesPerSecond: 100,
  });
  for (let n = 0; n < 150; n++) source.put(`k${n}`, '0123456789');
  await clock.advance(13_500);
  const { transferredBytes, pass } = await imports.show(place);
  expect(transferredBytes).toBeCloseTo(1_200, -2);
  expect(pass.objects).toBe(100);
  copier.beforeUpdate = () => Promise.reject(new Failure('unreachable', 'no-quorum', 'cut off'));
  await complete();
  expect((await imports.show(place)).transferredBytes).toBeLessThan(1_600);
});

test('a read that outlasts the import does not return an object that was deleted after it', async () => {
  const { source, imports, remove, read } = await importing('off');
  source.put('k', 'old');
  source.before = onceAt('read', () =>
    imports.change(place, { state: 'cancelled' }).then(() => remove('k')),
  );
  expect(await read('k')).toBeUndefined();
});

test('deletions outlive a cancelled import, and go with the container', async () => {
  const { source, clock, cluster, imports, containers, remove, list, complete } =
    await importing('off');
  source.put('k', 'old');
  await remove('k');
  await expect(containers.delete(place.account, place.name)).rejects.toThrow(
    withCode('container-not-empty'),
  );
  await imports.change(place, { state: 'cancelled' });
  await expect(imports.start(request)).rejects.toThrow(withCode('import-refused', '--again'));
  await Promise.all([imports.start({ ...request, again: true }), clock.advance(1)]);
  await complete();
  expect(await list()).toEqual([]);
  const kept = () =>
    [...cluster.rows].filter(([key, rows]) => key.includes('object-import') && rows.size > 0);
  expect(kept()).toHaveLength(2);
  await containers.delete(place.account, place.name);
  expect(kept()).toEqual([]);
});

test('copied versions stay while the source serves them, even if it lists none', async () => {
  const { clock, source, imports, read } = await importing('enabled', { follows: true });
  for (const body of ['purged', 'old', 'new']) source.put('a/kept', body);
  for (const name of ['a/deleted', 'a/undeleted'])
    for (const body of ['old', 'new', undefined]) source.put(name, body);
  await clock.advance(20_000);
  source.hides = () => true;
  source.keys.get('a/kept')?.pop();
  source.keys.get('a/undeleted')?.shift();
  await imports.change(place, { follows: false });
  await clock.advance(30_000);
  expect((await imports.show(place)).state).toBe('completed');
  expect([await read('a/kept', 'v1'), await read('a/kept', 'v2')]).toEqual([undefined, 'old']);
  expect([await read('a/deleted'), await read('a/deleted', 'v5')]).toEqual([undefined, 'new']);
  expect([await read('a/undeleted'), await read('a/undeleted', 'v7')]).toEqual(['new', 'old']);
});
