/** Reads the series that operations name, puts them side by side for each granularity that all have, and renders what comes out. */
import type { Asking } from '../caller.ts';
import type { MeteringCore } from '../core.ts';
import { explained, invalid, invalidArgument, notAggregable } from '../failures.ts';
import { methodsOf } from '../series/archive.ts';
import { evaluate } from '../series/evaluate.ts';
import { type Fill, fillOf, type Grid, gridOf, overlapping } from '../series/grid.ts';
import type { MetricRef, Node } from '../series/operations.ts';
import { readSeries, type Series } from '../series/read.ts';
import { measureTime } from '../series/times.ts';
import type { MetricRow, ResourceRow } from '../tables.ts';
import { archivePolicies } from './archive-rows.ts';
import { granularitiesOf, noMethod, periodsAsked, rangeOf } from './measures.ts';

export interface Reference {
  /** As operations name it. */
  readonly ref: MetricRef;
  readonly metric: MetricRow;
  readonly method: string;
  readonly resource?: ResourceRow | undefined;
}

export interface Computation {
  readonly references: readonly Reference[];
  readonly operations: Node;
  /** What is done about missing values when the request does not say. */
  readonly usualFill: 'dropna' | 'overlap';
  /** Answers with measures alone, as for one metric. */
  readonly flat?: boolean;
}

type Row = readonly [time: string, seconds: number, value: number | null];
type Rows = Row[];

const readsAtOnce = 8;

export async function computed(
  core: MeteringCore,
  request: Asking,
  { references, operations, usualFill, flat = false }: Computation,
): Promise<unknown> {
  const { metricsPerAnswerMax, pointsMax } = core.settings;
  if (references.length > metricsPerAnswerMax)
    throw invalid(`More than ${metricsPerAnswerMax} metrics in one question`);
  const wanted = await periodsOf(core, request, references, flat);
  const range = rangeOf(core, request);
  const read: (readonly Series[])[] = [];
  let count = 0;
  for (let at = 0; at < references.length; at += readsAtOnce) {
    const some = await Promise.all(
      references.slice(at, at + readsAtOnce).map(({ metric }, next) =>
        readSeries(core.measures, {
          place: { group: metric.series_group, series: metric.series },
          ...{ wanted: wanted[at + next] ?? [], range, pointsMax, nowUs: core.nowUs() },
        }),
      ),
    );
    read.push(...some);
    count += some.flat().reduce((sum, { times }) => sum + times.length, 0);
    if (count > pointsMax) throw invalid(`More than ${pointsMax} values: ask for a shorter time`);
  }
  const bounded = { from: range.fromUs !== undefined, to: range.toUs !== undefined };
  const how = fillingOf(request, usualFill);
  const grids = (wanted[0] ?? []).map(({ granularityUs }, period) => {
    const sources = references.map(({ ref }, at) => {
      const { times = [], values = [] } = read[at]?.[period] ?? {};
      return { ref, times, values };
    });
    const grid = gridOf(granularityUs, sources, how.fill);
    const ready = how.fill.kind === 'overlap' ? overlapping(grid, how.needed, bounded) : grid;
    return evaluate(operations, ready);
  });
  const drops = /^dropna$|fill$/.test(how.fill.kind);
  if (flat) return grids.flatMap((grid) => rowsIn(grid, 0, drops));
  if (grids.some(({ aggregated }) => aggregated))
    return { aggregated: grids.flatMap((grid) => rowsIn(grid, 0, drops)) };
  return bySource(grids, references, drops);
}

/** Each reference's periods: those that are asked for, or all that every metric has. */
async function periodsOf(
  core: MeteringCore,
  request: Asking,
  references: readonly Reference[],
  flat: boolean,
) {
  const policies = await archivePolicies(core.db);
  const known = references.map(({ metric, method }) => {
    const policy = policies.get(metric.archive_policy_name);
    if (policy !== undefined && methodsOf(policy).has(method)) return policy;
    if (flat) throw noMethod(metric.id, method);
    throw explained('missing', {
      ...{ cause: 'Metrics with unknown aggregation', detail: [[metric.id, method]] },
    });
  });
  const asked = granularitiesOf(request);
  const lacking = references.flatMap(({ metric, method }, at) =>
    (asked ?? [])
      .filter((us) => !known[at]?.definition.some(({ granularityUs }) => granularityUs === us))
      .map((us) => [metric.id, method, us / 1_000_000]),
  );
  if (lacking.length > 0 && !flat) throw notAggregable('Granularities are missing', lacking);
  const common = known[0]?.definition
    .map(({ granularityUs }) => granularityUs)
    .filter((us) =>
      known.every(({ definition }) => definition.some(({ granularityUs }) => granularityUs === us)),
    );
  if (asked === undefined && common?.length === 0)
    throw notAggregable(
      'No granularity match',
      references.map(({ metric, method }) => [metric.id, method]),
    );
  return known.map((policy, at) => {
    const { metric, method } = references[at] ?? {};
    return periodsAsked(metric?.id ?? '', policy, method ?? '', asked ?? common);
  });
}

interface Filling {
  readonly fill: Fill;
  /** Percent of the times at which all must have a value. */
  readonly needed: number;
}

function fillingOf({ query }: Asking, usual: 'dropna' | 'overlap'): Filling {
  const asked = query.get('needed_overlap');
  const needed = asked === null ? 100 : Number(asked);
  if (asked === '' || !Number.isFinite(needed))
    throw invalidArgument('needed_overlap', 'Must be a number');
  const fill = fillOf(query.get('fill')) ?? { kind: asked === null ? usual : 'overlap' };
  return { fill, needed };
}

function rowsIn(grid: Grid, column: number, drops: boolean): Rows {
  const seconds = grid.granularityUs / 1_000_000;
  const { values = [] } = grid.columns[column] ?? {};
  return grid.times.flatMap((time, at): Row[] => {
    const value = values[at] ?? Number.NaN;
    if (Number.isFinite(value)) return [[measureTime(time), seconds, value]];
    return drops ? [] : [[measureTime(time), seconds, null]];
  });
}

/** By metric and method, or by resource, name and method. */
function bySource(grids: readonly Grid[], references: readonly Reference[], drops: boolean) {
  const answer: Record<string, Record<string, unknown>> = {};
  for (const grid of grids)
    for (const [place, { source }] of grid.columns.entries()) {
      const reference = references[source];
      if (reference === undefined) continue;
      const { metric, method, resource } = reference;
      const outer = resource?.id ?? metric.id;
      answer[outer] ??= {};
      let inner: Record<string, unknown> = answer[outer];
      if (resource !== undefined) {
        const name = metric.name ?? '';
        inner[name] ??= {};
        inner = inner[name] as Record<string, unknown>;
      }
      inner[method] = [
        ...((inner[method] as Rows | undefined) ?? []),
        ...rowsIn(grid, place, drops),
      ];
    }
  return answer;
}
