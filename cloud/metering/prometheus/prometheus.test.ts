import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import protobuf from 'protobufjs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import {
  noObservers,
  packSnappy,
  seededRandom,
  silentLogger,
  systemClock,
  unpackSnappy,
} from '#common';
import { fetch } from '#common/testing/http';
import { type MeteringCloud, projects, startMeteringCloud } from '../testing/cloud.ts';
import { unlimited } from '../work/costs.ts';
import { RemoteWriter } from './remote-writer.ts';
import { decodeWriteRequest } from './write-request.ts';

const server = '75c44741-cc60-4033-804e-2d3098c7d2e9';
const now = Math.floor(Date.now() / 60_000) * 60;

let cloud: MeteringCloud;
beforeAll(async () => {
  cloud = await startMeteringCloud();
  const attributes = { flavor_id: '1', flavor_name: 'small', display_name: 'wéb "1"' };
  const metrics = { 'disk.read.bytes': { archive_policy_name: 'medium', unit: 'B' } };
  const made = await cloud.call('member', 'POST', '/resource/instance', {
    id: server,
    project_id: projects.one,
    ...attributes,
    metrics,
  });
  expect(made.status, JSON.stringify(made.body)).toBe(201);
  const measures = [0, 1, 2, 3].map((at) => ({ timestamp: now - 180 + at * 60, value: at * 600 }));
  const path = `/resource/instance/${server}/metric/disk.read.bytes/measures`;
  expect((await cloud.call('member', 'POST', path, measures)).status).toBe(202);
});
afterAll(() => cloud.close());

const ask = async (token: string, end: string, query: Record<string, string>, form = false) => {
  const requested = new URLSearchParams(query);
  const response = await fetch(`${cloud.url}/prometheus/${end}${form ? '' : `?${requested}`}`, {
    headers: { 'X-Auth-Token': token },
    ...(form ? { method: 'POST', body: requested } : {}),
  });
  const text = await response.text();
  return { status: response.status, text, data: end === 'metrics' ? text : JSON.parse(text).data };
};

it("answers queries like Prometheus, with only each project's own series", async () => {
  const query = 'rate(disk_read_bytes{display_name=~"wéb.*"}[3m])';
  const time = String(now);
  const { data } = await ask('reader', 'api/v1/query', { query, time });
  const [found] = data.result;
  expect([data.resultType, found.value]).toEqual(['vector', [now, '10']]);
  expect(found.metric).toMatchObject({ resource_id: server, flavor_name: 'small' });
  expect((await ask('other', 'api/v1/query', { query, time })).data.result).toEqual([]);

  const range = { query: 'disk_read_bytes / 600', start: String(now - 120), end: time, step: '1m' };
  const row = (await ask('reader', 'api/v1/query_range', range, true)).data.result[0];
  expect(row.values).toEqual([
    [now - 120, '1'],
    [now - 60, '2'],
    [now, '3'],
  ]);
  const stretch = await ask('reader', 'api/v1/query', { query: 'disk_read_bytes[2m]', time });
  expect([stretch.data.resultType, stretch.data.result[0].values]).toEqual([
    'matrix',
    [
      [now - 60, '1200'],
      [now, '1800'],
    ],
  ]);
  const names = await ask('reader', 'api/v1/label/__name__/values', {});
  expect(names.data).toEqual(['disk_read_bytes']);
  const series = await ask('reader', 'api/v1/series', { 'match[]': '{flavor_name="small"}' });
  expect(series.data).toMatchObject([{ project_id: projects.one }]);
  expect((await ask('reader', 'api/v1/labels', {})).data).toContain('display_name');
  expect((await ask('reader', 'api/v1/metadata', {})).data.disk_read_bytes[0].unit).toBe('B');

  const wrong = await ask('reader', 'api/v1/query', { query: 'sum(' });
  expect([wrong.status, JSON.parse(wrong.text)]).toMatchObject([400, { errorType: 'bad_data' }]);
  expect((await ask('nobody', 'api/v1/query', { query })).status).toBe(401);
});

it('serves a scrape endpoint', async () => {
  const { text } = await ask('reader', 'metrics', {});
  expect(text).toMatch(/^disk_read_bytes\{.*display_name="wéb \\"1\\"".*\} 1800 \d{13}\n$/);
  expect((await ask('other', 'metrics', {})).text).toBe('');
});

/** Prometheus' own schema. */
const { root } = protobuf.parse(`
  syntax = "proto3";
  message WriteRequest { repeated TimeSeries timeseries = 1; }
  message TimeSeries { repeated Label labels = 1; repeated Sample samples = 2; }
  message Label { string name = 1; string value = 2; }
  message Sample { double value = 1; int64 timestamp = 2; }
`);

/** Encodes Snappy without compression: a length, then literals of at most 60 bytes. */
function packed(bytes: Uint8Array): Buffer {
  const length = Buffer.from([(bytes.length & 127) | 128, bytes.length >> 7]);
  const pieces = Array.from({ length: Math.ceil(bytes.length / 60) }, (_, at) => {
    const piece = bytes.subarray(at * 60, at * 60 + 60);
    return Buffer.concat([Buffer.from([(piece.length - 1) << 2]), piece]);
  });
  return Buffer.concat([length, ...pieces]);
}

it('stores remote write series under their labels', async () => {
  const type = root.lookupType('WriteRequest');
  const series = (name: string, cpu: string, values: readonly number[]) => ({
    labels: [
      { name: '__name__', value: name },
      { name: 'cpu', value: cpu },
    ],
    samples: values.map((value, at) => ({ value, timestamp: (now - 60 + at * 60) * 1_000 })),
  });
  const timeseries = [
    series('busy_seconds', '0', [0, 30]),
    series('idle_seconds', '0', [0, 30]),
    series('busy_seconds', '1', [7.5]),
  ];
  const body = packed(type.encode({ timeseries }).finish());
  const write = (token: string, sent: Buffer) =>
    fetch(`${cloud.url}/prometheus/api/v1/write`, {
      method: 'POST',
      body: new Uint8Array(sent),
      headers: { 'X-Auth-Token': token, 'Content-Type': 'application/x-protobuf' },
    });
  for (const _ of [1, 2]) expect((await write('member', body)).status).toBe(204);
  expect((await write('reader', body)).status).toBe(403);
  for (const wrong of [Buffer.alloc(0), Buffer.from('text'), packed(Buffer.from([10, 99, 1]))])
    expect((await write('member', wrong)).status).toBe(400);

  const query = '{cpu=~".+"}';
  const { data } = await ask('reader', 'api/v1/query', { query, time: String(now) });
  expect(data.result).toEqual(
    expect.arrayContaining([
      { metric: { __name__: 'busy_seconds', cpu: '0' }, value: [now, '30'] },
      { metric: { __name__: 'idle_seconds', cpu: '0' }, value: [now, '30'] },
      { metric: { __name__: 'busy_seconds', cpu: '1' }, value: [now, '7.5'] },
    ]),
  );
  expect((await ask('other', 'api/v1/query', { query })).data.result).toEqual([]);
  // A server that both scrapes and writes here must not get its own series back.
  expect((await ask('reader', 'metrics', {})).text).not.toContain('busy_seconds');
});

it('forwards samples by remote write, retries, and drops the oldest when the queue is full', async () => {
  const told: (string | undefined)[] = [];
  const taken: (readonly [unknown, unknown])[] = [];
  const answers = [503, 204, 400, 204];
  const receiver = createServer(async (request, response) => {
    const parts: Buffer[] = [];
    for await (const part of request) parts.push(part);
    told.push(request.headers.authorization);
    for (const { labels, samples } of decodeWriteRequest(Buffer.concat(parts), unlimited()))
      taken.push([labels, samples[0]?.value]);
    response.writeHead(answers.shift() ?? 500).end();
  });
  await new Promise<void>((resolve) => receiver.listen(0, '127.0.0.1', resolve));
  try {
    const { port } = receiver.address() as AddressInfo;
    let ms = 0;
    const clock = Object.assign(Object.create(systemClock), { monotonicMs: () => ms });
    const writer = new RemoteWriter({
      settings: {
        remoteWriteUrl: `http://me:s%20s@127.0.0.1:${port}/write`,
        remoteWriteToken: '',
        remoteWriteWaitingMax: 3,
      },
      clock,
      log: silentLogger,
      observers: noObservers,
    });
    const measure = (value: number) =>
      writer.take(
        server,
        {
          type: 'instance',
          id: server,
          projectId: 'p',
          attributes: { host: 'h', at: 7 },
          meters: [{ name: 'cpu.util', unit: '%', value }],
        },
        1_700_000_000_123_456,
      );
    const step = () => writer.step(new AbortController().signal);
    measure(1.5);
    await step();
    // It backs off before the retry.
    await step();
    ms += 1_000;
    await step();
    const labels = { resource_id: server, resource_type: 'instance', project_id: 'p', host: 'h' };
    const one = [{ ...labels, __name__: 'cpu_util' }, 1.5];
    expect(taken.splice(0)).toEqual([one, one]);
    expect(told[0]).toBe(`Basic ${Buffer.from('me:s s').toString('base64')}`);
    measure(2);
    await step();
    for (const value of [3, 4, 5, 6, 7]) measure(value);
    await step();
    expect(taken.map(([, value]) => value)).toEqual([2, 5, 6, 7]);
    expect(await step()).toBe('idle');
  } finally {
    receiver.close();
  }
});

it("compresses in Snappy's block format", () => {
  const random = seededRandom(3);
  for (const size of [0, 1, 5, 300, 70_000, 200_000]) {
    const bytes = Buffer.from(Array.from({ length: size }, () => 65 + random.below(3)));
    const packed = packSnappy(bytes);
    expect(unpackSnappy(packed, size)?.equals(bytes), `${size} bytes`).toBe(true);
    if (size > 1_000) expect(packed.length).toBeLessThan(size * 0.7);
  }
});

it.each(['050041', '01fcfaffffff', '010041fe0100'])(
  'refuses the invalid Snappy block %s',
  (hex) => {
    expect(unpackSnappy(Buffer.from(hex, 'hex'), 100)).toBeUndefined();
  },
);
