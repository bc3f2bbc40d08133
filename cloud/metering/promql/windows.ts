/** PromQL functions over range vectors. */
import type { Series } from './series.ts';

export interface RangeSeries extends Series {
  readonly nowMs: number;
  readonly fromMs: number;
  readonly toMs: number;
}

type Over = (stretch: RangeSeries, parameter: number) => number | undefined;

export const exactSum = (values: readonly number[]): number => {
  // Neumaier's compensated summation.
  let [total, lost] = [0, 0];
  for (const value of values) {
    const next = total + value;
    if (Number.isFinite(next))
      lost += Math.abs(total) >= Math.abs(value) ? total - next + value : value - next + total;
    total = next;
  }
  return total + lost;
};

/** Welford's algorithm, which gives exactly zero for equal values. */
export function variance(values: readonly number[]): number {
  let [mean, squares] = [0, 0];
  let count = 0;
  for (const value of values) {
    const difference = value - mean;
    mean += difference / ++count;
    squares += difference * (value - mean);
  }
  return squares / values.length;
}

function growth({ values }: Series, isCounter: boolean): number {
  let resets = 0;
  if (isCounter)
    for (let at = 1; at < values.length; at++) {
      const before = values[at - 1] ?? 0;
      if ((values[at] ?? 0) < before) resets += before;
    }
  return (values.at(-1) ?? 0) - (values[0] ?? 0) + resets;
}

/** Extrapolates to the ends of the range, unless the samples are far from them. */
function extrapolated(stretch: RangeSeries, isCounter: boolean): number | undefined {
  const { times, values, fromMs, toMs } = stretch;
  const [first, last] = [times[0], times.at(-1)];
  if (first === undefined || last === undefined || times.length < 2) return undefined;
  const grown = growth(stretch, isCounter);
  const sampledMs = last - first;
  const usualMs = sampledMs / (times.length - 1);
  const nearMs = usualMs * 1.1;
  let beforeMs = first - fromMs;
  if (beforeMs >= nearMs) beforeMs = usualMs / 2;
  const least = values[0] ?? 0;
  if (isCounter && grown > 0 && least >= 0)
    beforeMs = Math.min(beforeMs, sampledMs * (least / grown));
  const afterMs = toMs - last >= nearMs ? usualMs / 2 : toMs - last;
  return grown * ((sampledMs + beforeMs + afterMs) / sampledMs);
}

const perSecond = (grown: number | undefined, { fromMs, toMs }: RangeSeries) =>
  grown === undefined ? undefined : (grown * 1_000) / (toMs - fromMs);

function newest({ times, values }: RangeSeries, isCounter: boolean, isRate: boolean) {
  const [before, last] = values.slice(-2);
  const [beforeMs = 0, lastMs = 0] = times.slice(-2);
  if (before === undefined || last === undefined || lastMs === beforeMs) return undefined;
  const change = isCounter && last < before ? last : last - before;
  return isRate ? (change * 1_000) / (lastMs - beforeMs) : change;
}

/** Linear regression: the value at `atMs`, and the slope per second. */
function line({ times, values }: Series, atMs: number): readonly [number, number] | undefined {
  if (values.length < 2) return undefined;
  const first = values[0];
  if (values.every((value) => value === first)) return [first ?? 0, 0];
  const seconds = times.map((time) => (time - atMs) / 1_000);
  const meanX = exactSum(seconds) / seconds.length;
  const meanY = exactSum(values) / values.length;
  const covariance = exactSum(seconds.map((x, at) => (x - meanX) * ((values[at] ?? 0) - meanY)));
  const slope = covariance / exactSum(seconds.map((x) => (x - meanX) ** 2));
  return [meanY - slope * meanX, slope];
}

const changes = (values: readonly number[], isChange: (before: number, now: number) => boolean) =>
  values.filter((value, at) => at > 0 && isChange(values[at - 1] ?? value, value)).length;

const differs = (a: number, b: number) => a !== b && !(Number.isNaN(a) && Number.isNaN(b));

export const best = (values: readonly number[], isBetter: (a: number, b: number) => boolean) =>
  values.reduce((one, value) => (isBetter(value, one) || Number.isNaN(one) ? value : one));

/** All but these drop the metric's name. */
export const keepsName = new Set(['last_over_time', 'first_over_time']);

const pointCosts: Readonly<Record<string, number>> = {
  quantile_over_time: 8,
  deriv: 3,
  predict_linear: 3,
};

export const pointCostOf = (name: string): number => pointCosts[name] ?? 0.5;

export const overTime: Readonly<Record<string, Over>> = {
  rate: (stretch) => perSecond(extrapolated(stretch, true), stretch),
  increase: (stretch) => extrapolated(stretch, true),
  delta: (stretch) => extrapolated(stretch, false),
  irate: (stretch) => newest(stretch, true, true),
  idelta: (stretch) => newest(stretch, false, false),
  deriv: (stretch) => line(stretch, stretch.times[0] ?? 0)?.[1],
  predict_linear: (stretch, seconds) => {
    const [value = Number.NaN, slope = 0] = line(stretch, stretch.nowMs) ?? [];
    return stretch.values.length < 2 ? undefined : value + slope * seconds;
  },
  changes: ({ values }) => changes(values, differs),
  resets: ({ values }) => changes(values, (before, now) => now < before),
  avg_over_time: ({ values }) => exactSum(values) / values.length,
  sum_over_time: ({ values }) => exactSum(values),
  count_over_time: ({ values }) => values.length,
  min_over_time: ({ values }) => best(values, (a, b) => a < b),
  max_over_time: ({ values }) => best(values, (a, b) => a > b),
  last_over_time: ({ values }) => values.at(-1),
  first_over_time: ({ values }) => values[0],
  present_over_time: () => 1,
  stdvar_over_time: ({ values }) => variance(values),
  stddev_over_time: ({ values }) => Math.sqrt(variance(values)),
  quantile_over_time: ({ values }, share) => quantileOf(values, share),
};

export function quantileOf(values: readonly number[], share: number): number {
  if (Number.isNaN(share) || values.length === 0) return Number.NaN;
  if (share < 0) return Number.NEGATIVE_INFINITY;
  if (share > 1) return Number.POSITIVE_INFINITY;
  // NaN sorts first.
  const sorted = values.toSorted((a, b) => (Number.isNaN(a) ? -1 : Number.isNaN(b) ? 1 : a - b));
  const index = (sorted.length - 1) * share;
  const [below = 0, above = below] = [sorted[Math.floor(index)], sorted[Math.ceil(index)]];
  const beyond = index - Math.floor(index);
  return below * (1 - beyond) + above * beyond;
}
