/** The task that reads series, aligns them per granularity, and evaluates operations on them. */
import type { Budget, TaskContext } from '#common';
import { invalid } from '../failures.ts';
import { MeasureReader, type PartSource } from '../store/measure-reader.ts';
import { evaluate } from './evaluate.ts';
import { chargeCells, type Fill, type Grid, type GridSource, gridOf, overlapping } from './grid.ts';
import type { MetricRef, Node } from './operations.ts';
import { type ReadOptions, readSeries } from './read.ts';
import { chargeRows } from './read-metric.ts';
import { measureTime } from './times.ts';

export interface Source extends Pick<ReadOptions, 'place' | 'wanted'> {
  readonly ref: MetricRef;
  /** The keys under which its measures are nested in an unaggregated response. */
  readonly path: readonly string[];
}

export interface Computation {
  readonly sources: readonly Source[];
  readonly operations: Node;
}

export interface AggregatesQuery extends Pick<ReadOptions, 'range' | 'pointsMax' | 'nowUs'> {
  readonly computations: readonly Computation[];
  readonly fill: Fill;
  /** Gnocchi's `needed_overlap`, in percent. */
  readonly needed: number;
  readonly flat: boolean;
}

type Row = readonly [time: string, seconds: number, value: number | null];

const readsAtOnce = 8;

export async function computeAggregates(
  question: AggregatesQuery,
  { host, budget }: TaskContext<PartSource>,
): Promise<readonly string[]> {
  const { fill, needed, range, flat } = question;
  const reader = new MeasureReader(host, budget);
  const bounded = { from: range.fromUs !== undefined, to: range.toUs !== undefined };
  const drops = /^dropna$|fill$/.test(fill.kind);
  const texts: string[] = [];
  for (const { sources, operations } of question.computations) {
    const grids = (await periodsOf(sources, question, reader)).map((period) => {
      const grid = gridOf(period, fill);
      const ready = fill.kind === 'overlap' ? overlapping(grid, needed, bounded) : grid;
      return evaluate(operations, ready, budget);
    });
    const rows = (grid: Grid, column = 0) => rowsIn(grid, column, drops, budget);
    const all = () => grids.flatMap((grid) => rows(grid));
    if (flat) texts.push(JSON.stringify(all()));
    else if (grids.some((one) => one.aggregated)) texts.push(JSON.stringify({ aggregated: all() }));
    else texts.push(JSON.stringify(bySource(grids, sources, rows)));
  }
  return texts;
}

/** Charges for each grid as it grows, so an oversized one fails before everything is read. */
async function periodsOf(
  sources: readonly Source[],
  { range, pointsMax, nowUs }: AggregatesQuery,
  reader: MeasureReader,
) {
  const periods = (sources[0]?.wanted ?? []).map(({ granularityUs }) => ({
    granularityUs,
    times: new Set<number>(),
    sources: [] as GridSource[],
  }));
  let count = 0;
  for (let at = 0; at < sources.length; at += readsAtOnce) {
    const read = sources.slice(at, at + readsAtOnce).map(async ({ ref, place, wanted }) => ({
      ref,
      series: await readSeries(reader, { place, wanted, range, pointsMax, nowUs }),
    }));
    for (const { ref, series } of await Promise.all(read))
      for (const [index, period] of periods.entries()) {
        const { times = [], values = [] } = series[index] ?? {};
        const known = period.times.size;
        for (const time of times) period.times.add(time);
        chargeCells((period.times.size - known) * (sources.length + timeCells), reader.budget);
        period.sources.push({ ref, times, values });
        count += times.length;
      }
    if (count > pointsMax)
      throw invalid(`The result has more than ${pointsMax} values. Request a shorter time range`);
  }
  return periods;
}

/** The cost, in cells, of sorting and indexing one timestamp. */
const timeCells = 6;

function rowsIn(grid: Grid, column: number, drops: boolean, budget: Budget): Row[] {
  const seconds = grid.granularityUs / 1_000_000;
  const { values = [] } = grid.columns[column] ?? {};
  budget.charge(grid.times.length);
  const rows: Row[] = [];
  grid.times.forEach((time, at) => {
    const value = values[at] ?? Number.NaN;
    if (drops && !Number.isFinite(value)) return;
    chargeRows(1, budget);
    rows.push([measureTime(time), seconds, Number.isFinite(value) ? value : null]);
  });
  return rows;
}

interface Tree {
  [key: string]: Tree | Row[];
}

/** Users name metrics, so the objects have no prototype: `__proto__` is a name like any other. */
function bySource(
  grids: readonly Grid[],
  sources: readonly Source[],
  rows: (grid: Grid, column: number) => Row[],
): Tree {
  const answer: Tree = Object.create(null);
  for (const grid of grids)
    for (const [index, { source }] of grid.columns.entries()) {
      const { path = [], ref: [, method] = ['', ''] } = sources[source] ?? {};
      let inner = answer;
      for (const key of path) {
        inner[key] ??= Object.create(null) as Tree;
        inner = inner[key] as Tree;
      }
      const known = (inner[method] ?? []) as Row[];
      for (const row of rows(grid, index)) known.push(row);
      inner[method] = known;
    }
  return answer;
}
