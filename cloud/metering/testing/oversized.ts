/** Small requests that cause a great deal of work. Each must succeed or hit a named limit. */
import protobuf from 'protobufjs/minimal.js';
import { packSnappy } from '#common';
import { type WrittenSeries, writeRequest } from '../prometheus/write-request.ts';

export interface MeteringRequest {
  readonly method: 'GET' | 'POST';
  /** Relative to the root of the metering service. */
  readonly path: string;
  readonly type?: string;
  readonly body?: string | Buffer;
}

export interface OversizedMeasures {
  /** Setup requests, which are not measured. Inputs that share this function run it once. */
  readonly before?: () => readonly MeteringRequest[];
  readonly request: () => MeteringRequest;
  /** The expected message of its 400; absent if it must succeed. */
  readonly refusal?: RegExp;
}

const times = <T>(count: number, make: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => make(index));

/** The start of the stored series, in Unix seconds. */
export const origin = 1_700_006_400;

export const jsonPostRequest = (path: string, body: unknown): MeteringRequest => ({
  method: 'POST',
  path,
  type: 'application/json',
  body: JSON.stringify(body),
});

export const prometheusFormRequest = (
  end: string,
  form: Record<string, string> | [string, string][],
): MeteringRequest => ({
  method: 'POST',
  path: `/prometheus/api/v1/${end}`,
  type: 'application/x-www-form-urlencoded',
  body: String(new URLSearchParams(form)),
});

export const rangeQuery = (query: string, steps = 1_000, step = 10): MeteringRequest =>
  prometheusFormRequest('query_range', {
    query,
    start: `${origin}`,
    end: `${origin + (steps - 1) * step}`,
    step: `${step}`,
  });

const written = (body: Buffer): MeteringRequest => ({
  method: 'POST',
  path: '/prometheus/api/v1/write',
  type: 'application/x-protobuf',
  body,
});

/** Counters `NAME{job, pod, le}` with a sample every 10 s from `origin` on. */
export function counters(name: string, count: number, samples: number): MeteringRequest[] {
  const all = times(
    count,
    (pod): WrittenSeries => ({
      labels: { __name__: name, job: `job-${pod % 10}`, pod: `pod-${pod}`, le: `${pod}` },
      samples: times(samples, (at) => ({
        timeMs: (origin + at * 10) * 1_000,
        value: at * (pod + 1),
      })),
    }),
  );
  return times(Math.ceil(count / 100), (at) =>
    written(writeRequest(all.slice(at * 100, (at + 1) * 100))),
  );
}

export const storedCounters = () => counters('requests', 100, 1_000);

/** Metrics `m0`, `m1` … of one resource, each starting `apart` seconds after the last. */
export function gauges(
  id: string,
  { count, points, apart }: { count: number; points: number; apart: number },
): MeteringRequest[] {
  const metrics = (from: number) =>
    times(Math.min(50, count - from), (at) => {
      const first = origin + (from + at) * apart;
      const measures = times(points, (point) => ({ timestamp: first + point, value: point % 7 }));
      return [`m${from + at}`, { archive_policy_name: 'high', measures }];
    });
  return [
    jsonPostRequest('/v1/resource/generic', { id }),
    ...times(Math.ceil(count / 50), (at) =>
      jsonPostRequest('/v1/batch/resources/metrics/measures?create_metrics=true', {
        [id]: Object.fromEntries(metrics(at * 50)),
      }),
    ),
  ];
}

export const aggregatesOf = (id: string, operations: string, more = ''): MeteringRequest =>
  jsonPostRequest(`/v1/aggregates?granularity=1${more}`, {
    operations,
    resource_type: 'generic',
    search: { '=': { original_resource_id: id } },
  });

const values = /exceeds the limit of 25,000,000 values/;
const bytes = /exceeds the limit of 134,217,728 bytes/;

const wrapped = (count: number, seed: string, wrap: (inner: string) => string): string =>
  times(count, () => 0).reduce((inner) => wrap(inner), seed);

const query = (text: () => string, refusal?: RegExp, steps?: number): OversizedMeasures => ({
  before: storedCounters,
  request: () => rangeQuery(text(), steps),
  ...(refusal && { refusal }),
});

const longLabel = (of: string, length: number) =>
  `label_replace(${of},"a","${'x'.repeat(length)}","","")`;
const joinedHundred = (inner: string) => `label_join(${inner},"a",""${',"a"'.repeat(100)})`;

const promql: Readonly<Record<string, OversizedMeasures>> = {
  'label-join': query(() => wrapped(3, longLabel('vector(1)', 100), joinedHundred), bytes),
  'label-replace': query(
    () =>
      wrapped(
        3,
        longLabel('vector(1)', 100),
        (inner) => `label_replace(${inner},"a","${'$1'.repeat(100)}","a","(.*)")`,
      ),
    bytes,
  ),
  'label-copies': query(
    () =>
      `${wrapped(2, longLabel('vector(1)', 100), joinedHundred)} * on () group_right (a) requests`,
    bytes,
  ),
  'count-values': query(
    () => `count_values without () ("v", ${longLabel('requests', 4_000)})`,
    bytes,
  ),
  'long-subquery': query(() => 'max_over_time(vector(1)[10y:1s])', values, 1),
  'subquery-in-subquery': query(
    () => wrapped(4, 'requests', (inner) => `max_over_time(${inner}[1h:1m])`),
    values,
  ),
  'long-windows': query(() => 'quantile_over_time(0.5, requests[1d])', values),
  'many-operators': query(() => wrapped(90, 'requests', (inner) => `${inner} + 1`), values),
  'many-selectors': query(
    () => wrapped(10, 'requests', (inner) => `(${inner}+${inner})`),
    values,
    1,
  ),
  'many-matchers': query(
    () => `absent(x{${times(1_500, (at) => `a${at}="b"`).join()}})`,
    undefined,
    11_000,
  ),
  'many-patterns': query(
    () => `requests{${times(15, () => `pod!~"${'x{1000}'.repeat(140)}"`).join()}}`,
    values,
  ),
  'long-answer': {
    before: storedCounters,
    request: () =>
      prometheusFormRequest('query', { query: 'requests[3h:250ms]', time: `${origin + 10_000}` }),
    refusal: values,
  },
  'broken-query': query(() => '{(['.repeat(5_000), /parse error/),
  'long-step': {
    request: () =>
      prometheusFormRequest('query_range', {
        query: '1',
        start: '0',
        end: '1',
        step: `${'1'.repeat(60_000)}x`,
      }),
    refusal: /step widths/,
  },
  'long-time': {
    request: () => prometheusFormRequest('query', { query: '1', time: `${'1'.repeat(60_000)}x` }),
    refusal: /cannot parse/,
  },
  'many-matches': {
    before: storedCounters,
    request: () =>
      prometheusFormRequest(
        'series',
        times(2_500, () => ['match[]', 'requests']),
      ),
    refusal: values,
  },
};

const repeated = (field: readonly number[], count: number) =>
  Buffer.alloc(field.length * count, Buffer.from(field));
const oneSeries = (fields: Buffer) =>
  packSnappy(Buffer.from(protobuf.Writer.create().uint32(0x0a).bytes(fields).finish()));

const writes: Readonly<Record<string, OversizedMeasures>> = {
  'remote-write': {
    request: () => written(packSnappy(repeated([0x0a, 0], 15_000_000))),
    refusal: bytes,
  },
  'empty-samples': {
    request: () => written(oneSeries(repeated([0x12, 0], 2_000_000))),
    refusal: bytes,
  },
  'sample-days': {
    request: () => {
      const samples = times(100_000, (day) => ({ timeMs: day * 86_400_000, value: 1 }));
      return written(writeRequest([{ labels: { __name__: 'days' }, samples }]));
    },
    refusal: values,
  },
};

const aligned = () => gauges('aligned', { count: 20, points: 3_600, apart: 0 });
const aggregate = (operations: () => string, refusal: RegExp): OversizedMeasures => ({
  before: aligned,
  request: () => aggregatesOf('aligned', operations()),
  refusal,
});

const aggregates: Readonly<Record<string, OversizedMeasures>> = {
  aggregates: {
    before: () => gauges('apart', { count: 300, points: 250, apart: 250 }),
    request: () => aggregatesOf('apart', '(aggregate sum (metric m* mean))'),
    refusal: bytes,
  },
  'rolling-window': aggregate(() => '(rolling median 1800 (metric m* mean))', values),
  'many-operations': aggregate(
    () => wrapped(8, '(metric m* mean)', (inner) => `(+ ${inner} ${inner})`),
    bytes,
  ),
  'many-references': aggregate(
    () => `(metric ${times(400, (at) => `(m${'*'.repeat(at % 100)}[!x${at}]* mean)`).join(' ')})`,
    values,
  ),
  'long-timespan': {
    before: aligned,
    request: () =>
      aggregatesOf('aligned', `(resample mean ${'1'.repeat(60_000)}! (metric m0 mean))`),
    refusal: /'resample' operation invalid/,
  },
  'long-filter': {
    request: () => {
      const list = { in: { user_id: times(500, () => 1) } };
      return jsonPostRequest('/v1/search/resource/generic', { or: times(100, () => list) });
    },
    refusal: /more than 10000 values/,
  },
  'many-metric-ids': {
    request: () =>
      jsonPostRequest(
        '/v1/batch/metrics/measures',
        Object.fromEntries(times(40_000, (at) => [at, []])),
      ),
    refusal: /Unknown metrics/,
  },
};

export const oversizedMeasures = { ...promql, ...writes, ...aggregates };
