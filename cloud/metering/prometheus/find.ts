/** Metrics as Prometheus sees them: a name without dots, and what is known of the resource as labels. */
import { type Asking, creatorOf } from '../caller.ts';
import type { MeteringCore } from '../core.ts';
import { invalid } from '../failures.ts';
import type { Find } from '../promql/evaluate.ts';
import { merged } from '../promql/merge.ts';
import { fitter } from '../promql/patterns.ts';
import { keyOf, type Labels, labelOf, nameLabel, type Series } from '../promql/series.ts';
import type { Matcher } from '../promql/tree.ts';
import { searched } from '../resources/list-resources.ts';
import { attributesOf } from '../resources/resource-rows.ts';
import { resourceTypeOf } from '../search/resource-types.ts';
import type { MetricRow, ResourceRow } from '../tables.ts';
import { labelledType, ownedBy, parseLabels } from './labelled.ts';

export interface LabelledMetric {
  readonly labels: Labels;
  readonly metric: MetricRow;
}

const readsAtOnce = 8;
/** As many as one query may hold in memory, over all its selectors. */
const pointsMax = 5_000_000;
const msUs = 1_000;

export const promName = (name: string): string =>
  name.replace(/[^a-zA-Z0-9_:]/g, '_').replace(/^(?=\d)/, '_');

const plainName = (name: string): string => promName(name).replaceAll(':', '_');

/** Whether labels fit; a label that is not there is an empty one. */
export function fits(matchers: readonly Matcher[]): (labels: Labels) => boolean {
  const checks = matchers.map(({ name, op, value }) => {
    const isSame = op === '=' || op === '!=' ? (text: string) => text === value : fitter(value);
    const wanted = op === '=' || op === '=~';
    return (labels: Labels) => isSame(labelOf(labels, name)) === wanted;
  });
  return (labels) => checks.every((check) => check(labels));
}

export async function metricsThatFit(
  core: MeteringCore,
  asking: Asking,
  matchers: readonly Matcher[],
  written = true,
): Promise<readonly LabelledMetric[]> {
  const { metricsPerAnswerMax } = core.settings;
  const type = await resourceTypeOf(core.db, 'generic');
  const visible = searched(core, asking, { type, rule: 'search resource', history: true });
  const all = core.db
    .selectFrom('metering_resource as resource')
    .innerJoin('metering_metric as metric', 'metric.resource_id', 'resource.id')
    .where('resource.revision', '=', 0)
    .where(visible)
    .$if(!written, (some) => some.where('resource.type', '<>', labelledType));
  // Few names stand for many metrics: they are looked at first.
  const ofName = fits(matchers.filter(({ name }) => name === nameLabel));
  const known = await all.select('metric.name').distinct().execute();
  const names = known.flatMap(({ name }) =>
    name !== null && ofName({ [nameLabel]: promName(name) }) ? [name] : [],
  );
  if (names.length === 0) return [];
  const rows = await all
    .selectAll('metric')
    .select(['resource.type', 'resource.project_id', 'resource.original_id', 'resource.attributes'])
    .select('resource.creator_project_id as resource_creator')
    .where('metric.name', 'in', names)
    .orderBy('metric.id')
    .limit(metricsPerAnswerMax * 10 + 1)
    .execute();
  const isFit = fits(matchers);
  const found = rows
    .map((row) => ({ metric: row, labels: labelsOf(row, creatorOf(asking).projectId) }))
    .filter(({ labels }) => isFit(labels));
  if (found.length > metricsPerAnswerMax || rows.length > metricsPerAnswerMax * 10)
    throw invalid(`More than ${metricsPerAnswerMax} series: ask for fewer`);
  return found;
}

type Row = MetricRow &
  Pick<ResourceRow, 'type' | 'project_id' | 'original_id' | 'attributes'> & {
    readonly resource_creator: string;
  };

function labelsOf(row: Row, readerProjectId: string): Labels {
  const { labels: text } = row.type === labelledType ? attributesOf(row) : {};
  // Earlier versions stored any text.
  const written = typeof text === 'string' ? parseLabels(text) : undefined;
  const owner = row.project_id ?? row.resource_creator;
  if (written !== undefined)
    return {
      ...(owner === readerProjectId ? written : ownedBy(written, owner)),
      [nameLabel]: row.name ?? '',
    };
  return { ...resourceLabels(row, attributesOf(row)), [nameLabel]: promName(row.name ?? '') };
}

/** What all metrics of a resource have in common. */
export function resourceLabels(
  row: Pick<Row, 'resource_id' | 'type' | 'original_id' | 'project_id'>,
  attributes: Readonly<Record<string, unknown>>,
): Labels {
  const labels: Record<string, string> = {
    resource_id: row.resource_id ?? '',
    resource_type: row.type,
  };
  if (row.original_id !== row.resource_id) labels.original_resource_id = row.original_id;
  if (row.project_id !== null) labels.project_id = row.project_id;
  // Times change with each revision, and are no names of anything.
  for (const [name, value] of Object.entries(attributes))
    if (typeof value === 'string' && value !== '') labels[plainName(name)] ??= value;
  return labels;
}

/** With or without what Prometheus servers have written. */
export function finder(
  core: MeteringCore,
  asking: Asking,
  { written = true, most = pointsMax }: { written?: boolean; most?: number } = {},
): Find {
  let loaded = 0;
  const count = (points: number) => {
    loaded += points;
    if (loaded > most)
      throw invalid('query processing would load too many samples into memory in query execution');
  };
  return async (matchers, span) => {
    const metrics = await metricsThatFit(core, asking, matchers, written);
    const groups = [...Map.groupBy(metrics, ({ metric }) => metric.series_group)];
    const all: Series[] = [];
    for (let at = 0; at < groups.length; at += readsAtOnce) {
      const some = groups.slice(at, at + readsAtOnce);
      const read = await Promise.all(some.map(([, group]) => seriesOf(core, group, span, count)));
      all.push(...read.flat());
    }
    return [...Map.groupBy(all, ({ labels }) => keyOf(labels)).values()].map(merged);
  };
}

/** Series that lie together are read together. */
async function seriesOf(
  core: MeteringCore,
  group: readonly LabelledMetric[],
  { fromMs, toMs }: Parameters<Find>[1],
  count: (points: number) => void,
): Promise<readonly Series[]> {
  const wanted = new Set(group.map(({ metric }) => metric.series));
  const found = new Map(
    [...wanted].map((id) => [
      id,
      { times: [] as number[], values: [] as number[], staleTimes: [] as number[] },
    ]),
  );
  const span = { fromUs: Math.max(0, fromMs * msUs), toUs: toMs * msUs + 1 };
  const place = group[0]?.metric.series_group ?? '';
  for await (const day of core.measures.days(place, span, wanted))
    for (const [id, points] of day) {
      count(points.times.length);
      const series = found.get(id);
      for (const [at, timeUs] of points.times.entries()) {
        const timeMs = timeUs / msUs;
        if (timeMs <= fromMs || timeMs > toMs) continue;
        const value = points.values[at] ?? null;
        (value === null ? series?.staleTimes : series?.times)?.push(timeMs);
        if (value !== null) series?.values.push(value);
      }
    }
  return group.flatMap(({ labels, metric }) => {
    const series = found.get(metric.series);
    return series === undefined || series.times.length === 0 ? [] : [{ labels, ...series }];
  });
}
