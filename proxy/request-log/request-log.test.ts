/** The request log's bounds, its failures, its format and its rates. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { type Clock, randomHex, seededRandom, VirtualClock } from '#common';
import { systemError } from '#common/errno';
import { withCode } from '#common/testing/failures';
import { memberOf } from '../authenticator.ts';
import type { Trace } from '../exchange.ts';
import type { ProxySettings } from '../settings.ts';
import { SubRequestBody } from '../sub-request-body.ts';
import { memoryRequestLog } from '../testing/request-log.ts';
import { blocksIn, recordsIn, textOf } from './blocks.ts';
import { ratesOf } from './rates.ts';
import { listLogFiles } from './read-files.ts';
import type { RequestPage } from './search.ts';

const hourMs = 3_600_000;
const identity = { ...memberOf('p1'), userName: 'ann', userId: 'u1', projectName: 'shop' };
const ofAnn = { caller: { identity, accessKey: 'K1' }, account: 'AUTH_p1', bucket: 'photos' };
const bulkOf = (object: string): Trace => ({
  ...ofAnn,
  others: [['s3:DeleteObject', 'photos', object]],
});

function open(settings: Partial<ProxySettings> = {}) {
  const virtual = new VirtualClock();
  const clock: Clock = Object.assign(virtual, { sleep: async () => {} });
  const made = memoryRequestLog(settings, clock);
  const add = (id: string, { trace = ofAnn as Trace, status = 200, tookMs = 2 } = {}) =>
    made.recorder.add('s3', {
      exchange: {
        ...{ method: 'GET', url: '/photos/a', headers: {}, rawHeaders: [], secure: false },
        body: new SubRequestBody(Buffer.alloc(0), 0),
        transactionId: id,
        startedMs: clock.monotonicMs() - tookMs,
        queuedMs: 1,
      },
      trace,
      reply: { status, headers: {} },
      body: { takenBytes: 0, sentBytes: 100, clientMs: 0 },
      responseMs: tookMs,
      isAborted: false,
      isHealthCheck: false,
    });
  const ids = async (filter = {}) => (await made.find(filter)).map(({ id }) => id);
  const first = () => made.log.search({ stream: 'authenticated', filter: {}, limit: 1_000 });
  return { ...made, clock: virtual, add, ids, first };
}

test('a flood stays within the bound, and an anonymous one displaces no caller', async () => {
  const { add, ids, disk, first } = open({ requestLogBytesMax: 64 * 1024 });
  const random = seededRandom(1);
  const flood = async (name: string, trace: Trace) => {
    for (let count = 0; count < 200; count++) {
      add(`${name}-${count}`, { trace: { ...trace, object: randomHex(random, 300) } });
      await first();
    }
  };
  add('early');
  await flood('anonymous', {});
  expect(await ids({ user: 'ann' })).toEqual(['early']);
  await flood('ann', ofAnn);
  const kept = await ids();
  expect(kept).toEqual(expect.arrayContaining(['ann-199', 'anonymous-199']));
  expect(kept).not.toContain('early');
  const { totalBytes, freeBytes } = await disk.space();
  expect(totalBytes - freeBytes).toBeLessThan(64 * 1024 * 1.1);
});

test('bulk requests displace neither other projects nor what their key did before', async () => {
  const { add, ids, log, clock, first } = open({ requestLogBytesMax: 8 * 1024 ** 2 });
  const random = seededRandom(3);
  const ofBob = { caller: { identity: memberOf('p2'), accessKey: 'K2' } };
  add('theft');
  add('before', { trace: ofBob });
  for (let count = 0; count < 14; count++) {
    add(`bulk-${count}`, { trace: bulkOf(random.bytes(750_000).toString('base64')) });
    await first();
  }
  add('after', { trace: ofBob });
  const kept = await ids();
  expect(kept).toEqual(expect.arrayContaining(['theft', 'before', 'bulk-13', 'after']));
  expect(kept).not.toContain('bulk-5');
  await clock.advance(hourMs);
  add('next hour', { trace: bulkOf('x'.repeat(500_000)) });
  const page = await log.search({
    stream: 'authenticated',
    filter: {},
    isBackward: true,
    limit: 1,
  });
  expect(page.records).toMatchObject([{ id: 'next hour' }]);
});

test('old records are deleted, also without new requests, and the reach follows', async () => {
  const { add, ids, clock, first } = open({ requestLogKeepMs: 16 * hourMs });
  add('old');
  await clock.advance(10 * hourMs);
  const laterMs = clock.nowUs() / 1000;
  add('later');
  await clock.advance(5 * hourMs);
  expect(await ids()).toEqual(['old', 'later']);
  await clock.advance(4 * hourMs);
  expect(await ids()).toEqual(['later']);
  expect((await first()).oldestMs).toBe(laterMs);
});

test('a full or faulty disk drops records, which are counted, and the rates go on', async () => {
  const { add, ids, disk, first, metrics, log } = open();
  add('before');
  await first();
  disk.faults.capacityBytes = 1024 ** 2;
  add('full');
  expect((await first()).dropped).toBe(1);
  delete disk.faults.capacityBytes;
  disk.faults.before = (operation, path) => {
    if (operation === 'write') throw systemError('EIO', operation, path);
  };
  add('faulty');
  await first();
  delete disk.faults.before;
  add('after');
  expect(await ids()).toEqual(['before', 'after']);
  expect((await first()).dropped).toBe(2);
  expect(await metrics.metrics()).toContain('pileus_request_log_dropped_total 2');
  expect(ratesOf([await log.tally()]).total.requests_per_second).toBe(0.4);
});

test("the log goes on in the devices' reserve, but does not grow into it", async () => {
  const { add, ids, disk, first } = open();
  const space = disk.space.bind(disk);
  disk.space = async () => ({ totalBytes: 2 ** 40, freeBytes: 60 * 1024 ** 2 });
  const random = seededRandom(4);
  for (let count = 0; count < 100; count++) {
    add(`id-${count}`, { trace: bulkOf(random.bytes(14_000).toString('base64')) });
    await first();
  }
  expect((await ids()).at(-1)).toBe('id-99');
  const { totalBytes, freeBytes } = await space();
  expect(totalBytes - freeBytes).toBeLessThan(640 * 1024);
});

test('a hung disk holds a bounded number of blocks', async () => {
  const { add, disk, recorder, metrics } = open();
  disk.space = () => new Promise(() => {});
  const object = seededRandom(2).bytes(400_000).toString('base64');
  for (let count = 0; count < 17; count++) {
    add('large', { trace: bulkOf(object) });
    await recorder.flush();
  }
  expect(await metrics.metrics()).toMatch(/pileus_request_log_dropped_total [1-3]\n/);
});

test('the log goes on after its folder was deleted, and past a damaged block', async () => {
  const { add, ids, disk, path, first } = open();
  add('deleted');
  await first();
  await disk.removeTree(path);
  for (const id of ['damaged', 'whole']) {
    add(id);
    await first();
  }
  const [listed] = await listLogFiles({ disk, path, stream: 'authenticated' });
  await (await disk.open(listed?.path ?? '', 'write')).write([Buffer.from('xx')], 50);
  expect(await ids()).toEqual(['whole']);
});

test('pages in both directions have every record once, across files', async () => {
  const { add, ids, log, clock, first } = open({ requestLogBytesMax: 16 * 1024 });
  const all = Array.from({ length: 20 }, (_, at) => `id-${at}`);
  for (const id of all) {
    add(id);
    await first();
    await clock.advance(1_000);
  }
  expect(await ids()).toEqual(all);
  expect(await ids({ sinceMs: clock.nowUs() / 1000 - 3_000 })).toEqual(all.slice(-3));
  const query = { stream: 'authenticated', filter: {}, limit: 2 } as const;
  const pages: RequestPage[] = [];
  while (pages.at(-1)?.isLast !== true)
    pages.push(await log.search({ ...query, isBackward: true, from: pages.at(-1)?.next }));
  expect(pages.toReversed().flatMap(({ records }) => records.map(({ id }) => id))).toEqual(all);
  add('new');
  await first();
  const followed: RequestPage[] = [];
  while (followed.at(-1)?.isLast !== true)
    followed.push(await log.search({ ...query, from: followed.at(-1)?.next ?? pages[0]?.end }));
  expect(followed.flatMap(({ records }) => records)).toMatchObject([{ id: 'new' }]);
});

test('a page of large records is short, and the next pages have the rest', async () => {
  const { add, ids, log } = open();
  for (let count = 0; count < 5; count++) add('bulk', { trace: bulkOf('x'.repeat(2_200_000)) });
  expect((await log.search({ stream: 'busy', filter: {}, limit: 1_000 })).records).toHaveLength(2);
  expect(await ids()).toHaveLength(5);
});

test('a search by status, slowness and session', async () => {
  const { add, ids } = open();
  add('fast');
  add('slow', { tookMs: 900, status: 503 });
  const caller = { identity, accessKey: 'ASIA1', session: { base: 'K2' } };
  add('session', { trace: { caller }, status: 403 });
  expect(await ids({ slowerMs: 500 })).toEqual(['slow']);
  expect(await ids({ status: '5xx' })).toEqual(['slow']);
  for (const filter of [{ key: 'K2' }, { key: 'ASIA1' }, { status: '403' }, { refused: true }])
    expect(await ids(filter)).toEqual(['session']);
});

test('a record names the slowest device call of its own time', async () => {
  const { add, find, slowCalls, clock } = open();
  const note = (device: number, ms: number) => slowCalls.note({ device, ms }, clock.nowUs() / 1000);
  note(0, 5_000);
  await clock.advance(1_000);
  note(1, 300);
  note(2, 20);
  add('waited', { tookMs: 400 });
  await clock.advance(60_000);
  add('did not', { tookMs: 400 });
  expect(await find()).toMatchObject([
    { device: 'd2', device_ms: 300, queue_ms: 1 },
    { device: '', device_ms: 0 },
  ]);
});

test('rates add up over machines, leave out old requests, and sample a flood', async () => {
  const { add, log, clock } = open();
  add('old');
  await clock.advance(11_000);
  for (const status of [200, 404, 403, 503]) add('id', { status });
  const tallies = await log.tally();
  expect(ratesOf([tallies, tallies]).bucket).toEqual([
    {
      ...{ name: 'photos', project: 'shop', user: '', requests_per_second: 0.8 },
      ...{ received_bytes_per_second: 0, sent_bytes_per_second: 80 },
      ...{ client_errors_per_second: 0.2, server_errors_per_second: 0.2 },
      ...{ latency_mean_ms: 2, latency_max_ms: 2, queue_mean_ms: 1 },
    },
  ]);
  for (let count = 4; count < 21_000; count++) add('id');
  expect(ratesOf([await log.tally()])).toMatchObject({
    is_sampled: true,
    project: [{ name: 'shop', requests_per_second: 2_100 }],
  });
});

test('the golden file is read, and a later version is refused', () => {
  const read = (name: string) => fs.readFileSync(join(import.meta.dirname, 'golden', name));
  const bytes = read('request-log-1.bin');
  const records = blocksIn(bytes).flatMap((block) => recordsIn(textOf(block)));
  expect(records).toEqual(JSON.parse(read('request-log-1.json').toString()));
  bytes.writeUInt32BE(2, 8);
  expect(() => blocksIn(bytes)).toThrow(withCode('request-log-format'));
});
