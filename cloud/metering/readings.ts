/** In-process reads of measures for the alarm service, with a project's permissions. */
import { LRUCache } from 'lru-cache';
import { isFailure } from '#common';
import type { Policy } from '#core/api';
import type { ReadRequest } from './caller.ts';
import type { MeteringCore } from './core.ts';
import { aggregates } from './resources/aggregates.ts';
import { searchCondition } from './resources/list-resources.ts';
import { requestedSeries } from './resources/measures.ts';
import { metricOf } from './resources/metric-rows.ts';
import { resourceTypeOf } from './search/resource-types.ts';
import { methods } from './series/aggregate.ts';
import { reaggregationMethods } from './series/operations.ts';
import type { ReadOptions } from './series/read.ts';
import { RequestWork } from './work/request-work.ts';
import { tasks } from './work/tasks.ts';

export interface Reading {
  /** The start of its period, in µs since 1970. */
  readonly atUs: number;
  readonly value: number;
}

export interface ReadingRange {
  readonly method: string;
  readonly granularitySeconds: number;
  readonly fromUs: number;
  readonly toUs: number;
  /** The reaggregation across metrics, if it differs from their own method. */
  readonly together?: 'sum' | 'count';
}

export interface Search {
  readonly resourceType: string;
  readonly query: unknown;
}

const secondUs = 1_000_000;

export interface MetricOfResource {
  readonly metric: string;
  readonly type: string;
  readonly id: string;
}

type ResolvedMetric = Pick<ReadOptions, 'place' | 'wanted'>;

/** How long a metric's location and the project's access to it are cached. */
const knownMs = 300_000;
const knownMax = 100_000;

export class Readings {
  readonly methods: ReadonlySet<string> = methods;
  private readonly core: MeteringCore;
  private readonly policy: Policy;
  private readonly resolved = new LRUCache<string, ResolvedMetric>({ max: knownMax, ttl: knownMs });

  constructor(core: MeteringCore, policy: Policy) {
    this.core = core;
    this.policy = policy;
  }

  /** Fails `invalid` for a bad query. An unknown resource type passes, as it may come later. */
  async checkSearch({ resourceType, query }: Search): Promise<void> {
    const type = await resourceTypeOf(this.core.db, resourceType).catch((error: unknown) => {
      if (!isFailure(error, 'missing')) throw error;
    });
    if (type === undefined) return;
    const request = this.requestFor(
      '',
      { method: '', granularitySeconds: 0, fromUs: 0, toUs: 0 },
      {},
    );
    searchCondition(this.core, request, {
      type,
      rule: 'search resource',
      history: false,
      filter: query,
    });
  }

  async ofResource(
    projectId: string,
    resource: MetricOfResource,
    span: ReadingRange,
  ): Promise<readonly Reading[]> {
    const { fromUs, toUs } = span;
    const question = {
      ...(await this.resolve(projectId, resource, span)),
      range: { fromUs, toUs },
      pointsMax: this.core.settings.pointsMax,
      nowUs: this.core.nowUs(),
    };
    const work = new RequestWork(this.core, this.requestFor(projectId, span, {}));
    const [series] = await work.run(tasks.readMetric, question, this.core.measures.source);
    return (series?.times ?? []).map((atUs, at) => ({
      atUs,
      value: series?.values[at] ?? Number.NaN,
    }));
  }

  private async resolve(
    projectId: string,
    { type, id, metric }: MetricOfResource,
    span: ReadingRange,
  ): Promise<ResolvedMetric> {
    const { method, granularitySeconds } = span;
    const key = JSON.stringify([projectId, type, id, metric, method, granularitySeconds]);
    const known = this.resolved.get(key);
    if (known !== undefined) return known;
    const params = { resource_type: type, resource_id: id, metric_name: metric };
    const { row } = await metricOf(this.core, this.requestFor(projectId, span, params));
    const entry = {
      place: { group: row.series_group, series: row.series },
      wanted: await requestedSeries(this.core, row, method, [granularitySeconds * secondUs]),
    };
    this.resolved.set(key, entry);
    return entry;
  }

  async across(
    projectId: string,
    names: readonly string[],
    span: ReadingRange,
    search?: Search,
  ): Promise<readonly Reading[]> {
    const request = this.requestFor(projectId, span, {});
    request.query.set('needed_overlap', '0');
    const { method } = span;
    // The rate is taken of each series, and the method after `rate:` then combines them.
    const usual = reaggregationMethods.has(method) ? method.replace(/^rate:/, '') : 'mean';
    const together = span.together ?? usual;
    const text = await aggregates(this.core, request, {
      operations: ['aggregate', together, ['metric', ...names.map((name) => [name, method])]],
      ...(search === undefined ? {} : { resource_type: search.resourceType, search: search.query }),
    });
    const { measures } = JSON.parse(text) as {
      readonly measures: { readonly aggregated?: readonly (readonly [string, number, number])[] };
    };
    return (measures.aggregated ?? []).map(([time, , value]) => ({
      atUs: Date.parse(time) * 1_000,
      value,
    }));
  }

  private requestFor(
    projectId: string,
    { granularitySeconds, fromUs, toUs }: ReadingRange,
    params: Readonly<Record<string, string>>,
  ): ReadRequest {
    const credentials = { roles: ['reader'], project_id: projectId };
    return {
      caller: { userId: '', projectId, credentials },
      params,
      query: new URLSearchParams({
        granularity: String(granularitySeconds),
        start: String(fromUs / secondUs),
        stop: String(toUs / secondUs),
      }),
      may: (rule, target = {}) => this.policy.allows(rule, credentials, target),
    };
  }
}
