/** Fair queuing and rate limits, on a virtual clock. A round is one turn of the event loop. */

import { setImmediate as nextRound } from 'node:timers/promises';
import { expect, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import { createObjectService, type Rates, withRates } from '#objects';
import { createMemoryCluster } from '../../objects/testing/memory-cluster.ts';
import { type Exchange, singleChunk } from '../exchange.ts';
import { proxySettings } from '../settings.ts';
import { createAdmission } from './admission.ts';
import { RequestTicket } from './request-ticket.ts';
import { runningMax } from './tenant-queues.ts';

const mib = 1024 * 1024;

/** `busyShare` is the share of the time in which the thread works. */
async function createWorld(busyShare = 1) {
  const clock = new VirtualClock();
  const shared = {
    clock,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    random: seededRandom(1),
  };
  const { tables, blobs } = createMemoryCluster(seededRandom(2), clock);
  const settings = defaultsOf(proxySettings);
  const objects = createObjectService({ tables, blobs, settings, ...shared });
  const admission = createAdmission(objects, {
    ...shared,
    metrics: createMetrics(),
    busyMs: () => busyShare * clock.monotonicMs(),
  });
  for (const name of ['site', 'other'])
    await objects.containers.create({ account: 'busy', name, globalName: true });
  const payerOf = async (caller: string | undefined, bucket = '') =>
    await admission.payers.find({ caller, bucket, hasKey: true });
  const ticketOf = async (caller: string | undefined, bucket = '') => {
    const exchange: Pick<Exchange, 'queuedMs' | 'trace'> = {};
    return {
      exchange,
      ticket: new RequestTicket(admission, exchange, await payerOf(caller, bucket)),
    };
  };
  /** Starts requests that keep their slots, and returns those that have started. */
  const flood = async (caller: string | undefined, count: number, bytes = 0) => {
    const started: RequestTicket[] = [];
    const tickets = await Promise.all(Array.from({ length: count }, () => ticketOf(caller)));
    for (const { ticket } of tickets)
      void Promise.resolve(ticket.begin(bytes)).then(() => started.push(ticket));
    return started;
  };
  const rounds = async (count: number) => {
    for (let at = 0; at < count; at++) await nextRound();
  };
  const pass = async (ms: number) => {
    await rounds(2);
    await clock.advance(ms);
    await rounds(2);
  };
  const visit = async (caller: string) => {
    const { ticket } = await ticketOf(caller);
    const waiting = ticket.begin();
    ticket.pause();
    return waiting;
  };
  const limit = async (rates: Partial<Rates>, bucket?: string) => {
    await objects.accounts.update('busy', ({ system }) => ({
      system: withRates(system, rates, bucket),
    }));
    await objects.accounts.peek('busy');
  };
  return {
    meters: admission.meters,
    clock,
    objects,
    payerOf,
    ticketOf,
    flood,
    rounds,
    pass,
    visit,
    limit,
  };
}

test('a tenant never waits while it is alone, also after another has left', async () => {
  const { flood, rounds, pass, visit } = await createWorld();
  const first = await flood('busy', 1000);
  await rounds(1);
  expect(first.length).toBe(1000);
  await visit('quiet');
  await pass(31_000);
  const second = await flood('busy', 1000);
  await rounds(1);
  expect(second.length).toBe(1000);
});

test.each([
  ['small writes start together', 4096, runningMax],
  ['large chunks start four at a time', mib, 4],
])('beside another tenant %s, and the other does not wait', async (_, bytes, running) => {
  const { flood, rounds, visit } = await createWorld();
  await visit('quiet');
  const started = await flood('busy', 1000, bytes);
  await rounds(10);
  expect(started.length).toBe(running);
  expect(await Promise.race([visit('quiet'), nextRound('waited')])).toBeUndefined();
  for (const ticket of started) ticket.pause();
  await rounds(2);
  expect(started.length).toBe(2 * running);
});

test.each([
  ['more small steps start in an idle thread', 0.1, 4096, 4 * runningMax],
  ['no more start in a busy thread', 0.9, 4096, runningMax],
  ['more large chunks start in an idle thread', 0.1, mib, 4 * 4],
  ['no more large chunks start in a busy thread', 0.9, mib, 4],
])('while steps wait for a slow disk, %s', async (_, busyShare, bytes, running) => {
  const { flood, pass, visit } = await createWorld(busyShare);
  await visit('quiet');
  const started = await flood('busy', 1000, bytes);
  for (const _ of [1, 2, 3]) await pass(10);
  expect(started.length).toBe(running);
});

test('busy tenants get equal shares, whatever their connections', async () => {
  const { ticketOf, rounds } = await createWorld();
  const served = { many: 0, few: 0 };
  let isOver = false;
  const client = async (tenant: 'many' | 'few') => {
    while (!isOver) {
      const { ticket } = await ticketOf(tenant);
      await ticket.begin();
      served[tenant] += 1;
      await nextRound();
      ticket.pause();
    }
  };
  const clients = [
    ...Array.from({ length: 60 }, () => client('few')),
    ...Array.from({ length: 300 }, () => client('many')),
  ];
  await rounds(20);
  Object.assign(served, { many: 0, few: 0 });
  await rounds(200);
  isOver = true;
  expect(served.many / served.few).toBeCloseTo(1, 1);
  await Promise.all(clients);
});

test('stuck requests do not hold up their tenant, and the wait is reported', async () => {
  const { flood, rounds, pass, visit, ticketOf } = await createWorld();
  await visit('quiet');
  await flood('busy', runningMax);
  const { ticket, exchange } = await ticketOf('busy');
  const waiting = ticket.begin();
  await rounds(10);
  for (const _ of [1, 2]) await pass(50);
  await waiting;
  expect(exchange.queuedMs).toBe(100);
});

test('a download holds no slot while its client is waited for', async () => {
  const { rounds, visit, ticketOf } = await createWorld();
  await visit('quiet');
  async function* chunks() {
    for (;;) yield Buffer.allocUnsafe(mib);
  }
  // The clock stands still, so a slot that was kept would stop the later downloads for good.
  for (let at = 0; at < 20; at++) {
    const { ticket } = await ticketOf('busy');
    await ticket.begin();
    const { body } = await ticket.end({ status: 200, headers: {}, body: chunks() }, true);
    const reader = (body as AsyncIterable<Buffer>)[Symbol.asyncIterator]();
    for (const _ of [1, 2, 3]) await reader.next();
  }
  await rounds(20);
  expect(await visit('busy')).toBeUndefined();
});

test.each([true, false])('parts wait for one another, and all run (alone: %s)', async (isAlone) => {
  const { ticketOf, visit } = await createWorld();
  if (!isAlone) await visit('quiet');
  let [running, most, done] = [0, 0, 0];
  const work = async () => {
    most = Math.max(most, ++running);
    await nextRound();
    [running, done] = [running - 1, done + 1];
  };
  const request = async () => {
    const { ticket } = await ticketOf('busy');
    await ticket.begin();
    await Promise.all(Array.from({ length: 32 }, () => ticket.part(work)));
  };
  await Promise.all(Array.from({ length: 50 }, request));
  expect(done).toBe(1600);
  expect(most).toBeLessThan(isAlone ? 400 : 100);
});

test('anonymous clients are a tenant for each bucket that exists', async () => {
  const { payerOf } = await createWorld();
  const payers = await Promise.all(
    ['site', 'other', 'a', 'b'].map((one) => payerOf(undefined, one)),
  );
  expect(payers.map(({ tenant }) => tenant)).toEqual([
    'busy/site',
    'busy/other',
    'anonymous',
    'anonymous',
  ]);
  expect((await payerOf('quiet', 'site')).tenant).toBe('quiet');
});

test('requests to no bucket are queued, and leave a project alone', async () => {
  const { flood, rounds, ticketOf } = await createWorld();
  const { ticket } = await ticketOf(undefined, 'invented');
  await flood(undefined, runningMax);
  expect(ticket.begin()).toBeInstanceOf(Promise);
  const started = await flood('busy', 1000);
  await rounds(1);
  expect(started.length).toBe(1000);
});

test('a download under a low limit arrives whole, in pieces that do not wait long', async () => {
  const { clock, limit, ticketOf, pass } = await createWorld();
  await limit({ bytes: 32 * 1024 });
  const content = seededRandom(3).bytes(100_000);
  const { ticket } = await ticketOf('busy');
  const { body } = await ticket.end({ status: 200, headers: {}, body: singleChunk(content) }, true);
  const pieces: Buffer[] = [];
  const timesMs: number[] = [];
  const reading = (async () => {
    for await (const piece of body as AsyncIterable<Buffer>) {
      pieces.push(piece);
      timesMs.push(Math.round(clock.monotonicMs()));
    }
  })();
  await pass(3_000);
  await reading;
  expect(Buffer.concat(pieces).equals(content)).toBe(true);
  expect(timesMs).toEqual([0, 0, 500, 1_000, 1_500, 2_000, 2_052]);
});

test('requests wait for a limit, and are refused far beyond it', async () => {
  const { meters, limit, ticketOf, pass } = await createWorld();
  await limit({ requests: 10 });
  let started = 0;
  for (let at = 0; at < 201; at++)
    void (await ticketOf('busy')).ticket.begin()?.then(() => started++);
  await pass(0);
  expect(started).toBe(10);
  await expect((await ticketOf('busy')).ticket.begin()).rejects.toThrow(
    withCode('too-many-waiting'),
  );
  await pass(5_001);
  expect(started).toBe(60);
  expect(meters.refused).toMatchObject({ 'rate-limit': { value: 1 }, concurrency: { value: 0 } });
  expect(meters.waitedSeconds['rate-limit'].value).toBeCloseTo(127.5, 0);
});

test("a bucket's limit of bytes applies to a running transfer, and to no other bucket", async () => {
  const { limit, ticketOf, pass } = await createWorld();
  const [limited, free] = [await ticketOf('busy', 'site'), await ticketOf('busy', 'other')];
  await limit({ bytes: mib }, 'site');
  await free.ticket.received(100 * mib);
  const receiving = limited.ticket.received(4 * mib);
  await pass(3_000);
  await receiving;
  expect([limited.exchange.queuedMs, free.exchange.queuedMs]).toEqual([3_000, undefined]);
});

test("anonymous requests count against the bucket's project, unless they are denied", async () => {
  const { limit, ticketOf, pass } = await createWorld();
  await limit({ requests: 1 });
  const request = async (status: number) => {
    const { ticket, exchange } = await ticketOf(undefined, 'site');
    await ticket.begin();
    if (status === 200) exchange.trace = { isAllowed: true };
    await ticket.end({ status, headers: {} }, true);
    return exchange.queuedMs;
  };
  for (let at = 0; at < 50; at++) await request(403);
  expect(await request(200)).toBeUndefined();
  const second = request(200);
  await pass(1_000);
  expect(await second).toBe(1_000);
});
