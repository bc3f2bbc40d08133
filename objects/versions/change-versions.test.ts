/** The protocol of a change, with decisions that no request of the object service makes. */
import { expect, onTestFinished, test, vi } from 'vitest';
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
import { containerChanged } from '../containers/current-container.ts';
import { createObjectService } from '../create-service.ts';
import { objectFailure } from '../failures.ts';
import type { ObjectFields, ObjectInfo } from '../object-service.ts';
import { withRegions } from '../regions/bucket-regions.ts';
import { dormantExpiryField, stampField } from '../regions/stamps/stamp.ts';
import { objectRef, versionRef } from '../rows/tables.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { changeVersions, finishChanges } from './change-versions.ts';
import { NameVersions } from './name-versions.ts';
import type { VersionChange } from './version-change.ts';
import type { Entry, VersionRow } from './version-rows.ts';

const held = { system: { 'legal-hold': 'ON' } };
const down = new Failure('unreachable', 'no-quorum', 'Down');
const refusal = objectFailure('condition-failed', 'Refused');
const bug = new TypeError('A programming error');

/** A name with two versions. */
async function start(older: ObjectFields = {}, newer: ObjectFields = {}) {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  const cluster = createMemoryCluster(random, clock);
  const settings = defaultsOf(objectSettings);
  const parts = {
    ...cluster,
    clock,
    random,
    settings,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const [service, rival] = [createObjectService(parts), createObjectService(parts)];
  onTestFinished(async () => void (await Promise.all([service.close(), rival.close()])));
  const system = { versioning: 'enabled' };
  const { container } = await service.containers.create({ account: 'a', name: 'c', system });
  const [{ context }, ref] = [service.internals, { container, name: 'k' }];
  const put = (fields: ObjectFields = {}) =>
    rival.objects.put({ ...ref, ...fields, body: Buffer.from('x') });
  const entries = async () => {
    const rows: VersionRow[] = [];
    for await (const row of (await NameVersions.read(context, ref, true)).all()) rows.push(row);
    return rows;
  };
  for (const fields of [older, newer]) await put(fields);
  const [top, old] = await entries();
  if (top === undefined || old === undefined) throw new Error('A version is missing');
  const commit = (change: VersionChange) =>
    changeVersions(context, ref, async () => ({ answer: 'done', change }));
  const under = { container, isPresent: () => true, renew: vi.fn(async () => {}) };
  /** Fails the writes to one table. */
  const fail = (table: string, error?: Error) => {
    cluster.fault = (operation, what) => {
      if (error && what.startsWith(table) && !['get', 'list'].includes(operation)) throw error;
    };
  };
  const writesOf = async (work: () => Promise<unknown>) => {
    let writes = 0;
    cluster.fault = (operation) => {
      if (!['get', 'list'].includes(operation)) writes += 1;
    };
    await work();
    return writes;
  };
  const steps = { put, entries, commit, fail, writesOf };
  return { clock, service, context, ref, top, old, under, ...steps };
}

const edited = (entry: VersionRow, fields: Partial<ObjectInfo>): VersionRow => ({
  ...entry,
  info: { ...entry.info, ...fields },
});
const read = async () => ({ answer: undefined });
const html = { contentType: 'text/html' };

/** A version that was never stored, just before or after another. */
function beside({ stored: _, ...entry }: VersionRow, last: string): Entry {
  const order = entry.version.order.slice(0, -4) + last.repeat(4);
  return { ...entry, version: { ...entry.version, order } };
}

test('no kind of change alters a locked version, and a refused one prepares nothing', async () => {
  const { top, old, commit } = await start(held, held);
  const { stored: _, ...unread } = edited(top, html);
  const prepare = vi.fn();
  const changes: VersionChange[] = [
    { top, deleted: [beside(edited(old, { system: {} }), '0'), old] },
    { top, revised: { before: old, after: edited(old, html) } },
    { top: unread },
    { top: edited(old, html) },
    { top, inserted: edited(old, html) },
  ];
  for (const change of changes)
    await expect(commit({ ...change, prepare })).rejects.toThrow(withCode('version-locked'));
  expect(prepare).not.toHaveBeenCalled();
  // A version that is written again is not deleted.
  await commit({ top, deleted: [top], prepare });
  expect(prepare).toHaveBeenCalledOnce();
});

test('a locked manifest is accepted only as a copy from elsewhere', async () => {
  const { top, commit, under } = await start();
  const manifest = beside(edited(top, { ...held, kind: 'slo' }), '0');
  await expect(commit({ top: manifest, under })).rejects.toThrow(withCode('manifest-not-lockable'));
  expect(await commit({ top: manifest })).toBe('done');
});

test.each([
  ['an answer from the head', false, undefined, 1],
  ['an answer from the table', true, undefined, 2],
  ['a refusal from the head', false, refusal, 1],
  ['a refusal from the table', true, refusal, 2],
  ['a failure', true, down, 1],
])('%s is decided again only if a rival may have affected it', async (_, reads, error, count) => {
  const { context, ref, put, old } = await start();
  let decisions = 0;
  const changing = changeVersions(context, ref, async (versions) => {
    if (++decisions === 1) await put();
    if (reads) await versions.at(old.version.order);
    if (error !== undefined) throw error;
    return { answer: undefined };
  });
  expect([await changing.catch((thrown: unknown) => thrown), decisions]).toEqual([error, count]);
});

test('a change that always loses against a rival is given up', async () => {
  const { context, ref } = await start();
  const decide = vi.fn(async () => undefined);
  await expect(changeVersions(context, ref, decide)).rejects.toThrow(withCode('version-contended'));
  expect(decide).toHaveBeenCalledTimes(100);
});

test('a change commits only on the head that it has read, and only for a while', async () => {
  const { context, ref, put, entries, clock, commit, top } = await start();
  const prepare = vi.fn(async () => {}).mockImplementationOnce(async () => void (await put()));
  await changeVersions(context, ref, async (_, now) => ({
    answer: undefined,
    change: { top: now, prepare },
  }));
  expect([prepare.mock.calls.length, (await entries()).length]).toEqual([2, 3]);
  const stall = () => clock.advance(1_800_001);
  const [newest = top] = await entries();
  const late = commit({ top: newest, prepare: stall });
  await expect(late).rejects.toThrow(withCode('version-contended'));
});

test('a new version needs the present state of its container', async () => {
  const { top, commit, under } = await start();
  await commit({ top: beside(top, '0'), under });
  expect(under.renew).not.toHaveBeenCalled();
  const next = beside(top, '1');
  await commit({ top: { ...next, version: { ...next.version, isNull: true } }, under });
  expect(under.renew).toHaveBeenCalledOnce();
  const changed = containerChanged();
  const last = { ...next, version: { ...next.version, isNull: true } };
  const stale = { ...under, isPresent: () => false };
  await expect(commit({ top: last, under: stale })).rejects.toThrow(changed);
  expect(under.renew).toHaveBeenCalledTimes(2);
  // The container is outdated only for the version that the head would get.
  const earlier = { ...under, isPresent: (version?: unknown) => version === undefined };
  await expect(commit({ top: last, under: earlier })).rejects.toThrow(changed);
});

test.each([
  ['object/', down, down, false],
  ['object/', refusal, refusal, true],
  ['object/', bug, bug, true],
  ['object-version', down, 'done', false],
  ['object-version', bug, bug, true],
])('a write to %s fails with %s, and gives %s', async (table, error, result, isFinished) => {
  const { context, top, old, commit, fail } = await start();
  fail(table, error);
  const answer = await commit({ top, deleted: [old] }).catch((thrown: unknown) => thrown);
  expect([answer, context.unfinished.isEmpty]).toEqual([result, isFinished]);
});

test('an inserted version is acknowledged only in the table, where the next change finds it', async () => {
  const { context, ref, top, old, commit, fail } = await start();
  const inserted = beside(old, '0');
  fail('object-version', down);
  await expect(commit({ top, inserted })).rejects.toBe(down);
  fail('');
  const found = await changeVersions(context, ref, async (versions) => ({
    answer: await versions.at(inserted.version.order),
  }));
  expect(found).toBeDefined();
});

test.each(['next change', 'completion'])('the %s writes what a head has left', async (how) => {
  const { context, ref, top, old, commit, fail } = await start();
  fail('object-version', down);
  await commit({ top, deleted: [old] });
  await changeVersions(context, ref, read);
  fail('');
  await (how === 'completion' ? finishChanges(context, ref) : commit({ top }));
  const row = versionRef(ref.container, ref.name, old.version.order);
  expect(await context.tables.get(row)).toBeUndefined();
});

test('after a change of versioning, the head is rewritten before an answer or a first change', async () => {
  const { clock, service, context, ref, writesOf } = await start();
  const { container } = await service.containers.create({ account: 'a', name: 'unversioned' });
  await service.objects.put({ container, name: 'k', body: Buffer.from('x') });
  const versioningSinceUs = clock.nowUs() + 1000;
  const unsettled = ({ epoch: _, ...rest } = ref.container) => ({
    name: 'k',
    container: { ...rest, versioningSinceUs },
  });
  const rewrite = (at: typeof ref) =>
    changeVersions(context, at, async (_, top) => ({ answer: undefined, change: { top } }));
  expect(await writesOf(() => changeVersions(context, unsettled(), read))).toBe(1);
  expect(await writesOf(() => rewrite(unsettled()))).toBe(1);
  expect(await writesOf(() => rewrite(unsettled(container)))).toBe(2);
});

test('a completion makes the newest version current only if it is an object without a head', async () => {
  const { service, context, ref, old, writesOf } = await start();
  const finish = () => writesOf(() => finishChanges(context, ref));
  expect(await finish()).toBe(0);
  await context.tables.delete(objectRef(ref.container, ref.name));
  await finish();
  expect((await service.objects.head(ref)).versionId).toBe(old.info.versionId);
  await service.objects.delete(ref);
  expect([await finish(), context.unfinished.isEmpty]).toEqual([0, true]);
});

test('a head records only what the table lacks, and deleted versions are not archived', async () => {
  const { context, ref, top, old, commit, writesOf, service, put } = await start();
  const head = async () => (await NameVersions.read(context, ref, true)).head;
  const next = beside(top, '0');
  await commit({ top });
  expect((await head())?.pending).toBeUndefined();
  const discarded = vi.spyOn(context.garbage, 'add');
  expect(await writesOf(() => commit({ top: next, deleted: [top, old] }))).toBe(3);
  expect(discarded).toHaveBeenCalledTimes(2);
  await service.objects.delete(ref);
  // The delete marker is in the table already.
  expect(await writesOf(put)).toBe(1);
});

test('a head that could not be removed is completed later', async () => {
  const { context, ref, top, old, commit } = await start();
  const update = context.tables.update.bind(context.tables);
  vi.spyOn(context.tables, 'update')
    .mockImplementationOnce(update)
    .mockImplementationOnce((row, _, options) => update(row, () => 'keep', options));
  await commit({ top: undefined, deleted: [top, old] });
  expect((await NameVersions.read(context, ref, true)).head).toBeDefined();
  expect(context.unfinished.isEmpty).toBe(false);
});

test.each([
  ['no copies', false, {}, [false, false]],
  ['copies', true, {}, [true, true]],
  ['copies, and a stamped change', true, { isStamped: true }, [false, true]],
] as const)('stamps and expiry times in a bucket with %s', async (_, hasCopies, more, fields) => {
  const { context, ref, top, entries, under } = await start({}, { deleteAtS: 4_000_000_000 });
  const copies = [{ tag: 'r.1', region: 'r', regionId: '1', isLeaving: false }];
  const shared = { uid: 'u', policy: 'p', home: 'r.1', term: 1, revision: 1, copies, awaited: [] };
  const regions = { ...shared, isClosing: false, self: 'r.1', floorUs: 0, isDrained: false };
  const system = withRegions(ref.container.system, hasCopies ? regions : undefined);
  const change = { top: beside(top, '0'), under, ...more };
  const at = { ...ref, container: { ...ref.container, system } };
  await changeVersions(context, at, async () => ({ answer: undefined, change }));
  const [newest, archived] = (await entries()).map(({ info }) => info.system);
  expect([newest?.[stampField], archived?.[dormantExpiryField]].map(Boolean)).toEqual(fields);
});

test('a completion deletes a second null version that an earlier release left', async () => {
  const { service, context, ref, top, commit } = await start();
  const { container } = await service.containers.create({ account: 'a', name: 'unversioned' });
  await service.objects.put({ container, name: 'k', body: Buffer.from('x') });
  const { head: left = top } = await NameVersions.read(context, { container, name: 'k' }, true);
  await commit({ top: { ...top, version: { ...top.version, isNull: true } } });
  const row = versionRef(ref.container, ref.name, left.version.order);
  await context.tables.put(row, { meta: left.stored.meta, bytes: 1, body: Buffer.from('x') });
  await finishChanges(context, ref);
  expect(await context.tables.get(row)).toBeUndefined();
});
