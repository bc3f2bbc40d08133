/** Aggregation methods over periods. They run at query time, so late measures are included. */

export type Method =
  'mean' | 'sum' | 'last' | 'max' | 'min' | 'std' | 'median' | 'first' | 'count' | `${number}pct`;

export const total = (values: readonly number[]) => values.reduce((sum, value) => sum + value, 0);

function deviation(values: readonly number[]): number | undefined {
  if (values.length < 2) return undefined;
  const mean = total(values) / values.length;
  const squares = values.reduce((sum, value) => sum + (value - mean) ** 2, 0);
  return Math.sqrt(squares / (values.length - 1));
}

export function quantile(values: readonly number[], share: number): number | undefined {
  const sorted = Float64Array.from(values).sort();
  const index = (sorted.length - 1) * share;
  const below = sorted[Math.floor(index)];
  const above = sorted[Math.ceil(index)];
  if (below === undefined || above === undefined) return undefined;
  const beyond = index - Math.floor(index);
  return beyond === 0 ? below : below * (1 - beyond) + above * beyond;
}

type Reduce = (values: readonly number[]) => number | undefined;

const plain: Readonly<Record<string, Reduce>> = {
  mean: (values) => total(values) / values.length,
  sum: total,
  last: (values) => values.at(-1),
  max: (values) => values.reduce((most, value) => Math.max(most, value)),
  min: (values) => values.reduce((least, value) => Math.min(least, value)),
  std: deviation,
  median: (values) => quantile(values, 0.5),
  first: (values) => values[0],
  count: (values) => values.length,
};

const rate = 'rate:';
const percentile = /^([1-9]\d?)pct$/;

const percentiles = Array.from({ length: 99 }, (_, at) => `${at + 1}pct`);
const simple = [...Object.keys(plain), ...percentiles];
/** The methods of archive policies. With `rate:`, a method applies to successive differences. */
export const methods: ReadonlySet<string> = new Set([
  ...simple,
  ...simple.map((name) => rate + name),
]);

function reducerOf(method: string): Reduce {
  const name = method.startsWith(rate) ? method.slice(rate.length) : method;
  const share = percentile.exec(name)?.[1];
  if (share !== undefined) return (values) => quantile(values, Number(share) / 100);
  return plain[name] ?? (() => undefined);
}

/** The cost per value; quantiles need a sort. */
export const costOf = (method: string): number => (/median$|pct$/.test(method) ? 4 : 1);

export type Periods = (timeUs: number) => number;

export const every =
  (granularityUs: number): Periods =>
  (timeUs) =>
    Math.floor(timeUs / granularityUs) * granularityUs;

const monthUs = (year: number, month: number) => Date.UTC(year, month) * 1_000;
const inYear =
  (months: number): Periods =>
  (timeUs) => {
    const date = new Date(timeUs / 1_000);
    return monthUs(date.getUTCFullYear(), Math.floor(date.getUTCMonth() / months) * months);
  };
const weekUs = 7 * 86_400_000_000;
/** 1970 began on a Thursday, and weeks begin on Sundays. */
const firstSundayUs = 3 * 86_400_000_000;

export const calendar: Readonly<Record<string, Periods>> = {
  Y: inYear(12),
  H: inYear(6),
  Q: inYear(3),
  M: inYear(1),
  W: (timeUs) => Math.floor((timeUs - firstSundayUs) / weekUs) * weekUs + firstSundayUs,
};

/** Consumes measures in time order, and emits one value per period. */
export class Aggregator {
  readonly times: number[] = [];
  readonly values: number[] = [];
  readonly cost: number;
  private readonly periods: Periods;
  private readonly reduce: Reduce;
  private readonly ofRates: boolean;
  private period: number | undefined;
  private held: number[] = [];
  private before: number | undefined;

  constructor(method: string, periods: Periods) {
    this.cost = costOf(method);
    this.periods = periods;
    this.reduce = reducerOf(method);
    this.ofRates = method.startsWith(rate);
  }

  add(timeUs: number, value: number): void {
    const { before } = this;
    this.before = value;
    if (this.ofRates && before === undefined) return;
    const period = this.periods(timeUs);
    if (period !== this.period) this.end();
    this.period = period;
    this.held.push(this.ofRates ? value - (before ?? 0) : value);
  }

  end(): void {
    if (this.period === undefined || this.held.length === 0) return;
    const value = this.reduce(this.held);
    this.held = [];
    if (value === undefined) return;
    this.times.push(this.period);
    this.values.push(value);
  }
}
