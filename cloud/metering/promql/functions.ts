/** PromQL functions over instant vectors. */
import { invalid } from '../failures.ts';
import { costs } from '../work/costs.ts';
import type { LabelSets } from './label-sets.ts';
import { type Labels, nameLabel, type Sample, without } from './series.ts';

type Each = (value: number, ...parameters: readonly number[]) => number;

const degrees = 180 / Math.PI;
const clamp = (value: number, min: number, max: number) => Math.max(min, Math.min(max, value));

export const elementwiseFunctions: Readonly<Record<string, Each>> = {
  abs: Math.abs,
  ceil: Math.ceil,
  floor: Math.floor,
  sqrt: Math.sqrt,
  exp: Math.exp,
  ln: Math.log,
  log2: Math.log2,
  log10: Math.log10,
  sgn: Math.sign,
  sin: Math.sin,
  cos: Math.cos,
  tan: Math.tan,
  sinh: Math.sinh,
  cosh: Math.cosh,
  asin: Math.asin,
  acos: Math.acos,
  atan: Math.atan,
  tanh: Math.tanh,
  asinh: Math.asinh,
  acosh: Math.acosh,
  atanh: Math.atanh,
  deg: (value) => value * degrees,
  rad: (value) => value / degrees,
  round: (value, nearest = 1) => Math.floor(value * (1 / nearest) + 0.5) / (1 / nearest),
  clamp: (value, min = 0, max = 0) => clamp(value, min, max),
  clamp_min: (value, min = 0) => Math.max(value, min),
  clamp_max: (value, max = 0) => Math.min(value, max),
};

const at = (read: (date: Date) => number) => (seconds: number) => {
  const date = new Date(seconds * 1_000);
  return Number.isNaN(date.getTime()) ? Number.NaN : read(date);
};
const dayMs = 86_400_000;

/** Date functions of Unix seconds, which default to the evaluation time. */
export const dateFunctions: Readonly<Record<string, (seconds: number) => number>> = {
  minute: at((date) => date.getUTCMinutes()),
  hour: at((date) => date.getUTCHours()),
  day_of_week: at((date) => date.getUTCDay()),
  day_of_month: at((date) => date.getUTCDate()),
  day_of_year: at(
    (date) => 1 + Math.floor((date.getTime() - Date.UTC(date.getUTCFullYear(), 0)) / dayMs),
  ),
  days_in_month: at((date) =>
    new Date(Date.UTC(date.getUTCFullYear(), date.getUTCMonth() + 1, 0)).getUTCDate(),
  ),
  month: at((date) => date.getUTCMonth() + 1),
  year: at((date) => date.getUTCFullYear()),
};

export function unique(samples: readonly Sample[], name: string): readonly Sample[] {
  if (samples.length > 1 && new Set(samples.map(({ labels }) => labels)).size < samples.length)
    throw invalid(`vector cannot contain metrics with the same labelset after ${name}`);
  return samples;
}

interface Bucket {
  readonly upper: number;
  readonly count: number;
}

/** The input is cumulative buckets, with their upper bounds in `le`. */
export function histogramQuantile(
  share: number,
  samples: readonly Sample[],
  sets: LabelSets,
): readonly Sample[] {
  const histogramOf = sets.relabel(
    histogramQuantile,
    2,
    () => (labels) => without(labels, [nameLabel, 'le']),
  );
  const groups = new Map<Labels, Bucket[]>();
  for (const { labels, value } of samples) {
    const { le } = labels;
    if (le === undefined) continue;
    sets.budget.charge(2 * costs.groupedSample + le.length / 8);
    const histogram = histogramOf(labels);
    const buckets = groups.get(histogram) ?? [];
    buckets.push({ upper: Number(le.replace(/^\+?Inf$/i, 'Infinity')), count: value });
    groups.set(histogram, buckets);
  }
  return [...groups].map(([labels, buckets]) => ({
    labels,
    value: within(
      share,
      buckets.sort((a, b) => a.upper - b.upper),
    ),
  }));
}

function within(share: number, input: readonly Bucket[]): number {
  if (Number.isNaN(share)) return Number.NaN;
  if (share < 0) return Number.NEGATIVE_INFINITY;
  if (share > 1) return Number.POSITIVE_INFINITY;
  let most = 0;
  const buckets = input.map(({ upper, count }) => {
    most = Math.max(most, count);
    return { upper, count: most };
  });
  const last = buckets.at(-1);
  if (last?.upper !== Number.POSITIVE_INFINITY || buckets.length < 2 || last.count === 0)
    return Number.NaN;
  const rank = share * last.count;
  const index = buckets.findIndex(({ count }) => count >= rank);
  const bucket = buckets[index];
  if (bucket === undefined || bucket === last) return buckets.at(-2)?.upper ?? Number.NaN;
  if (index === 0 && bucket.upper <= 0) return bucket.upper;
  const before = buckets[index - 1] ?? { upper: 0, count: 0 };
  const part = (rank - before.count) / (bucket.count - before.count);
  return before.upper + (bucket.upper - before.upper) * part;
}
