/** What one pass over a key copies, replaces and removes, and what it asks the source. */
import { expect, test, vi } from 'vitest';
import { MemoryBudget } from '#common';
import { withCode } from '#common/testing/failures';
import type { ObjectInfo } from '../object-service.ts';
import { objectRef, objectTable } from '../rows/tables.ts';
import { allowHandoffs } from '../testing/allow-handoffs.ts';
import { failWithoutQuorum, hookedService } from '../testing/hooked-service.ts';
import { MemorySource } from '../testing/memory-source.ts';
import { putObjectRow } from '../testing/stored-rows.ts';
import { ActiveImport } from './active-import.ts';
import { importField } from './import-rows.ts';
import { importingField, type SourceObject, sourceFailure } from './import-service.ts';
import { importedTimeUs, restoreIdPrefix } from './origin.ts';
import { localVersions, type ReconcileOptions, reconcileKey } from './reconcile-key.ts';
import { type History, historyOf } from './source-keys.ts';

const name = 'k';
const verifies = { verifies: true };

async function start(
  versioning: 'off' | 'enabled',
  { id = 'i', here = versioning, bySwift = false } = {},
) {
  const world = hookedService();
  const { context, service } = world;
  const source = new MemorySource(versioning);
  const config = {
    id,
    source: 's',
    bucket: 'b',
    state: 'active',
    bytesPerSecond: 0,
    follows: true,
  };
  const system = {
    ...(here === 'enabled' && { versioning: here }),
    [importingField]: id,
    [importField]: JSON.stringify({ ...config, hasVersions: versioning === 'enabled' }),
  };
  let { container } = await service.containers.create({ account: 'a', name: 'c', system });
  if (bySwift) container = await allowHandoffs(context, container);
  const scheduleExpiry = vi.fn(async () => undefined);
  const host = { open: () => source, defaultEncryption: () => undefined, scheduleExpiry };
  const active = new ActiveImport({ context, host }, container);
  const find = source.find.bind(source);
  const copies = async () => [...(await localVersions(active, name)).values()];
  return {
    ...{ ...world, source, active, scheduleExpiry, copies },
    row: objectRef(container, name),
    ids: async () => [...(await localVersions(active, name)).keys()],
    newest: async () => (await copies())[0] ?? expect.unreachable(),
    /** The number of differences, and the requests to the source after its listing. */
    async pass(options: ReconcileOptions = {}, listed?: History) {
      const history = listed ?? (await historyOf(active, name));
      const requests: string[] = [];
      source.before = (request) => requests.push(request);
      const { differences } = await reconcileKey(active, { name, history }, options);
      return [differences, ...requests].join(' ');
    },
    serveWith(info: Partial<ObjectInfo>, more: Partial<SourceObject> = {}) {
      source.find = async (...key) => {
        const object = await find(...key);
        return object && { ...object, ...more, info: { ...object.info, ...info } };
      };
    },
  };
}

test('an equal copy costs no request, and changed tags cost no download', async () => {
  const { source, pass, newest, scheduleExpiry } = await start('off');
  const held = source.put(name, 'one');
  expect([await pass(), await pass(), await pass(verifies)]).toEqual([
    '1 find read',
    '0',
    '0 find',
  ]);
  held.tags = 'a=b';
  expect([await pass(verifies), (await newest()).info.system.tags]).toEqual(['1 find', 'a=b']);
  expect(scheduleExpiry).not.toHaveBeenCalled();
});

test('a pass stops after the wanted version, and uses its lookup only for a first copy', async () => {
  const { source, pass, ids, copies } = await start('enabled');
  for (const body of ['a', 'bb', 'ccc']) source.put(name, body);
  const options = { through: 'v2', found: await source.find(name, 'v2') };
  expect([await pass(options), await ids()]).toEqual(['2 find read read', ['v3', 'v2']]);
  expect((await copies()).map(({ info }) => info.size)).toEqual([3, 2]);
  expect(await pass({ ...options, ...verifies })).toBe('0 find find');
});

test('versions that the source has deleted are removed, but not by an old listing', async () => {
  const { source, pass, ids } = await start('enabled');
  for (const body of ['a', undefined, 'b']) source.put(name, body);
  await pass();
  expect(await pass({}, [])).toBe('0 list');
  source.keys.get(name)?.splice(1);
  expect([await pass(), await ids()]).toEqual(['2 list find', ['v3']]);
});

test('a source without versions is not asked for one by its ID', async () => {
  const { source, pass, ids } = await start('off');
  source.put(name, 'one');
  await pass();
  source.keys.clear();
  expect([await pass(), await ids()]).toEqual(['1 list find', []]);
});

test('a null version that was written again with the same content is replaced once', async () => {
  const { source, pass, copies } = await start('off', { here: 'enabled' });
  const held = source.put(name, 'one');
  await pass();
  Object.assign(held, { modifiedUs: held.modifiedUs + 5e6 });
  expect(await pass()).toBe('1 list find read');
  expect(await copies()).toMatchObject([
    { info: { modifiedUs: held.modifiedUs }, version: { isNull: true } },
  ]);
  expect((await copies())[0]?.version.foreignId).toBeUndefined();
});

test('a version whose content differs is replaced under a neighbouring order', async () => {
  const { source, pass, copies, active } = await start('enabled');
  const ordersOf = async () => (await copies()).map(({ version }) => version.order);
  const newestOrder = async () => (await historyOf(active, name))[0]?.order;
  source.put(name, 'one');
  do source.put(name, 'one');
  while (!(await newestOrder())?.endsWith('0'));
  const held = source.keys.get(name) ?? [];
  held.splice(2);
  for (const [at, one] of held.entries())
    Object.assign(one, { modifiedUs: one.modifiedUs - at * 1e6 });
  await pass();
  const before = await ordersOf();
  expect(before[0]).toBe(await newestOrder());
  const { body, etag, size } = source.put('other', 'other');
  for (const one of held) Object.assign(one, { body, etag, size });
  expect(await pass(verifies)).toBe('2 find read find read');
  expect((await ordersOf()).map((order) => order.at(-1))).toEqual(['1', '0']);
  expect((await copies()).map(({ info }) => info.size)).toEqual([5, 5]);
});

test('a listed version that is not served is an error, unless it is copied or deleted', async () => {
  const { source, pass, active } = await start('enabled');
  source.put(name, 'one');
  await pass();
  source.find = async () => undefined;
  expect(await pass(verifies)).toBe('0');
  source.put(name, 'two');
  await expect(pass()).rejects.toThrow(withCode(sourceFailure('').code, 'does not serve'));
  const listed = await historyOf(active, name);
  source.keys.get(name)?.shift();
  expect(await pass({}, listed)).toBe('1 list');
});

test.each([
  [true, 5],
  [false, 1],
])('a download that fails (changed: %s) is tried %i times', async (hasChanged, attempts) => {
  const { source, pass } = await start('off');
  source.put(name, 'one');
  const failure = sourceFailure('It failed', { facts: { hasChanged } });
  const find = vi.spyOn(source, 'find');
  for (let at = 0; at < attempts; at++) find.mockRejectedValueOnce(failure);
  await expect(pass()).rejects.toBe(failure);
  expect(find).toHaveBeenCalledTimes(attempts);
});

test('an invalid name is refused, and known deletion records are not listed', async () => {
  const { active, cluster, pass } = await start('off');
  const invalid = reconcileKey(active, { name: 'k\0', history: [] }, {});
  await expect(invalid).rejects.toMatchObject({ kind: 'invalid' });
  cluster.fault = (operation) => operation === 'list' && failWithoutQuorum();
  expect(await pass({ hasDeletions: false })).toBe('0');
});

test.each(['i', `${restoreIdPrefix}i`])('only an import dates its copies: %s', async (id) => {
  const { source, pass, newest, clock } = await start('off', { id });
  source.put(name, 'one');
  await pass();
  expect(importedTimeUs((await newest()).info)).toBe(id === 'i' ? clock.latestUs() : undefined);
});

test('an expired copy returns when the source has postponed its expiry', async () => {
  const { source, pass, serveWith, clock, scheduleExpiry } = await start('off');
  source.put(name, 'one');
  const nowS = Math.ceil(clock.nowUs() / 1e6);
  serveWith({ deleteAtS: nowS + 1 });
  await pass();
  await clock.advance(5_000);
  serveWith({ deleteAtS: nowS + 99 });
  expect(await pass(verifies)).toBe('1 find read');
  expect(scheduleExpiry).toHaveBeenLastCalledWith(expect.anything(), nowS + 99);
});

test('changed fields of stored bytes are copied with the bytes', async () => {
  const { source, pass, serveWith } = await start('off');
  source.put(name, 'one');
  await pass();
  serveWith({ contentType: 'a/b' }, { storedFields: {} });
  expect(await pass(verifies)).toBe('1 find read');
});

test("a change of tags reports an outage, and spares a client's write", async () => {
  const { source, pass, before, newest, context, row } = await start('off');
  const held = source.put(name, 'one');
  await pass();
  held.tags = 'a=b';
  before(objectTable, failWithoutQuorum);
  await expect(pass(verifies)).rejects.toThrow(withCode('no-quorum'));
  const { info, blobs } = await newest();
  const system = { tags: 'own=1' };
  before(objectTable, () =>
    putObjectRow(context.tables, row, { blobs, info: { ...info, system } }),
  );
  await pass(verifies);
  expect((await newest()).info.system).toEqual(system);
});

test.each(['off', 'enabled'] as const)(
  'a copy waits for a handed-off write from before the import: versioning %s',
  async (versioning) => {
    const { source, handOff, pass, ids } = await start(versioning, { bySwift: true });
    const { versionId } = source.put(name, 'old');
    let isBehind = true;
    handOff(() => isBehind);
    await expect(pass()).rejects.toThrow(withCode('no-quorum'));
    expect(await ids()).toEqual([]);
    isBehind = false;
    await pass();
    expect(await ids()).toEqual([versionId]);
  },
);

test("a client's copy does not wait for the steps of a background import", async () => {
  const { context, source, pass, ids } = await start('off');
  const memory = new MemoryBudget({ clock: context.clock, bytes: 2 ** 25 });
  Object.assign(context, { memoryBudget: memory });
  source.put(name, 'one');
  const slowSource = Promise.withResolvers<void>();
  const background = memory.step({ job: 'import', bytes: 2 ** 23 }, () => slowSource.promise);
  await pass();
  expect(await ids()).toHaveLength(1);
  slowSource.resolve();
  await background;
});
