import { expect, test } from 'vitest';
import { BucketTraffic } from './bucket-traffic.ts';

function start(bucketsMax?: number) {
  let nowS = 0;
  const clock = { monotonicMs: () => nowS * 1_000, nowUs: () => (1_000 + nowS) * 1e6 };
  const traffic = new BucketTraffic(clock, bucketsMax);
  /** Adds requests by account and bucket. Each has received 10 bytes and sent 100. */
  const after = (seconds: number, requests: Record<string, Record<string, number>> = {}) => {
    nowS += seconds;
    const countsOf = ([name, count]: [string, number]) =>
      [name, { requests: count, incomingBytes: 10 * count, outgoingBytes: 100 * count }] as const;
    const accounts = Object.entries(requests).map(
      ([account, buckets]) => [account, new Map(Object.entries(buckets).map(countsOf))] as const,
    );
    traffic.add(new Map(accounts));
  };
  const rates = (account: string, bucket: string, span: 'hour' | 'day' | 'week' = 'hour') =>
    traffic.report(account, bucket, span).series.requests;
  return { traffic, after, rates };
}

test('counts become rates, also when they are collected at uneven times', () => {
  const { traffic, after, rates } = start();
  after(60);
  after(90, { a: { photos: 180 } });
  after(10, { a: { photos: 100 }, b: { photos: 10 } });
  expect(traffic.report('a', 'photos', 'hour')).toEqual({
    since: 1_000,
    step_seconds: 60,
    times: [1_060, 1_120, 1_160],
    series: { requests: [0, 2, 4], received_bytes: [0, 20, 40], sent_bytes: [0, 200, 400] },
  });
  expect(rates('a', 'photos', 'day')).toEqual([1.75]);
  expect(rates('b', 'photos')).toEqual([0, 0, 0.25]);
  expect(rates('a', 'idle')).toEqual([0, 0, 0]);
});

test('a slot is emptied before the ring uses it again', () => {
  const { after, rates } = start();
  after(60, { a: { photos: 3_600 } });
  for (let minute = 0; minute < 60; minute++) after(60);
  expect(rates('a', 'photos')).toEqual(Array(60).fill(0));
  expect(rates('a', 'photos', 'week')).toEqual([1, 0]);
  after(3 * 86_400);
  expect(rates('a', 'photos', 'day')).toEqual(Array(288).fill(0));
});

test("above the limit, a tenant's buckets displace only its own, and report no false zeros", () => {
  const { traffic, after, rates } = start(4);
  after(60, { small: { one: 6, two: 6 } });
  const many = Array.from({ length: 5_000 }, (_, at) => [`b${at}`, 60 * at] as const);
  after(60, { large: Object.fromEntries(many) });
  expect([rates('small', 'one'), rates('small', 'two')]).toEqual([
    [0.1, 0],
    [0.1, 0],
  ]);
  expect(rates('large', 'b4998')).toEqual([0, 4_998]);
  expect(traffic.report('large', 'b4997', 'hour')).toMatchObject({ since: 1_120, times: [] });
  after(60, { large: { b1: 6e6 } });
  expect(rates('large', 'b1')).toEqual([100_000]);
});
