/** Prepares an aggregation: each metric's granularities, and the handling of missing values. */
import type { ReadRequest } from '../caller.ts';
import type { MeteringCore } from '../core.ts';
import { invalid, invalidArgument, notAggregable, structuredFailure } from '../failures.ts';
import { type ArchivePolicy, methodsOf } from '../series/archive.ts';
import type { AggregatesQuery } from '../series/compute-aggregates.ts';
import { fillOf } from '../series/grid.ts';
import type { MetricRef, Node } from '../series/operations.ts';
import type { MetricRow, ResourceRow } from '../tables.ts';
import type { RequestWork } from '../work/request-work.ts';
import { tasks } from '../work/tasks.ts';
import { archivePolicies } from './archive-rows.ts';
import { granularitiesOf, noMethod, rangeOf, requestedPeriods } from './measures.ts';

export interface Reference {
  readonly ref: MetricRef;
  readonly metric: MetricRow;
  readonly method: string;
  readonly resource?: ResourceRow | undefined;
}

export interface AggregateSpec {
  readonly references: readonly Reference[];
  readonly operations: Node;
}

export interface AggregateOptions {
  readonly work: RequestWork;
  readonly usualFill: 'dropna' | 'overlap';
  readonly flat?: boolean;
}

type Policies = ReadonlyMap<string, ArchivePolicy & { readonly known: ReadonlySet<string> }>;

export async function computeMeasures(
  core: MeteringCore,
  request: ReadRequest,
  all: readonly AggregateSpec[],
  { work, usualFill, flat = false }: AggregateOptions,
): Promise<readonly string[]> {
  const { metricsPerAnswerMax, pointsMax } = core.settings;
  const policies: Policies = new Map(
    [...(await archivePolicies(core.db))].map(([name, policy]) => [
      name,
      { ...policy, known: methodsOf(policy) },
    ]),
  );
  const requested = granularitiesOf(request);
  const computations = all.map(({ references, operations }) => {
    if (references.length > metricsPerAnswerMax)
      throw invalid(
        `The query refers to more than ${metricsPerAnswerMax} metrics. Split it into several queries`,
      );
    work.budget.charge(references.length * (requested?.length ?? 0) * 50);
    const periods = periodsOf(policies, requested, references, flat);
    const sources = references.map(({ ref, metric, resource }, at) => ({
      ref,
      wanted: periods[at] ?? [],
      place: { group: metric.series_group, series: metric.series },
      path: resource === undefined ? [metric.id] : [resource.id, metric.name ?? ''],
    }));
    return { sources, operations };
  });
  const question = {
    computations,
    range: rangeOf(core, request),
    pointsMax,
    nowUs: core.nowUs(),
    ...fillingOf(request, usualFill),
    flat,
  };
  return await work.run(tasks.computeAggregates, question, core.measures.source);
}

function periodsOf(
  policies: Policies,
  requested: readonly number[] | undefined,
  references: readonly Reference[],
  flat: boolean,
) {
  const known = references.map(({ metric, method }) => {
    const policy = policies.get(metric.archive_policy_name);
    if (policy?.known.has(method) === true) return policy;
    if (flat) throw noMethod(metric.id, method);
    throw structuredFailure('missing', {
      cause: 'Metrics with unknown aggregation',
      detail: [[metric.id, method]],
    });
  });
  const lacking = references.flatMap(({ metric, method }, at) =>
    (requested ?? [])
      .filter((us) => !known[at]?.definition.some(({ granularityUs }) => granularityUs === us))
      .map((us) => [metric.id, method, us / 1_000_000]),
  );
  if (lacking.length > 0 && !flat) throw notAggregable('Granularities are missing', lacking);
  const common = known[0]?.definition
    .map(({ granularityUs }) => granularityUs)
    .filter((us) =>
      known.every(({ definition }) => definition.some(({ granularityUs }) => granularityUs === us)),
    );
  if (requested === undefined && common?.length === 0)
    throw notAggregable(
      'No granularity match',
      references.map(({ metric, method }) => [metric.id, method]),
    );
  return known.map((policy, at) => {
    const { metric, method } = references[at] ?? {};
    return requestedPeriods(metric?.id ?? '', policy, method ?? '', requested ?? common);
  });
}

type Filling = Pick<AggregatesQuery, 'fill' | 'needed'>;

function fillingOf({ query }: ReadRequest, usual: 'dropna' | 'overlap'): Filling {
  const requested = query.get('needed_overlap');
  const needed = requested === null ? 100 : Number(requested);
  if (requested === '' || !Number.isFinite(needed))
    throw invalidArgument('needed_overlap', 'Must be a number');
  const fill = fillOf(query.get('fill')) ?? { kind: requested === null ? usual : 'overlap' };
  return { fill, needed };
}
