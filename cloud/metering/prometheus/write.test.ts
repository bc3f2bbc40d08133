import protobuf from 'protobufjs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { packSnappy } from '#common';
import { fetch } from '#common/testing/http';
import { purgeNextGroup } from '../purge.ts';
import { type MeteringCloud, startMeteringCloud } from '../testing/cloud.ts';

const now = Math.floor(Date.now() / 1_000);

let cloud: MeteringCloud;
beforeAll(async () => {
  cloud = await startMeteringCloud();
});
afterAll(() => cloud.close());

/** Prometheus' schema with doubles as raw bits, since JavaScript would alter a stale marker. */
const request = protobuf
  .parse(`
    syntax = "proto3";
    message WriteRequest { repeated TimeSeries timeseries = 1; repeated string symbols = 4; }
    message TimeSeries {
      repeated Label labels = 1; repeated Sample samples = 2; repeated bytes exemplars = 3; repeated bytes histograms = 4;
    }
    message Label { string name = 1; string value = 2; }
    message Sample { fixed64 bits = 1; int64 timestamp = 2; }
  `)
  .root.lookupType('WriteRequest');

const bitsOf = (value: number | 'stale') =>
  String(
    value === 'stale' ? 0x7ff0000000000002n : new BigUint64Array(Float64Array.of(value).buffer)[0],
  );

/** Each sample is an offset from now in seconds, and a value. */
const series = (name: string, pod: string, ...samples: [number, number | 'stale'][]) => ({
  labels: [
    { name: '__name__', value: name },
    { name: 'pod', value: pod },
  ],
  samples: samples.map(([at, value]) => ({ bits: bitsOf(value), timestamp: (now + at) * 1_000 })),
});

async function write(message: object, headers: Record<string, string> = {}) {
  const body = packSnappy(Buffer.from(request.encode(request.fromObject(message)).finish()));
  const response = await fetch(`${cloud.url}/prometheus/api/v1/write`, {
    method: 'POST',
    body: new Uint8Array(body),
    headers: { 'X-Auth-Token': 'member', ...headers },
  });
  return { status: response.status, text: await response.text() };
}

const store = async (...timeseries: object[]) =>
  expect((await write({ timeseries })).status).toBe(204);

async function ask(path: string) {
  const headers = { 'X-Auth-Token': 'reader' };
  return JSON.parse(
    await (await fetch(`${cloud.url}/prometheus/api/v1/${path}`, { headers })).text(),
  );
}

const values = async (query: string, at = 0, more = '') =>
  (await ask(`query?query=${query}&time=${now + at}${more}`)).data.result.map(
    ({ value }: { value: unknown[] }) => value[1],
  );

it('a stale marker ends its series until the next sample, and is no sample itself', async () => {
  await store(
    series('up', 'old', [-120, 5], [-90, 'stale'], [10, 6]),
    series('up', 'new', [-30, 5]),
  );
  expect([await values('sum(up)', -100), await values('up', -90)]).toEqual([['5'], []]);
  expect([await values('sum(up)'), await values('sum(up)', 10)]).toEqual([['5'], ['11']]);
  expect(await values('sum(count_over_time(up[5m]))')).toEqual(['2']);
  expect(await values('up', 0, '&lookback_delta=10s')).toEqual([]);
});

it('NaN and infinities are stored, but omitted by the Gnocchi API', async () => {
  await store(series('odd', 'odd', [-3, 7], [-2, Number.NaN], [-1, -Infinity], [0, Infinity]));
  const found = await Promise.all([-2, -1, 0].map((at) => values('odd', at)));
  expect(found.flat()).toEqual(['NaN', '-Inf', '+Inf']);
  const [{ id }] = await cloud.get('reader', '/metric?name=odd');
  const means = await cloud.get('reader', `/metric/${id}/measures?granularity=60`);
  expect(means).toEqual([[expect.any(String), 60, 7]]);
});

it('a future sample does not expire the history of its series', async () => {
  await store(series('kept', 'clock', [-7 * 86_400, 1], [-60, 2]));
  await store(series('ahead', 'clock', [3_650 * 86_400, 3]));
  await store(series('kept', 'clock', [0, 4]));
  expect(await values('sum_over_time(kept[8d])')).toEqual(['7']);
});

it('invalid samples are rejected by name, and the rest of the request is stored', async () => {
  const plain = series('wrong', 'x', [0, 1]);
  for (const [value, [wrong, why]] of (
    [
      [{ ...plain, samples: [], histograms: [Buffer.alloc(0)] }, 'native histograms'],
      [{ ...plain, labels: [...plain.labels, { name: 'pod', value: 'y' }] }, 'pod appears twice'],
      [{ ...plain, labels: plain.labels.slice(1) }, '__name__'],
      [series('wrong', 'x', [-now - 1, 1]), 'out of bounds'],
      [series('wrong', 'x', [now * 1_000_000, 1]), 'out of bounds'],
    ] as const
  ).entries()) {
    const right = { ...series('right', 'x', [0, value]), exemplars: [Buffer.alloc(0)] };
    const answer = await write({ timeseries: [wrong, right] });
    expect(answer).toEqual({ status: 400, text: expect.stringContaining(why) });
    expect([await values('right'), await values('wrong')]).toEqual([[String(value)], []]);
  }
});

it('other versions and encodings of the protocol are refused', async () => {
  const version2 = { symbols: ['', '__name__'] };
  const type = (proto: string) => ({ 'Content-Type': `application/x-protobuf;proto=${proto}` });
  expect((await write(version2, type('io.prometheus.write.v2.Request'))).status).toBe(415);
  expect((await write(version2)).status).toBe(400);
  expect((await write({}, { 'Content-Encoding': 'zstd' })).status).toBe(415);
  expect((await write({}, type('prometheus.WriteRequest'))).status).toBe(204);
});

it('a series that is written again after its deletion has only the new samples', async () => {
  await store(series('again', 'again', [-10, 1]));
  const [{ resource_id }] = await cloud.get('reader', '/metric?name=again');
  expect((await cloud.call('member', 'DELETE', `/resource/generic/${resource_id}`)).status).toBe(
    204,
  );
  await store(series('again', 'again', [0, 2]));
  expect(await values('sum_over_time(again[1m])')).toEqual(['2']);
  expect(await purgeNextGroup(cloud.core)).toBe(true);
  expect(await values('sum_over_time(again[1m])')).toEqual(['2']);
});

it('limit, start, end and timeout apply', async () => {
  await store(
    series('pods', 'a', [-7_200, 1]),
    series('pods', 'b', [0, 1]),
    series('pods', 'c', [0, 1]),
  );
  const pods = (more: string) => ask(`label/pod/values?match[]=pods&${more}`);
  const warnings = ['results truncated due to limit'];
  expect(await pods('limit=2')).toEqual({ status: 'success', data: ['a', 'b'], warnings });
  expect(await pods('limit=0')).toEqual({ status: 'success', data: ['a', 'b', 'c'] });
  expect((await pods(`start=${now - 60}`)).data).toEqual(['b', 'c']);
  expect((await pods(`end=${new Date((now - 60) * 1_000).toISOString()}`)).data).toEqual(['a']);
  for (const wrong of ['limit=-1', 'start=May 1'])
    expect((await pods(wrong)).errorType).toBe('bad_data');
  for (const path of ['series?match[]=pods', 'labels?', 'metadata?'])
    expect(Object.keys((await ask(`${path}&limit=1`)).data)).toHaveLength(1);
  for (const path of [`query?time=${now}`, `query_range?start=${now}&end=${now}&step=1`])
    expect(await ask(`${path}&query=pods&limit=1`)).toMatchObject({
      warnings,
      data: { result: [{}] },
    });
  const slow = 'query?query=max_over_time(vector(1)[10d:1s])&timeout=1ms';
  expect((await ask(slow)).errorType).toBe('timeout');
});
