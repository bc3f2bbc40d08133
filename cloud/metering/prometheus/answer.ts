/** The task that serves a Prometheus API request, from its parameters to its JSON response. */
import type { Budget, TaskContext } from '#common';
import { invalid } from '../failures.ts';
import { numberText } from '../promql/aggregate.ts';
import {
  type EvaluateOptions,
  evaluateInstant,
  evaluateRange,
  evaluateRangeVector,
  type Steps,
} from '../promql/evaluate.ts';
import { sizeOf } from '../promql/label-sets.ts';
import { durationMs, parseQuery } from '../promql/parse.ts';
import type { Labels, Series } from '../promql/series.ts';
import { costs } from '../work/costs.ts';
import { type MetricSource, type Scope, SeriesFinder } from './find.ts';
import { labelNames, labelValues, metadata, seriesList } from './labels.ts';
import { limited, lookbackMs, type QueryContext, spanMs, timeMs } from './parameters.ts';

export interface PrometheusRequest {
  readonly kind: keyof typeof answers;
  readonly parameters: [name: string, value: string][];
  readonly label: string;
  readonly nowMs: number;
  readonly scope: Scope;
}

export async function servePrometheusRequest(
  question: PrometheusRequest,
  context: TaskContext<MetricSource>,
): Promise<Uint8Array> {
  const { kind, parameters, scope, ...rest } = question;
  const input: QueryContext = {
    ...rest,
    budget: context.budget,
    finder: new SeriesFinder(scope, context),
    query: new URLSearchParams(parameters),
    warnings: [],
  };
  const data = await answers[kind](input);
  const warnings =
    input.warnings.length === 0 ? '' : `"warnings":${JSON.stringify(input.warnings)},`;
  return Buffer.from(`{"status":"success",${warnings}"data":${data}}`);
}

const answers = {
  query: instant,
  query_range: range,
  series: async (context: QueryContext) =>
    `[${(await seriesList(context)).map((labels) => labelsText(labels, context.budget)).join()}]`,
  labels: async (context: QueryContext) => JSON.stringify(await labelNames(context)),
  values: async (context: QueryContext) => JSON.stringify(await labelValues(context)),
  metadata: async (context: QueryContext) => JSON.stringify(await metadata(context)),
};

const optionsOf = ({ query, finder, budget }: QueryContext, steps: Steps): EvaluateOptions => ({
  ...steps,
  budget,
  find: finder.series,
  lookbackMs: spanMs(query, 'lookback_delta') ?? lookbackMs,
});

async function instant(context: QueryContext): Promise<string> {
  const { query, budget } = context;
  const atMs = timeMs(query, 'time', context.nowMs);
  const options = optionsOf(context, { startMs: atMs, endMs: atMs, stepMs: 0 });
  const node = parseQuery(query.get('query') ?? '', budget);
  if (node.kind === 'window' || node.kind === 'subquery')
    return matrix(limited(context, await evaluateRangeVector(node, options)), budget);
  const value = await evaluateInstant(node, options);
  if (typeof value === 'number') return resultText('scalar', pointText(atMs, value));
  if (typeof value === 'string') return resultText('string', JSON.stringify([atMs / 1_000, value]));
  const rows = limited(context, value).map(
    (one) => `{"metric":${labelsText(one.labels, budget)},"value":${pointText(atMs, one.value)}}`,
  );
  return resultText('vector', `[${rows.join()}]`);
}

async function range(context: QueryContext): Promise<string> {
  const { query, budget } = context;
  const [startMs, endMs] = [timeMs(query, 'start'), timeMs(query, 'end')];
  const stepMs = durationMs(query.get('step') ?? '') ?? 0;
  if (stepMs <= 0)
    throw invalid(
      'zero or negative query resolution step widths are not accepted. Try a positive integer',
    );
  if (endMs < startMs) throw invalid('end timestamp must not be before start time');
  const options = optionsOf(context, { startMs, endMs, stepMs });
  const node = parseQuery(query.get('query') ?? '', budget);
  return matrix(limited(context, await evaluateRange(node, options)), budget);
}

/** The memory for a point's text, which is held as a string and as bytes. */
const pointBytes = 64;

function matrix(all: readonly Series[], budget: Budget): string {
  for (const { times } of all)
    budget.charge(times.length * costs.promPoint, times.length * pointBytes);
  const rows = all.map(({ labels, times, values }) => {
    const points = times.map((atMs, at) => pointText(atMs, values[at] ?? Number.NaN));
    return `{"metric":${labelsText(labels, budget)},"values":[${points.join()}]}`;
  });
  return resultText('matrix', `[${rows.join()}]`);
}

const resultText = (type: string, result: string) => `{"resultType":"${type}","result":${result}}`;

const pointText = (atMs: number, value: number) =>
  `[${Number.isFinite(atMs) ? atMs / 1_000 : null},"${numberText(value)}"]`;

function labelsText(labels: Labels, budget: Budget): string {
  const { count, characters } = sizeOf(labels);
  budget.charge((count + 1) * costs.label + characters / 8, 4 * characters);
  const text = JSON.stringify(labels);
  // Escapes can make it six times as long.
  budget.charge(0, 4 * (text.length - characters));
  return text;
}
