/** What Grafana and other clients ask of a Prometheus server, and a page that one can scrape. */
import type { ApiReply, Route } from '#cloud/api';
import { isFailure } from '#common';
import { creatorOf, type MeteringCaller, parameter, type Request, route } from '../caller.ts';
import type { MeteringCore } from '../core.ts';
import { invalid } from '../failures.ts';
import { numberText } from '../promql/aggregate.ts';
import {
  type EvaluateOptions,
  evaluate,
  type Steps,
  stepsOf,
  stretchesOf,
} from '../promql/evaluate.ts';
import { Pace } from '../promql/pace.ts';
import { durationMs, parseQuery } from '../promql/parse.ts';
import { keyOf, type Labels, nameLabel, type Sample, type Series } from '../promql/series.ts';
import { finder } from './find.ts';
import { labelNames, labelValues, metadata, seriesList } from './labels.ts';
import { type Given, givenIn, limited, spanMs, timeMs } from './parameters.ts';

/** The longest pause between two looks of the cloud at something, twice. */
const lookbackMs = 600_000;
const workMax = 10_000_000;
const formBytesMax = 65_536;
const root = '/prometheus/api/v1';

/** Whoever may read the measures of his project. */
const reading = {
  policy: 'get measures',
  target: (request: Request) => ({
    resource: { project_id: creatorOf(request).projectId || null },
  }),
};

export function prometheusRoutes(core: MeteringCore): Route<MeteringCaller>[] {
  const asked = (end: string, answer: (given: Given) => Promise<unknown>) =>
    (['GET', 'POST'] as const).map((method) =>
      route({
        ...{ method, path: `${root}/${end}`, ...reading },
        ...(method === 'POST'
          ? { body: 'stream', bodyBytesMax: formBytesMax, isQuestion: true }
          : {}),
        handle: (request) => told(core, request, answer),
      }),
    );
  return [
    ...asked('query', instant),
    ...asked('query_range', range),
    ...asked('series', seriesList),
    ...asked('labels', labelNames),
    route({
      ...{ method: 'GET', path: `${root}/label/:name/values`, ...reading },
      handle: (request) =>
        told(core, request, (given) => labelValues(given, parameter(request, 'name'))),
    }),
    route({
      ...{ method: 'GET', path: `${root}/metadata`, ...reading },
      handle: (request) => told(core, request, metadata),
    }),
    route({
      ...{ method: 'GET', path: `${root}/status/buildinfo`, ...reading },
      // Clients go by the version whose API this is.
      handle: (request) =>
        told(core, request, async () => ({ version: '3.0.0', revision: 'pileus', branch: '' })),
    }),
    route({
      ...{ method: 'GET', path: '/prometheus/metrics', ...reading },
      handle: async (request) => page(await scraped(core, request)),
    }),
  ];
}

/** In Prometheus' own form, refusals too: clients show them beside the query. */
async function told(
  core: MeteringCore,
  request: Request,
  answer: (given: Given) => Promise<unknown>,
): Promise<ApiReply> {
  try {
    const given = await givenIn(core, request);
    const data = await answer(given);
    const { warnings } = given;
    const head = { status: 'success', ...(warnings.length === 0 ? {} : { warnings }) };
    if (!(data instanceof Matrix)) return { body: { ...head, data } };
    return { headers: { 'Content-Type': 'application/json' }, stream: () => data.text(head) };
  } catch (error) {
    if (!isFailure(error)) throw error;
    const isLate = error.code === 'query-timeout';
    if (!isLate && error.kind !== 'invalid') throw error;
    const body = {
      status: 'error',
      errorType: isLate ? 'timeout' : 'bad_data',
      error: error.message,
    };
    return { status: isLate ? 503 : 400, body };
  }
}

const nowMs = (core: MeteringCore) => core.nowUs() / 1_000;

function optionsOf({ core, request, query }: Given, steps: Steps): EvaluateOptions {
  const untilMs = core.clock.monotonicMs() + (spanMs(query, 'timeout') ?? Number.POSITIVE_INFINITY);
  return {
    ...{ ...steps, workMax, find: finder(core, request) },
    lookbackMs: spanMs(query, 'lookback_delta') ?? lookbackMs,
    pace: new Pace(
      () => request.hasLeft(),
      () => core.clock.monotonicMs() > untilMs,
    ),
  };
}

async function instant(given: Given): Promise<unknown> {
  const atMs = timeMs(given.query, 'time', nowMs(given.core));
  const options = optionsOf(given, { startMs: atMs, endMs: atMs, stepMs: 0 });
  const node = parseQuery(given.query.get('query') ?? '');
  if (node.kind === 'window' || node.kind === 'subquery')
    return new Matrix(limited(given, await stretchesOf(node, options)));
  const [value = []] = await evaluate(node, options);
  if (typeof value === 'number') return { resultType: 'scalar', result: point(atMs, value) };
  if (typeof value === 'string') return { resultType: 'string', result: [atMs / 1_000, value] };
  const result = limited(given, value).map((one) => ({
    metric: one.labels,
    value: point(atMs, one.value),
  }));
  return { resultType: 'vector', result };
}

const point = (atMs: number, value: number) => [atMs / 1_000, numberText(value)];

/** May be large: it is written series by series. */
class Matrix {
  private readonly series: readonly Series[];

  constructor(series: readonly Series[]) {
    this.series = series;
  }

  async *text(head: object): AsyncGenerator<Uint8Array> {
    yield Buffer.from(
      `${JSON.stringify(head).slice(0, -1)},"data":{"resultType":"matrix","result":[`,
    );
    for (const [at, one] of this.series.entries())
      yield Buffer.from(`${at === 0 ? '' : ','}${JSON.stringify(matrixRow(one))}`);
    yield Buffer.from(']}}');
  }
}

const matrixRow = ({ labels, times, values }: Series) => ({
  metric: labels,
  values: times.map((time, at) => point(time, values[at] ?? Number.NaN)),
});

async function range(given: Given): Promise<unknown> {
  const { query } = given;
  const [startMs, endMs] = [timeMs(query, 'start'), timeMs(query, 'end')];
  const stepMs = durationMs(query.get('step') ?? '') ?? 0;
  if (stepMs <= 0)
    throw invalid(
      'zero or negative query resolution step widths are not accepted. Try a positive integer',
    );
  if (endMs < startMs) throw invalid('end timestamp must not be before start time');
  const steps = { startMs, endMs, stepMs };
  const options = optionsOf(given, steps);
  const results = await evaluate(parseQuery(query.get('query') ?? ''), options);
  const rows = new Map<string, { labels: Labels; times: number[]; values: number[] }>();
  for (const [at, atMs] of stepsOf(steps).entries()) {
    const result = results[at];
    const samples: readonly Sample[] =
      typeof result === 'number' ? [{ labels: {}, value: result }] : textless(result);
    for (const { labels, value } of samples) {
      const key = keyOf(labels);
      const row = rows.get(key) ?? { labels, times: [], values: [] };
      rows.set(key, row);
      row.times.push(atMs);
      row.values.push(value);
    }
    if (options.pace.isDue(samples.length)) await options.pace.rest();
  }
  return new Matrix(limited(given, [...rows.values()]));
}

function textless(result: string | readonly Sample[] | undefined): readonly Sample[] {
  if (typeof result !== 'string') return result ?? [];
  throw invalid(
    'invalid expression type "string" for range query, must be Scalar or instant Vector',
  );
}

/** The newest value of what the caller may see; what was written here by whoever scrapes would go round for ever. */
async function scraped(core: MeteringCore, request: Request): Promise<string> {
  const toMs = nowMs(core);
  const all = await finder(core, request, { written: false })([], {
    fromMs: toMs - lookbackMs,
    toMs,
  });
  const lines = all.map(({ labels, times, values }) => {
    const { [nameLabel]: name = '', ...rest } = labels;
    const shown = Object.entries(rest).map(([label, value]) => `${label}=${quoted(value)}`);
    return `${name}{${shown.join(',')}} ${numberText(values.at(-1) ?? Number.NaN)} ${Math.floor(times.at(-1) ?? 0)}\n`;
  });
  return lines.sort().join('');
}

const quoted = (text: string) =>
  `"${text.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n')}"`;

function page(text: string): ApiReply {
  const bytes = Buffer.from(text);
  return {
    headers: {
      'Content-Type': 'text/plain; version=0.0.4; charset=utf-8',
      'Content-Length': String(bytes.length),
    },
    stream: async function* () {
      yield bytes;
    },
  };
}
