// @slow
import * as fs from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import {
  type BackgroundWork,
  defaultsOf,
  Failure,
  inParallel,
  noObservers,
  seededRandom,
  silentLogger,
  systemClock,
  unlimitedMemory,
} from '#common';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { BlobShares } from '../blobs/blob-shares.ts';
import { publicAccessField } from '../containers/public-access.ts';
import { createObjectService } from '../create-service.ts';
import { findRow } from '../move-object.ts';
import { aclField, encodeAcl, privateAcl } from '../rows/s3-acl.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { updateNamed } from '../testing/update-named.ts';
import { lockUntilField } from '../versions/version-lock.ts';
import { withVersioning } from '../versions/versioning.ts';
import type { Devices } from '../walker/headroom.ts';
import type { RestoreScope } from './plan-restore.ts';
import type { RestoreParts } from './restore-job.ts';
import { countsOf, parseRestoreTask } from './restore-tasks.ts';

const large = Buffer.alloc(5_000, 'a large body ');
const closing: (() => Promise<void>)[] = [];
afterEach(async () => {
  for (const close of closing.splice(0)) await close();
});

/** A step also ends after some time, so a round may take several. */
async function runRound(work: Pick<BackgroundWork, 'step'>): Promise<void> {
  while ((await work.step(new AbortController().signal)) === 'busy');
}

async function start(system = withVersioning({}, 'enabled'), devices: Devices = () => []) {
  const random = seededRandom(7);
  const settings = {
    ...defaultsOf(objectSettings),
    ...{ inlineBytesMax: 1000, blobDeleteDelayMs: 0, partBytesMin: 1 },
  };
  const parts = {
    ...createMemoryCluster(random),
    clock: systemClock,
    random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const service = createObjectService({ ...parts, settings, devices, soleCoordinator: true });
  closing.push(service.close);
  const { container } = await service.containers.create({ account: 'a', name: 'c', system });
  const { context } = service.internals;
  const ref = (name: string) => ({ container, name });
  const run = async (hooks: Partial<RestoreParts> = {}) => {
    const plainly = <T>(_: unknown, write: () => Promise<T>) => write();
    const work = service.restores.work({
      objects: service,
      creating: plainly,
      deleting: plainly,
      ...hooks,
    });
    await runRound(work);
    return await service.restores.find(container);
  };
  const begin = (scope: Partial<RestoreScope>) =>
    service.restores.start(container, { prefix: '', mode: 'revert', atMs: 0, ...scope }, 0);
  return {
    ...{ service, container, context, ref, run, begin },
    put: (name: string, body: string | Buffer, more = {}) =>
      service.objects.put({ ...ref(name), body: Buffer.from(body), ...more }),
    remove: (name: string, options = {}) => service.objects.delete(ref(name), options),
    restore: (scope: Partial<RestoreScope>) => begin(scope).then(() => run()),
    contents: async () => {
      const found: Record<string, string> = {};
      for (const { name } of (await service.containers.list(container, { limit: 5_000 })).entries) {
        const object = await service.objects.get(ref(name ?? ''));
        found[name ?? ''] = String(await buffer(object.read(0, object.info.size)));
      }
      return found;
    },
  };
}

/** A time that is later than all earlier writes, and earlier than all later ones. */
async function mark(): Promise<number> {
  const atMs = Math.floor(systemClock.latestUs() / 1000);
  await until(() => systemClock.latestUs() / 1000 >= atMs + 1);
  return atMs;
}

test.each([1, 2, 3])(
  'any earlier state comes back, also one before a restore (%i)',
  async (seed) => {
    const { put, remove, restore, contents } = await start();
    const random = seededRandom(seed);
    const pick = (count: number) => random.bytes(1).readUInt8() % count;
    const states: { atMs: number; contents: object }[] = [];
    for (let round = 0; round < 12; round++) {
      for (let change = 0; change < 4; change++) {
        const [name, kind] = [`k${pick(6)}`, pick(4)];
        await (kind === 0
          ? remove(name)
          : put(name, kind === 1 ? `${large}${round}` : `${pick(3)}`));
      }
      states.push({ contents: await contents(), atMs: await mark() });
      const wanted = states[pick(states.length)];
      expect(await restore({ atMs: wanted?.atMs ?? 0 })).toMatchObject({ state: 'done' });
      expect(await contents()).toEqual(wanted?.contents);
    }
  },
);

test('undelete brings back only what was deleted since, below the prefix', async () => {
  const { put, remove, restore, contents } = await start();
  for (const name of ['a/early', 'a/late', 'a/changed', 'b']) await put(name, 'old');
  await remove('a/early');
  const atMs = await mark();
  for (const name of ['a/late', 'a/changed']) await put(name, 'new');
  for (const name of ['a/late', 'a/late', 'b', 'a/never']) await remove(name);
  await restore({ mode: 'undelete', prefix: 'a/', atMs });
  expect(await contents()).toEqual({ 'a/changed': 'new', 'a/late': 'new' });
});

test('an encrypted multipart version is shared as it is, and outlives its source', async () => {
  const { service, context, ref, remove, restore } = await start();
  const request = { kind: 'SSE-C', customerKey: Buffer.alloc(32, 1) } as const;
  const { fields: system } = await service.encryption.forWrite(request);
  const { uploadId } = await service.uploads.create(ref('k'), { system, metadata: { a: 'b' } });
  const upload = { ...ref('k'), uploadId, customerKey: request.customerKey };
  const parts = [];
  for (const number of [1, 2])
    parts.push(await service.uploads.putPart({ ...upload, number, body: large }));
  const { info } = await service.uploads.complete({ ...upload, parts });
  const blobsOf = async () =>
    (await findRow(context, ref('k'), undefined)).blobs.map(({ id }) => id);
  const blobs = await blobsOf();
  await remove('k');
  await restore({ mode: 'undelete' });
  expect(await blobsOf()).toEqual(blobs);
  await remove('k', { versionId: info.versionId });
  await until(() => context.garbage.isEmpty);
  const object = await service.objects.get(ref('k'), request);
  expect(object.info).toMatchObject({ etag: info.etag, parts: info.parts, metadata: { a: 'b' } });
  expect(await buffer(object.read(0, info.size))).toEqual(Buffer.concat([large, large]));
  await remove('k', { versionId: object.info.versionId });
  await until(() => context.garbage.isEmpty);
  await expect(buffer(context.blobs.stream(blobs[0] ?? '', 0, 1, large.length))).rejects.toThrow(
    withCode('blob-missing'),
  );
});

test("metadata is restored, a version's lock is not, and a repetition changes nothing", async () => {
  const { service, ref, put, restore } = await start();
  const system = { 'lock-mode': 'COMPLIANCE', [lockUntilField]: '9999999999' };
  await put('k', 'same', { metadata: { state: 'old' }, system });
  const atMs = await mark();
  await put('k', 'same', { metadata: { state: 'new' } });
  expect((await restore({ atMs }))?.counts.revert).toBe(1);
  expect(await service.objects.head(ref('k'))).toMatchObject({ metadata: { state: 'old' } });
  expect((await service.objects.head(ref('k'))).system).toEqual({});
  expect((await restore({ atMs }))?.counts.revert).toBe(0);
});

test('an interrupted restore continues, and writes each key once', async () => {
  const { service, container, put, remove, begin, run, contents } = await start();
  const names = Array.from({ length: 700 }, (_, at) => `k${at}`);
  await inParallel(names, 32, (name) => put(name, name));
  const [before, atMs] = [await contents(), await mark()];
  await inParallel(names, 32, (name) => remove(name));
  await begin({ atMs });
  let writes = 0;
  const creating: RestoreParts['creating'] = async (_, write) => {
    await write();
    if (++writes === 600) throw new Failure('unreachable', 'no-quorum', 'No answer');
  };
  const stuck = await run({ creating });
  expect(stuck).toMatchObject({ state: 'running', error: 'No answer' });
  // The write whose answer was lost is counted by the next plan.
  expect(stuck && countsOf(stuck).undelete).toBe(writes - 1);
  expect(await run()).toMatchObject({ state: 'done', counts: { undelete: names.length } });
  expect(await contents()).toEqual(before);
  const { entries } = await service.containers.listVersions(container, { limit: 5_000 });
  expect(entries).toHaveLength(3 * names.length);
});

test('a key with more versions than a page is restored', async () => {
  const { put, restore, contents } = await start();
  for (const name of ['a', 'b', 'c']) await put(name, 'old');
  const atMs = await mark();
  for (let count = 0; count < 1_100; count++) await put('b', 'new');
  await put('c', 'new');
  expect((await restore({ atMs }))?.counts).toMatchObject({ revert: 2, delete: 0 });
  expect(await contents()).toEqual({ a: 'old', b: 'old', c: 'old' });
});

test("clients' writes after the start win, also between the plan and the write", async () => {
  const { put, remove, begin, run, contents } = await start();
  for (const name of ['before', 'between']) await put(name, 'old');
  const atMs = await mark();
  for (const name of ['before', 'between']) await remove(name);
  await begin({ atMs });
  await mark();
  await put('before', 'client');
  const task = await run({ creating: ({ name }, write) => put(name, 'client').then(write) });
  expect(task?.counts).toMatchObject({ undelete: 0, superseded: 2 });
  expect(await contents()).toEqual({ before: 'client', between: 'client' });
});

test('suspending versioning meanwhile costs no version', async () => {
  const { service, put, begin, run, contents } = await start();
  await put('k', 'old');
  const atMs = await mark();
  await put('k', 'new');
  await begin({ atMs });
  const suspend = () =>
    updateNamed(service, 'a', 'c', ({ system }) => ({
      system: withVersioning(system, 'suspended'),
      ...{ isBinding: true, setsVersioning: true },
    }));
  await run({ creating: (_, write) => suspend().then(write) });
  expect(await contents()).toEqual({ k: 'new' });
});

test('a restore without effect, or a second one, is refused', async () => {
  const refused = withCode('restore-refused');
  await expect((await start({})).begin({ mode: 'undelete' })).rejects.toThrow(refused);
  const { begin, service, container, run } = await start();
  for (const atMs of [1, 9e12]) await expect(begin({ atMs })).rejects.toThrow(refused);
  const first = await begin({ mode: 'undelete' });
  expect(await begin({ mode: 'undelete' })).toEqual(first);
  await expect(begin({ mode: 'undelete', prefix: 'a' })).rejects.toThrow(refused);
  await service.restores.cancel(container);
  expect(await run()).toMatchObject({ state: 'cancelled' });
});

test('a restore that a quota stops is paused, and counts what it has done', async () => {
  const { service, container, put, remove, begin, contents } = await start();
  for (let at = 0; at < 10; at++) await put(`k${at}`, 'old').then(() => remove(`k${at}`));
  await begin({ mode: 'undelete' });
  let room = 5;
  const creating: RestoreParts['creating'] = (_, write) =>
    room-- > 0 ? write() : Promise.reject(new Failure('denied', 'quota-exceeded', 'Over quota'));
  const work = service.restores.work({ objects: service, creating, deleting: (_, run) => run() });
  for (let rounds = 0; rounds < 2; rounds++) await runRound(work);
  expect(work.progress()).toMatchObject({ done: 5, pausedBecause: 'bucket c: Over quota' });
  expect(work.lastError).toBeUndefined();
  await service.restores.cancel(container);
  const task = await service.restores.find(container);
  expect([task && countsOf(task).undelete, Object.keys(await contents()).length]).toEqual([5, 5]);
});

test("a restore that waits for its bucket's versioning is no failure of the cloud", async () => {
  const { service, put, remove, begin } = await start();
  await put('k', 'old').then(() => remove('k'));
  await begin({ mode: 'undelete' });
  await updateNamed(service, 'a', 'c', ({ system }) => ({
    system: withVersioning(system, 'suspended'),
  }));
  const plainly = <T>(_: unknown, write: () => Promise<T>) => write();
  const work = service.restores.work({ objects: service, creating: plainly, deleting: plainly });
  await runRound(work);
  expect(work.progress()?.pausedBecause).toContain('is suspended');
  expect(work.lastError).toBeUndefined();
});

test('a cancellation ends the running page, and returns when that is counted', async () => {
  const { service, container, put, remove, begin, run, contents } = await start();
  for (let at = 0; at < 100; at++) await put(`k${at}`, 'old').then(() => remove(`k${at}`));
  await begin({ mode: 'undelete' });
  const [writing, cancelled] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const running = run({
    creating: (_, write) => {
      writing.resolve();
      return cancelled.promise.then(write);
    },
  });
  await writing.promise;
  const counted = service.restores.cancel(container).then(() => service.restores.find(container));
  await until(async () => (await service.restores.find(container))?.state === 'cancelled');
  cancelled.resolve();
  const [task] = await Promise.all([counted, running]);
  expect([task && countsOf(task).undelete, Object.keys(await contents()).length]).toEqual([32, 32]);
});

test('a key whose version of that time is gone is left alone, and reported', async () => {
  const { put, remove, restore, contents } = await start();
  await put('k', 'first');
  const { info } = await put('k', 'second');
  const atMs = await mark();
  await put('k', 'third');
  await remove('k', { versionId: info.versionId });
  const failures = [{ name: 'k', reason: 'The version of that time has been deleted' }];
  expect(await restore({ atMs })).toMatchObject({ state: 'done', counts: { failed: 1 }, failures });
  expect(await contents()).toEqual({ k: 'third' });
});

test('reads the golden task', () => {
  const text = fs.readFileSync(new URL('golden/restore-task-1.json', import.meta.url), 'utf8');
  expect(parseRestoreTask(text)).toEqual(JSON.parse(text));
});

test.each(['BlockPublicAcls', 'BlockPublicPolicy'])(
  'a public ACL returns unless it is blocked: %s',
  async (block) => {
    const { service, put, restore, ref } = await start({
      versioning: 'enabled',
      [publicAccessField]: block,
    });
    const own = privateAcl('a');
    const open = encodeAcl({
      ...own,
      grants: [...own.grants, { grantee: { group: 'AllUsers' }, permission: 'READ' }],
    });
    await put('k', 'old', { system: { [aclField]: open } });
    const atMs = await mark();
    await put('k', 'new');
    await restore({ atMs });
    const { system, versionId } = await service.objects.head(ref('k'));
    expect(system[aclField]).toBe(block === 'BlockPublicAcls' ? encodeAcl(own) : open);
    // The version without the grant counts as restored.
    await mark();
    await restore({ atMs });
    expect((await service.objects.head(ref('k'))).versionId).toBe(versionId);
  },
);

test.each([
  [2 ** 20, { state: 'running', error: expect.stringContaining('does not fit') }, 'new'],
  [2 ** 21, { state: 'done' }, String(large)],
])('a copy of a version leaves headroom (%i bytes free)', async (freeBytes, task, content) => {
  const status = async () => ({ state: 'ok', totalBytes: 2 ** 26, freeBytes }) as never;
  const { put, restore, contents } = await start(undefined, () => [{ status }]);
  await put('a', large);
  const atMs = await mark();
  await put('a', 'new');
  const sharing = vi.spyOn(BlobShares.prototype, 'add');
  sharing.mockRejectedValue(new Failure('unreachable', 'no-quorum', 'Too few devices answered'));
  onTestFinished(() => sharing.mockRestore());
  expect(await restore({ atMs })).toMatchObject(task);
  expect(await contents()).toEqual({ a: content });
});

test('a restore can be undone although the member that started it has a faster clock', async () => {
  const { put, begin, run, restore, contents, context } = await start();
  await put('k', 'old');
  const atMs = await mark();
  await put('k', 'new');
  const aheadUs = systemClock.latestUs() + 100_000;
  const faster = vi.spyOn(context.clock, 'latestUs').mockReturnValue(aheadUs);
  const { startedMs } = await begin({ atMs }).finally(() => faster.mockRestore());
  await run();
  await until(() => systemClock.latestUs() > aheadUs);
  await restore({ atMs: startedMs });
  expect(await contents()).toEqual({ k: 'new' });
});
