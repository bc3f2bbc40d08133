/** Computes an archive policy's series from raw measures, in one pass for all of them. */
import type { Budget } from '#common';
import { invalid } from '../failures.ts';
import type { MeasureReader } from '../store/measure-reader.ts';
import type { Value } from '../store/varints.ts';
import { Aggregator, calendar, every, type Periods } from './aggregate.ts';
import { timespanOf } from './times.ts';

export interface Series {
  /** Microseconds, or the letter of a calendar period. */
  readonly granularity: number | string;
  readonly times: readonly number[];
  readonly values: readonly number[];
}

export interface SeriesSpec {
  readonly method: string;
  readonly granularityUs: number;
  /** Counted back from the newest measure that is not in the future; null for all. */
  readonly points: number | null;
}

export interface Range {
  readonly fromUs: number | undefined;
  /** Exclusive. */
  readonly toUs: number | undefined;
}

export interface Resampling {
  readonly granularity: number | string;
  readonly periods: Periods;
  /** An upper bound, since calendar periods vary. */
  readonly lengthUs: number;
}

const dayUs = 86_400_000_000;
const calendarDays: Readonly<Record<string, number>> = { Y: 366, H: 184, Q: 92, M: 31, W: 7 };

export function resamplingOf(text: string): Resampling {
  const periods = Object.hasOwn(calendar, text) ? calendar[text] : undefined;
  if (periods !== undefined)
    return { granularity: text, periods, lengthUs: (calendarDays[text] ?? 366) * dayUs };
  const spanUs = timespanOf(text);
  if (spanUs === undefined) throw invalid('Unable to parse timespan');
  if (spanUs <= 0) throw invalid('Timespan must be positive');
  return { granularity: spanUs, periods: every(spanUs), lengthUs: spanUs };
}

export interface ReadOptions {
  readonly place: { readonly group: string; readonly series: number };
  readonly wanted: readonly SeriesSpec[];
  readonly range: Range;
  readonly resampling?: Resampling | undefined;
  /** Across all series. */
  readonly pointsMax: number;
  readonly nowUs: number;
}

const hourUs = 3_600_000_000;

export async function readSeries(reader: MeasureReader, options: ReadOptions): Promise<Series[]> {
  const { place, wanted, range, resampling, nowUs } = options;
  const newestUs = await reader.newest(place.group, place.series);
  // A future measure is returned, but does not move the policy's window.
  const presentUs =
    newestUs !== undefined && newestUs > nowUs
      ? ((await reader.newest(place.group, place.series, nowUs)) ?? nowUs)
      : newestUs;
  const parts = wanted.map((one) => partOf(one, range, presentUs ?? 0, resampling));
  if (newestUs !== undefined) {
    const fromUs = Math.min(...parts.map((part) => part.readFromUs));
    const toUs = Math.min(newestUs + 1, Math.max(...parts.map((part) => part.readToUs)));
    if (fromUs < toUs)
      for await (const day of reader.days(place.group, { fromUs, toUs }, new Set([place.series]))) {
        const { times = [], values = [] } = day.get(place.series) ?? {};
        for (const part of parts) take(part, times, values, reader.budget);
        refuseMany(parts, options.pointsMax);
      }
  }
  return parts.map((part) => finished(part, range, resampling));
}

interface Part {
  readonly wanted: SeriesSpec;
  readonly aggregator: Aggregator;
  readonly oldestUs: number;
  readonly readFromUs: number;
  readonly readToUs: number;
}

function partOf(
  spec: SeriesSpec,
  { fromUs, toUs }: Range,
  newestUs: number,
  resampling: Resampling | undefined,
): Part {
  const { granularityUs, points, method } = spec;
  const periods = every(granularityUs);
  const oldestUs = points === null ? 0 : periods(newestUs) - granularityUs * (points - 1);
  const requestedUs =
    fromUs === undefined ? 0 : Math.min(periods(fromUs), resampling?.periods(fromUs) ?? fromUs);
  const firstUs = Math.max(0, oldestUs, periods(requestedUs));
  // Differences need the measure before the first one.
  const marginUs = method.startsWith('rate:') ? Math.max(granularityUs, hourUs) : 0;
  return {
    wanted: spec,
    oldestUs: firstUs,
    aggregator: new Aggregator(method, periods),
    readFromUs: Math.max(0, firstUs - marginUs),
    readToUs:
      toUs === undefined
        ? Number.POSITIVE_INFINITY
        : periods(toUs - 1) + granularityUs + (resampling?.lengthUs ?? 0),
  };
}

function take(
  { aggregator, readFromUs, readToUs }: Part,
  times: readonly number[],
  values: readonly Value[],
  budget: Budget,
): void {
  budget.charge(times.length * aggregator.cost);
  const before = aggregator.times.length;
  times.forEach((timeUs, at) => {
    // Remote write also stores NaN, infinities and stale markers, which Gnocchi's JSON cannot show.
    const value = values[at] ?? Number.NaN;
    if (timeUs >= readFromUs && timeUs < readToUs && Number.isFinite(value))
      aggregator.add(timeUs, value);
  });
  const added = aggregator.times.length - before;
  budget.charge(added * aggregator.cost * 3, added * 16);
}

function refuseMany(parts: readonly Part[], pointsMax: number): void {
  const count = parts.reduce((sum, { aggregator }) => sum + aggregator.times.length, 0);
  if (count > pointsMax)
    throw invalid(
      `The result has more than ${pointsMax} values. Request a shorter time range (start, stop) or a coarser granularity`,
    );
}

function finished(part: Part, { fromUs, toUs }: Range, resampling: Resampling | undefined): Series {
  const { aggregator, wanted, oldestUs } = part;
  aggregator.end();
  const granularity = resampling?.granularity ?? wanted.granularityUs;
  const shown = within(aggregator, oldestUs, Number.POSITIVE_INFINITY);
  const all = resampling === undefined ? shown : resampled(shown, wanted.method, resampling);
  const periods = resampling?.periods ?? every(wanted.granularityUs);
  const fromPeriodUs = fromUs === undefined ? 0 : periods(fromUs);
  return { granularity, ...within(all, fromPeriodUs, toUs ?? Number.POSITIVE_INFINITY) };
}

type Plain = Pick<Series, 'times' | 'values'>;

export function resampled(series: Plain, method: string, { periods }: Resampling): Plain {
  // The values are already differences.
  const aggregator = new Aggregator(method.replace(/^rate:/, ''), periods);
  for (const [at, timeUs] of series.times.entries()) {
    const value = series.values[at] ?? Number.NaN;
    if (!Number.isNaN(value)) aggregator.add(timeUs, value);
  }
  aggregator.end();
  return aggregator;
}

function within({ times, values }: Plain, fromUs: number, toUs: number): Plain {
  const from = times.findIndex((timeUs) => timeUs >= fromUs);
  const to = from < 0 ? from : times.findLastIndex((timeUs) => timeUs < toUs) + 1;
  return { times: times.slice(from, to), values: values.slice(from, to) };
}
