/** Oversized requests are rejected by a named limit. These tests depend on counts, not on time. */
// @covers cloud/metering common/work

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Budget, inProcessPool, systemClock, type TaskPool, threadPool } from '#common';
import { until } from '#common/testing/until';
import {
  callerOf,
  type MeteringCloud,
  startMeteringCloud,
} from '../../../cloud/metering/testing/cloud.ts';
import {
  aggregatesOf,
  counters,
  gauges,
  jsonPostRequest,
  type MeteringRequest,
  oversizedMeasures,
  rangeQuery,
  storedCounters,
} from '../../../cloud/metering/testing/oversized.ts';
import { ordinaryQueries, randomQuery } from '../../../cloud/metering/testing/random-queries.ts';
import { casesOf, seedsOf } from '../../../common/testing/cases.ts';

let cloud: MeteringCloud;
let pool: TaskPool = inProcessPool;
/** The projects of the tasks that were too large to run inline. */
const pooled: string[] = [];
let budget: Budget | undefined;

beforeAll(async () => {
  const run: TaskPool['run'] = (task, input, options) => {
    pooled.push(options.project);
    budget = options.budget;
    return pool.run(task, input, options);
  };
  cloud = await startMeteringCloud('sqlite', systemClock, { pool: { run } });
  await prepare(storedCounters);
});
afterAll(() => cloud.close());

const prepared = new Set<unknown>();

async function prepare(before: (() => readonly MeteringRequest[]) | undefined): Promise<void> {
  if (before === undefined || prepared.has(before)) return;
  prepared.add(before);
  for (const request of before())
    expect((await cloud.send('member', request)).status).toBeLessThan(300);
}

test.each(Object.entries(oversizedMeasures))('%s', async (_, { before, request, refusal }) => {
  await prepare(before);
  const { status, text } = await cloud.send('member', request());
  expect([status, text]).toEqual(
    refusal === undefined ? [200, expect.any(String)] : [400, expect.stringMatching(refusal)],
  );
});

test.each(seedsOf({ usual: 15, all: 300 }))(
  'a random query is answered or rejected by a limit: PILEUS_TEST_SEEDS=%i',
  async (seed) => {
    const { status, text } = await cloud.send('reader', randomQuery(seed));
    expect([status, JSON.parse(text).errorType]).toEqual(
      status === 200 ? [200, undefined] : [400, 'bad_data'],
    );
  },
);

const scale = casesOf({ usual: 4, all: 10 });

test.each(Object.entries(ordinaryQueries))(
  'the cost grows in proportion to the %s',
  async (_, make) => {
    const costOf = async (factor: number) => {
      const { before, request } = make(factor);
      await prepare(() => before);
      budget = undefined;
      expect((await cloud.send('reader', request)).status).toBe(200);
      return (budget as Budget | undefined)?.used ?? expect.unreachable('It ran inline');
    };
    const [usual, large] = [await costOf(1), await costOf(scale)];
    expect(large.values / usual.values).toBeLessThanOrEqual(1.2 * scale);
    expect(large.bytes / usual.bytes).toBeLessThanOrEqual(1.2 * scale);
  },
);

describe('a pool thread', () => {
  const minutes = () => gauges('minutes', { count: 5, points: 3_000, apart: 0 });

  test.each([
    ['a query', rangeQuery('sum by (job) (rate(requests[5m]))')],
    ['a refusal', rangeQuery('requests + on (job) requests')],
    ['aggregates', aggregatesOf('minutes', '(* 2 (metric m* mean))')],
    ['a remote write', counters('again', 10, 1_000)[0] as MeteringRequest],
  ])('gives the same result for %s', async (_, request) => {
    await prepare(minutes);
    const here = await cloud.send('member', request);
    [pool, pooled.length] = [threadPool, 0];
    const there = await cloud.send('member', request).finally(() => {
      pool = inProcessPool;
    });
    expect([there, pooled]).toEqual([here, ['1'.repeat(32)]]);
  });

  test('is not needed for small requests', async () => {
    await prepare(minutes);
    pooled.length = 0;
    for (const request of [
      rangeQuery('rate(requests{pod="pod-1"}[5m])', 500),
      aggregatesOf('minutes', '(resample mean 60 (metric m0 mean))'),
      ...counters('few', 20, 1),
    ])
      expect((await cloud.send('member', request)).status).toBeLessThan(300);
    expect(pooled).toEqual([]);
  });
});

test('an administrator has a larger budget', async () => {
  const request = rangeQuery('sum(quantile_over_time(0.5, requests[10m]))');
  expect((await cloud.send('reader', request)).text).toContain('25,000,000 values');
  expect((await cloud.send('admin', request)).status).toBe(200);
});

test('a metric may be called __proto__', async () => {
  await cloud.send('member', jsonPostRequest('/v1/resource/generic', { id: 'odd' }));
  const metric = { archive_policy_name: 'high', measures: [{ timestamp: 1, value: 2 }] };
  const made = await cloud.call('member', 'POST', '/metric', {
    name: '__proto__',
    resource_id: 'odd',
    archive_policy_name: metric.archive_policy_name,
  });
  await cloud.call('member', 'POST', `/metric/${made.body.id}/measures`, metric.measures);
  const { text } = await cloud.send('member', aggregatesOf('odd', '(metric * mean)'));
  expect(text).toContain('{"__proto__":{"mean":[["1970-01-01T00:00:01+00:00",1,2]]}}');
  expect('mean' in {}).toBe(false);
});

test('unread responses count against a memory share until they are sent', async () => {
  const caller = callerOf('member');
  const request = { caller, params: {}, query: new URLSearchParams(), may: () => false };
  const large = rangeQuery('requests{job=~"job-[01]"}');
  const release = cloud.core.buffers.hold(request, 192 * 2 ** 20);
  expect((await cloud.send('member', large)).status).toBe(503);
  expect((await cloud.send('member', rangeQuery('1'))).status).toBe(200);
  expect((await cloud.send('admin', large)).status).toBe(200);
  release();
  expect((await cloud.send('member', large)).status).toBe(200);
  await until(async () =>
    expect(await cloud.core.buffers.hold(request, 192 * 2 ** 20)()).toBeUndefined(),
  );
});
