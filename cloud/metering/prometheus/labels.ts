/** The series, label names, label values and metadata endpoints. */
import { invalid } from '../failures.ts';
import { sizeOf } from '../promql/label-sets.ts';
import { parseQuery } from '../promql/parse.ts';
import { keyOf, type Labels, labelOf, nameLabel } from '../promql/series.ts';
import { costs } from '../work/costs.ts';
import type { LabelledMetric } from './find.ts';
import { limited, type QueryContext, timeMs } from './parameters.ts';

const readsAtOnce = 8;

export async function seriesList(context: QueryContext): Promise<readonly Labels[]> {
  return limited(context, [...(await matchingKeys(context, (labels) => [keyOf(labels)])).values()]);
}

export async function labelNames(context: QueryContext): Promise<readonly string[]> {
  return limited(context, [...(await matchingKeys(context, Object.keys)).keys()].sort());
}

export async function labelValues(context: QueryContext): Promise<readonly string[]> {
  const values = await matchingKeys(context, (labels) =>
    [labelOf(labels, context.label)].filter((one) => one !== ''),
  );
  return limited(context, [...values.keys()].sort());
}

/** Ceilometer's units by metric name. One entry per name satisfies any `limit_per_metric`. */
export async function metadata(context: QueryContext): Promise<unknown> {
  const { finder, query } = context;
  const metricName = query.get('metric');
  const matchers = metricName ? [{ name: nameLabel, op: '=', value: metricName } as const] : [];
  const entries = new Map(
    (await finder.metrics(matchers)).map(({ labels, metric }) => [
      labelOf(labels, nameLabel),
      [{ type: 'unknown', help: metric.name, unit: metric.unit ?? '' }],
    ]),
  );
  // Here a negative limit means no limit.
  const isLimited = !/^-\d+$/.test(query.get('limit') ?? '');
  return Object.fromEntries(isLimited ? limited(context, [...entries]) : entries);
}

/** Keys of the `match[]` series with a sample in the range. Skips series that add no key. */
async function matchingKeys(
  context: QueryContext,
  keysOf: (labels: Labels) => readonly string[],
): Promise<ReadonlyMap<string, Labels>> {
  const { finder, query, budget } = context;
  const range = {
    fromUs: timeMs(query, 'start', Number.NEGATIVE_INFINITY) * 1_000,
    toUs: timeMs(query, 'end', Number.POSITIVE_INFINITY) * 1_000 + 1,
  };
  const keys = new Map<string, Labels>();
  const add = ({ labels }: LabelledMetric) => {
    for (const key of keysOf(labels)) keys.set(key, labels);
  };
  const metrics = await matching(context);
  for (const { labels } of metrics) {
    const { count, characters } = sizeOf(labels);
    budget.charge(count * costs.label + characters / 8, 2 * characters);
  }
  if (!query.get('start') && !query.get('end')) {
    metrics.forEach(add);
    return keys;
  }
  const groups = [...Map.groupBy(metrics, ({ metric }) => metric.series_group)];
  for (let at = 0; at < groups.length; at += readsAtOnce) {
    const present = await Promise.all(
      groups.slice(at, at + readsAtOnce).map(async ([group, all]) => {
        const unseen = all.filter(({ labels }) => keysOf(labels).some((key) => !keys.has(key)));
        if (unseen.length === 0) return [];
        const series = new Set(unseen.map(({ metric }) => metric.series));
        const within = await finder.reader.seriesWithin(group, range, series);
        return unseen.filter(({ metric }) => within.has(metric.series));
      }),
    );
    present.flat().forEach(add);
  }
  return keys;
}

async function matching({
  finder,
  query,
  budget,
}: QueryContext): Promise<readonly LabelledMetric[]> {
  const selectors = query.getAll('match[]').map((text) => {
    const node = parseQuery(text, budget);
    if (node.kind !== 'selector' || node.offsetMs !== 0 || node.atMs !== undefined)
      throw invalid(`invalid parameter "match[]": ${text.slice(0, 100)}`);
    return node.matchers;
  });
  const metrics = new Map<string, LabelledMetric>();
  for (const matchers of selectors.length === 0 ? [[]] : selectors)
    for (const one of await finder.metrics(matchers)) metrics.set(one.metric.id, one);
  return [...metrics.values()];
}
