/** Archive policies: a metric's granularities, aggregation methods and retention. */
import { methods } from './aggregate.ts';
import { spanText, timespanOf } from './times.ts';

export interface Period {
  readonly granularityUs: number;
  /** Null means unlimited. */
  readonly points: number | null;
}

export interface ArchivePolicy {
  readonly name: string;
  readonly backWindow: number;
  readonly definition: readonly Period[];
  /** As given, including forms such as `-mean`, `+last` and `*`. */
  readonly methods: readonly string[];
}

export const defaultAggregationMethods = ['mean', 'min', 'max', 'sum', 'std', 'count'] as const;

export interface PeriodInput {
  readonly granularity?: unknown;
  readonly points?: unknown;
  readonly timespan?: unknown;
}

const pointsMax = 1_000_000_000;

type Refuse = (why: string, ...at: readonly string[]) => Error;

export function periodsOf(input: readonly PeriodInput[], refuse: Refuse): Period[] {
  const periods = input.map((one, at) => periodOf(one, String(at), refuse));
  const double = periods.find(
    ({ granularityUs }, at) =>
      periods.findIndex((other) => other.granularityUs === granularityUs) !== at,
  );
  if (double !== undefined)
    throw refuse(
      `More than one archive policy uses granularity \`${secondsText(double.granularityUs)}'`,
    );
  return periods;
}

function periodOf(input: PeriodInput, at: string, refuse: Refuse): Period {
  const span = (name: 'granularity' | 'timespan') => {
    if (input[name] === undefined || input[name] === null) return undefined;
    const us = timespanOf(input[name]);
    if (us === undefined) throw refuse('Unable to parse timespan', at, name);
    if (us <= 0) throw refuse('Timespan must be positive', at, name);
    return us;
  };
  const granularity = span('granularity');
  const timespan = span('timespan');
  const points =
    input.points === undefined || input.points === null ? undefined : Number(input.points);
  if (points !== undefined && !(Number.isInteger(points) && points >= 1 && points <= pointsMax))
    throw refuse('value must be at least 1', at, 'points');
  if (granularity === undefined) {
    if (points === undefined || timespan === undefined)
      throw refuse('At least two of granularity/points/timespan must be provided');
    return { granularityUs: Math.floor(timespan / points), points };
  }
  if (points !== undefined && timespan !== undefined && timespan !== granularity * points)
    throw refuse('timespan ≠ granularity × points');
  if (points !== undefined || timespan === undefined)
    return { granularityUs: granularity, points: points ?? null };
  const counted = Math.floor(timespan / granularity);
  if (counted < 1) throw refuse('Calculated number of points is < 0');
  return { granularityUs: granularity, points: counted };
}

/** Formats seconds as Python does: `1.0`. */
export const secondsText = (us: number): string =>
  us % 1_000_000 === 0 ? `${us / 1_000_000}.0` : String(us / 1_000_000);

export function methodsOf({ methods: named }: Pick<ArchivePolicy, 'methods'>): ReadonlySet<string> {
  const signed = named.every((name) => /^[+-]/.test(name));
  const all = new Set<string>(
    named.includes('*')
      ? methods
      : signed
        ? defaultAggregationMethods
        : named.filter((name) => !/^[+-]/.test(name)),
  );
  all.delete('*');
  for (const name of named) {
    if (name.startsWith('-')) all.delete(name.slice(1));
    if (name.startsWith('+')) all.add(name.slice(1));
  }
  return all;
}

export const unknownMethod = (named: readonly string[]): string | undefined =>
  named.find((name) => name !== '*' && !methods.has(name.replace(/^[+-]/, '')));

export function keepUsOf({ definition }: Pick<ArchivePolicy, 'definition'>): number {
  return Math.max(
    ...definition.map(({ granularityUs, points }) =>
      points === null ? Number.POSITIVE_INFINITY : granularityUs * points,
    ),
  );
}

export function policyView(policy: ArchivePolicy) {
  return {
    name: policy.name,
    back_window: policy.backWindow,
    definition: policy.definition.map(({ granularityUs, points }) => ({
      timespan: points === null ? null : spanText(granularityUs * points),
      granularity: spanText(granularityUs),
      points,
    })),
    aggregation_methods: [...methodsOf(policy)].sort(),
  };
}
