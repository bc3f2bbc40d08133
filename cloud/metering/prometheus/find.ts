/** Finds metrics as Prometheus series: names without dots, and resource attributes as labels. */
import type { Budget, TaskContext } from '#common';
import { inChunks, keysAtOnce } from '../chunks.ts';
import { invalid } from '../failures.ts';
import type { SelectSeries } from '../promql/evaluate.ts';
import { sizeOf } from '../promql/label-sets.ts';
import { compileMatchers } from '../promql/matchers.ts';
import { type Labels, nameLabel, type Series } from '../promql/series.ts';
import type { Matcher } from '../promql/tree.ts';
import { cachedParts } from '../store/cached-parts.ts';
import { MeasureReader, type PartSource } from '../store/measure-reader.ts';
import type { MetricRow, ResourceRow } from '../tables.ts';
import { costs } from '../work/costs.ts';
import { labelledType, ownedBy, parseLabels } from './labelled.ts';

type Metric = Pick<MetricRow, 'id' | 'name' | 'unit' | 'resource_id' | 'series_group' | 'series'>;
type Resource = Pick<
  ResourceRow,
  'id' | 'type' | 'project_id' | 'creator_project_id' | 'original_id' | 'attributes'
>;

interface MetricFilter {
  /** Excludes metrics that cannot have this `project_id` label. */
  readonly projectId: string | undefined;
  readonly limit: number;
}

export interface MetricSource extends PartSource {
  metricNames(filter: MetricFilter): Promise<readonly string[]>;
  metrics(filter: MetricFilter, names: readonly string[] | undefined): Promise<readonly Metric[]>;
  resources(ids: readonly string[]): Promise<readonly Resource[]>;
}

export interface Scope {
  readonly projectId: string;
  readonly seriesMax: number;
}

export interface LabelledMetric {
  readonly labels: Labels;
  readonly metric: Metric;
}

interface Common {
  readonly labels: Labels;
  /** For remote write resources, whose metric names are not translated. */
  readonly isWritten: boolean;
  readonly count: number;
}

const readsAtOnce = 8;
/** A selector may examine this many times as many metrics as it may return. */
const candidatesFactor = 10;
const nameCost = 30;
const pointBytes = 16;
const msUs = 1_000;

export const promName = (name: string): string =>
  name.replace(/[^a-zA-Z0-9_:]/g, '_').replace(/^(?=\d)/, '_');

const plainName = (name: string): string => promName(name).replaceAll(':', '_');

/** Serves one request, whose selectors share cached names, metrics, resources and parts. */
export class SeriesFinder {
  readonly reader: MeasureReader;
  private readonly scope: Scope;
  private readonly source: MetricSource;
  private readonly budget: Budget;
  private readonly names = new Map<string | undefined, readonly string[]>();
  private readonly rows = new Map<string, readonly Metric[]>();
  private readonly resources = new Map<string, Common>();

  constructor(scope: Scope, { budget, host }: TaskContext<MetricSource>) {
    this.scope = scope;
    this.source = host;
    this.budget = budget;
    this.reader = new MeasureReader(cachedParts(host), budget);
  }

  async metrics(matchers: readonly Matcher[]): Promise<readonly LabelledMetric[]> {
    const isFit = compileMatchers(matchers, this.budget);
    const candidates = await this.candidates(matchers);
    await this.readResources(candidates);
    const matches: LabelledMetric[] = [];
    for (const metric of candidates) {
      const common = this.resources.get(metric.resource_id ?? '');
      if (common === undefined) continue;
      this.budget.charge(common.count * 2);
      const name = metric.name ?? '';
      const labels = { ...common.labels, [nameLabel]: common.isWritten ? name : promName(name) };
      if (!isFit(labels)) continue;
      this.budget.charge(0, 400 + common.count * 32);
      if (matches.push({ labels, metric }) > this.scope.seriesMax) throw this.tooMany();
    }
    return matches.sort((a, b) => (a.metric.id < b.metric.id ? -1 : 1));
  }

  readonly series: SelectSeries = async (matchers, span) => {
    const metrics = await this.metrics(matchers);
    const groups = [...Map.groupBy(metrics, ({ metric }) => metric.series_group).values()];
    const all: (readonly Series[])[] = [];
    for (const some of inChunks(groups, readsAtOnce)) {
      all.push(...(await Promise.all(some.map((group) => this.seriesOf(group, span)))));
    }
    return all.flat();
  };

  /** Filters by name first, since there are far fewer names than metrics. */
  private async candidates(matchers: readonly Matcher[]): Promise<readonly Metric[]> {
    const projectId = matchers.find(
      ({ name, op, value }) => name === 'project_id' && op === '=' && value !== '',
    )?.value;
    const ofName = matchers.filter(({ name }) => name === nameLabel);
    const lists =
      ofName.length === 0
        ? [undefined]
        : inChunks(await this.namesThatFit(ofName, projectId), keysAtOnce);
    const rowsMax = this.scope.seriesMax * candidatesFactor;
    const rows: Metric[] = [];
    for (const names of lists) {
      const limit = Math.min(rowsMax - rows.length + 1, this.affordable(costs.row));
      // A list that `limit` truncated fails the request below, so it is never reused.
      const key = JSON.stringify([projectId, names]);
      const some = this.rows.get(key) ?? (await this.source.metrics({ projectId, limit }, names));
      this.rows.set(key, some);
      this.budget.charge(some.length * costs.row);
      for (const row of some) if (rows.push(row) > rowsMax) throw this.tooMany();
    }
    return rows;
  }

  private async namesThatFit(matchers: readonly Matcher[], projectId: string | undefined) {
    let known = this.names.get(projectId);
    if (known === undefined) {
      known = await this.source.metricNames({ projectId, limit: this.affordable(nameCost) });
      this.budget.charge(known.length * nameCost, known.length * 100);
      this.names.set(projectId, known);
    }
    const isFit = compileMatchers(matchers, this.budget);
    return known.filter((name) => {
      this.budget.charge(5 + name.length / 4);
      return isFit({ [nameLabel]: promName(name) });
    });
  }

  /** Charges for a statement, and returns one more row than the remaining budget allows. */
  private affordable(rowCost: number): number {
    this.budget.charge(costs.statement);
    return Math.floor(this.budget.valuesLeft / rowCost) + 1;
  }

  private async readResources(metrics: readonly Metric[]): Promise<void> {
    const ids = new Set(metrics.map(({ resource_id }) => resource_id ?? ''));
    for (const some of inChunks(
      [...ids].filter((id) => !this.resources.has(id)),
      keysAtOnce,
    )) {
      this.budget.charge(costs.statement + some.length * costs.row);
      for (const row of await this.source.resources(some)) {
        this.budget.charge(row.attributes.length / 2, 400 + row.attributes.length * 4);
        const common = commonLabels(row, this.scope.projectId);
        this.resources.set(row.id, { ...common, count: sizeOf(common.labels).count });
      }
    }
  }

  /** Series that are stored together are read together. */
  private async seriesOf(
    group: readonly LabelledMetric[],
    { fromMs, toMs }: Parameters<SelectSeries>[1],
  ): Promise<readonly Series[]> {
    const indexes = new Set(group.map(({ metric }) => metric.series));
    const bySeries = new Map(
      [...indexes].map((id) => [
        id,
        { times: [] as number[], values: [] as number[], staleTimes: [] as number[] },
      ]),
    );
    const span = { fromUs: Math.max(0, fromMs * msUs), toUs: toMs * msUs + 1 };
    for await (const day of this.reader.days(group[0]?.metric.series_group ?? '', span, indexes))
      for (const [id, { times, values }] of day) {
        const series = bySeries.get(id);
        if (series === undefined) continue;
        const from = times.findIndex((timeUs) => timeUs / msUs > fromMs);
        const to = from < 0 ? from : times.findLastIndex((timeUs) => timeUs / msUs <= toMs) + 1;
        this.budget.charge(to - from, (to - from) * pointBytes);
        for (let at = from; at < to; at++) {
          const value = values[at] ?? null;
          (value === null ? series.staleTimes : series.times).push((times[at] ?? 0) / msUs);
          if (value !== null) series.values.push(value);
        }
      }
    return group.flatMap(({ labels, metric }) => {
      const series = bySeries.get(metric.series);
      return series === undefined || series.times.length === 0 ? [] : [{ labels, ...series }];
    });
  }

  private tooMany() {
    return invalid(
      `The query selects more than ${this.scope.seriesMax} series. Add label matchers`,
    );
  }
}

function commonLabels(row: Resource, readerProjectId: string): Omit<Common, 'count'> {
  const attributes = JSON.parse(row.attributes) as Readonly<Record<string, unknown>>;
  const text = row.type === labelledType ? attributes.labels : undefined;
  // Earlier versions stored any text.
  const written = typeof text === 'string' ? parseLabels(text) : undefined;
  if (written === undefined)
    return {
      labels: resourceLabels({ ...row, resource_id: row.id }, attributes),
      isWritten: false,
    };
  const owner = row.project_id ?? row.creator_project_id;
  return { labels: owner === readerProjectId ? written : ownedBy(written, owner), isWritten: true };
}

export function resourceLabels(
  row: Pick<Metric, 'resource_id'> & Pick<Resource, 'type' | 'original_id' | 'project_id'>,
  attributes: Readonly<Record<string, unknown>>,
): Labels {
  const labels: Record<string, string> = {
    resource_id: row.resource_id ?? '',
    resource_type: row.type,
  };
  if (row.original_id !== row.resource_id) labels.original_resource_id = row.original_id;
  if (row.project_id !== null) labels.project_id = row.project_id;
  // Timestamps change with each revision, so they are unsuitable as labels.
  for (const [name, value] of Object.entries(attributes))
    if (typeof value === 'string' && value !== '') labels[plainName(name)] ??= value;
  return labels;
}
