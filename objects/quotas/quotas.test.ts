import { expect, test, vi } from 'vitest';
import {
  defaultsOf,
  isFailure,
  memoryThreads,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { countHoldings } from '../containers/container-holdings.ts';
import { countedOf } from '../containers/counted-container.ts';
import { type ObjectWorkers, sharedByWorkers } from '../containers/shared-by-workers.ts';
import { createObjectService } from '../create-service.ts';
import type { PutObject } from '../object-service.ts';
import type { ObjectService } from '../object-store.ts';
import { conflictPrefix, conflictRows, partTable } from '../rows/tables.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { withQuotas } from './with-quotas.ts';

const account = 'AUTH_a';

/** Two workers of one API node, and a second node. */
async function project(quotas: Record<string, string>, buckets = 1) {
  const clock = new VirtualClock();
  const random = seededRandom(1);
  const cluster = createMemoryCluster(random);
  const settings = { ...defaultsOf(objectSettings), partBytesMin: 1 };
  const open = (workers?: ObjectWorkers) =>
    withQuotas(
      createObjectService({
        ...cluster,
        clock,
        random,
        settings,
        workers,
        log: silentLogger,
        observers: noObservers,
        memoryBudget: unlimitedMemory,
      }),
    );
  const shared = sharedByWorkers('a1', 1_024);
  const [main, worker] = memoryThreads(2).map((threads) => open({ ...shared, threads }));
  if (main === undefined || worker === undefined) throw new Error('no workers');
  const other = open();
  for (let at = 0; at < buckets; at++) await main.containers.create({ account, name: `c${at}` });
  await main.accounts.update(account, () => ({ system: quotas }));
  const container = await main.containers.open(account, 'c0');
  let names = 0;
  /** False if a quota refuses it. */
  const accepts = async (write: Promise<unknown>) => {
    let isSettled = false;
    const outcome = write
      .then(
        () => true,
        (error: unknown) => {
          if (isFailure(error) && error.code === 'quota-exceeded') return false;
          throw error;
        },
      )
      .finally(() => {
        isSettled = true;
      });
    while (!isSettled) await clock.advance(1);
    return await outcome;
  };
  const put = (service: ObjectService, body: number | PutObject['body']) =>
    service.objects.put({
      container,
      name: `o${names++}`,
      body: typeof body === 'number' ? Buffer.alloc(body) : body,
    });
  return { clock, cluster, main, worker, other, container, accepts, put };
}

test('concurrent uploads through all workers stop exactly at the quota', async () => {
  const { main, worker, accepts, put } = await project({ 'quota-bytes': '1000' });
  const writes = Array.from({ length: 30 }, (_, at) => accepts(put(at % 2 ? main : worker, 100)));
  expect((await Promise.all(writes)).filter(Boolean)).toHaveLength(10);
});

test.each([0, 700])('two API nodes that answer in %i ms do not exceed the quota', async (ms) => {
  const { clock, main, other, container, accepts } = await project({ 'quota-bytes': '1000' });
  const ask = async ({ quotas }: ObjectService, key: string) => {
    if (ms > 0) await clock.sleep(ms);
    return quotas.tally(key);
  };
  main.quotas.askPeersWith((key) => new Map([['other', ask(other, key)]]));
  other.quotas.askPeersWith((key) => new Map([['main', ask(main, key)]]));
  const claims = Array.from({ length: 30 }, (_, at) =>
    accepts((at % 2 ? main : other).quotas.claim(container, { bytes: 100 })),
  );
  const { length } = (await Promise.all(claims)).filter(Boolean);
  expect(length).toBeLessThanOrEqual(10);
  expect(length).toBeGreaterThanOrEqual(5);
});

test('a silent node holds up no small claim, and a large one until it is unreachable', async () => {
  const { clock, main, container, accepts } = await project({ 'quota-bytes': '1000' });
  const lost = Promise.withResolvers<undefined>();
  main.quotas.askPeersWith(() => new Map([['other', lost.promise]]));
  expect(await accepts(main.quotas.claim(container, { bytes: 1 }))).toBe(true);
  const large = main.quotas.claim(container, { bytes: 100 });
  expect(await Promise.race([large, clock.advance(3_000).then(() => 'waits')])).toBe('waits');
  lost.resolve(undefined);
  expect(await accepts(large)).toBe(true);
});

test("another node's finished upload counts at once, and a deletion frees quota at once", async () => {
  const { main, other, container, accepts, put } = await project({ 'quota-bytes': '1000' });
  expect(await accepts(put(main, 100))).toBe(true);
  expect(await accepts(put(other, 850))).toBe(true);
  expect(await accepts(put(main, 100))).toBe(false);
  await other.objects.delete({ container, name: 'o1' });
  expect(await accepts(put(main, 900))).toBe(true);
});

test('a body without a length is stopped before it exceeds the quota, and keeps no claim', async () => {
  const { worker, accepts, put } = await project({ 'quota-bytes': String(3 * 2 ** 20) });
  let sent = 0;
  async function* endless() {
    for (; ; sent++) yield Buffer.alloc(2 ** 18);
  }
  expect(await accepts(put(worker, endless()))).toBe(false);
  expect(sent).toBeLessThan(17);
  expect(await accepts(put(worker, 3 * 2 ** 20))).toBe(true);
});

test('far from the quota, small writes share one count', async () => {
  const { cluster, worker, put } = await project({ 'quota-bytes': String(2 ** 30) }, 20);
  await put(worker, 1);
  const reads: string[] = [];
  cluster.fault = (operation) => {
    if (operation === 'totals' || operation === 'list') reads.push(operation);
  };
  for (let at = 0; at < 50; at++) await put(worker, 4_096);
  expect(reads).toEqual([]);
});

test.each([1, 40])(
  'parts count in an account of %i containers until they are aborted',
  async (buckets) => {
    const { main, worker, accepts, put } = await project({ 'quota-bytes': '1000' }, buckets);
    const ref = { container: await main.containers.open(account, `c${buckets - 1}`), name: 'big' };
    const upload = { ...ref, uploadId: (await worker.uploads.create(ref, {})).uploadId };
    const part = (number: number) =>
      worker.uploads.putPart({ ...upload, number, body: Buffer.alloc(400) });
    expect([await accepts(part(1)), await accepts(part(2))]).toEqual([true, true]);
    expect(await main.accounts.recentUsage(account)).toMatchObject({ bytes: 800, parts: 2 });
    expect([await accepts(part(3)), await accepts(put(main, 400))]).toEqual([false, false]);
    await worker.uploads.abort(upload);
    expect(await accepts(put(main, 1000))).toBe(true);
  },
);

test('a quota of bytes also limits what has no bytes', async () => {
  const { main, container, accepts, put } = await project({ 'quota-bytes': '8192' });
  // With the container, this leaves three of 1,002 entries.
  await main.quotas.claim(container, { entries: 998 });
  const start = () => main.uploads.create({ container, name: 'u' }, {});
  const create = (name: string) => main.containers.create({ account, name });
  for (const write of [() => put(main, 0), start, () => create('d')])
    expect(await accepts(write())).toBe(true);
  for (const write of [() => put(main, 0), start, () => create('e')])
    expect(await accepts(write())).toBe(false);
  expect(await accepts(create('c0'))).toBe(true);
});

test('the conflicts that a region keeps count for their container', async () => {
  const { cluster, main, container } = await project({});
  const keep = (name: string) =>
    cluster.tables.put(
      { ...conflictRows, sort: `${conflictPrefix({ account, name })}key\u00001` },
      { meta: Buffer.alloc(1), bytes: 70, body: Buffer.alloc(0) },
    );
  await Promise.all([keep('c0'), keep('c01')]);
  const counted = { ...countedOf(container), conflictPrefix: conflictPrefix(container) };
  expect(await countHoldings(main.internals.context, counted)).toMatchObject({ bytes: 70 });
});

test.each([1, 40])(
  'with %i buckets, a write scans no uploads and the quota stays exact',
  async (buckets) => {
    const { cluster, main, worker, container, accepts, put } = await project(
      { 'quota-bytes': '1000' },
      buckets,
    );
    const fields = { contentType: '', metadata: {}, headers: {}, system: {} };
    const begin = async (name: string) => {
      const { uploadId } = await main.uploads.create({ container, name }, fields);
      return { container, name, uploadId };
    };
    const putPart = (upload: Awaited<ReturnType<typeof begin>>, number: number, bytes: number) =>
      accepts(worker.uploads.putPart({ ...upload, number, body: Buffer.alloc(bytes) }));
    const first = await begin('first');
    for (let at = 0; at < 40; at++) await putPart(await begin(`u${at}`), 1, 1);
    await accepts(put(main, 60));
    const totals = vi.spyOn(cluster.tables, 'totals');
    const scanned = () => totals.mock.calls.filter(([table]) => table === partTable).length;
    expect([await accepts(put(main, 100)), await putPart(first, 1, 300)]).toEqual([true, true]);
    expect([await accepts(put(main, 900)), scanned()]).toEqual([false, 0]);
    // Only a scan tells how much of the newer claims are parts.
    expect([await accepts(put(main, 501)), await accepts(put(main, 500))]).toEqual([false, true]);
    expect(scanned()).toBeGreaterThan(0);
    totals.mockClear();
    expect([await accepts(put(main, 1)), await putPart(first, 2, 1)]).toEqual([false, false]);
    expect(scanned()).toBe(0);
    await main.uploads.abort(first);
    expect([await accepts(put(main, 301)), await accepts(put(main, 300))]).toEqual([false, true]);
  },
);

test('uploads that were begun while the quota was lifted count at once', async () => {
  const { main, other, container, accepts, put } = await project({ 'quota-bytes': '1000' });
  const fields = { contentType: '', metadata: {}, headers: {}, system: {} };
  const abandon = async (uploads: ObjectService['uploads']) => {
    for (let at = 0; at < 40; at++) {
      const ref = { container, name: `u${at}` };
      const { uploadId } = await uploads.create(ref, fields);
      await uploads.putPart({ ...ref, uploadId, number: 1, body: Buffer.alloc(10) });
    }
  };
  // These nodes do not ask each other, so one's claims are unknown to the other.
  await abandon(other.uploads);
  expect(await accepts(put(main, 100))).toBe(true);
  await abandon(other.uploads);
  expect([await accepts(put(main, 101)), await accepts(put(main, 100))]).toEqual([false, true]);
});

test.each(['aborted', 'completed', 'made smaller'])(
  'an upload that was %s counts no longer as it did, while as many stay open',
  async (change) => {
    const { main, container, accepts, put } = await project({ 'quota-bytes': '1000000' });
    const fields = { contentType: '', metadata: {}, headers: {}, system: {} };
    const ref = { container, name: 'large' };
    const upload = { ...ref, uploadId: (await main.uploads.create(ref, fields)).uploadId };
    const putPart = (bytes: number) =>
      main.uploads.putPart({ ...upload, number: 1, body: Buffer.alloc(bytes) });
    const { etag } = await putPart(400_000);
    for (let at = 0; at < 40; at++) await main.uploads.create(ref, fields);
    expect(await accepts(put(main, 1))).toBe(true);
    if (change === 'made smaller') await putPart(1);
    else {
      if (change === 'aborted') await main.uploads.abort(upload);
      else await main.uploads.complete({ ...upload, parts: [{ number: 1, etag }] });
      await main.uploads.create(ref, fields);
    }
    expect(await accepts(put(main, change === 'completed' ? 500_000 : 800_000))).toBe(true);
  },
);
