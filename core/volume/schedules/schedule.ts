/** A snapshot schedule, such as `hourly=24,daily=7`: when it is due, and what it keeps. */
import { Failure } from '#common';

/** Shortest first. Periods begin on the boundaries of UTC, and weeks on Monday. */
const periods = ['minutely', 'hourly', 'daily', 'weekly', 'monthly'] as const;
type Period = (typeof periods)[number];

/** How many snapshots each period keeps. The shortest period comes first. */
export type Schedule = readonly [Rule, ...Rule[]];
type Rule = { readonly period: Period; readonly count: number };

const countMax = 500;
const minuteUs = 60_000_000;
const dayUs = 1440 * minuteUs;
const lengthsUs = { minutely: minuteUs, hourly: 60 * minuteUs, daily: dayUs, weekly: 7 * dayUs };
const firstMondayUs = 4 * dayUs;
/** Many volumes are due at the same moment, and a controller takes time to fail over. */
const graceUs = 5 * minuteUs;

/** Undefined for `none`, and if every count is 0. */
export function parseSchedule(text: string): Schedule | undefined {
  const invalid = (cause: string) =>
    new Failure(
      'invalid',
      'bad-schedule',
      `The snapshot schedule '${text.slice(0, 100)}' ${cause}. Give the number to keep for any of ${periods.join(', ')}, as in hourly=24,daily=7, or none`,
    );
  const counts = new Map<Period, number>();
  for (const part of text === 'none' ? [] : text.split(',')) {
    const [, name, count] = /^\s*([a-z]+)=(\d+)\s*$/.exec(part) ?? [];
    const period = periods.find((one) => one === name);
    if (period === undefined) throw invalid('is not valid');
    if (counts.has(period)) throw invalid(`has ${period} twice`);
    counts.set(period, Number(count));
  }
  const [first, ...others] = periods
    .map((period) => ({ period, count: counts.get(period) ?? 0 }))
    .filter(({ count }) => count > 0);
  if (first === undefined) return undefined;
  if (countOf([first, ...others]) > countMax) throw invalid(`keeps more than ${countMax}`);
  return [first, ...others];
}

export const formatSchedule = (schedule: Schedule): string =>
  schedule.map(({ period, count }) => `${period}=${count}`).join(',');

/** The most snapshots that the schedule keeps. */
const countOf = (schedule: Schedule): number => schedule.reduce((sum, { count }) => sum + count, 0);

/** The start of the period after the one that contains `us`. */
function endOf(period: Period, us: number): number {
  if (period === 'monthly') {
    const date = new Date(Math.floor(us / 1000));
    return Date.UTC(date.getUTCFullYear(), date.getUTCMonth() + 1) * 1000;
  }
  const lengthUs = lengthsUs[period];
  return us - ((us - firstMondayUs) % lengthUs) + lengthUs;
}

/** When the snapshot after one taken at `us` is due. A month need not begin with a week. */
export const nextDueUs = (schedule: Schedule, us: number): number =>
  Math.min(...schedule.map(({ period }) => endOf(period, us)));

/** Whether a snapshot that was due at `dueUs` counts as missed if it does not exist at `us`. */
export const isMissed = (schedule: Schedule, dueUs: number, us: number): boolean =>
  us - dueUs >= (schedule[0].period === 'minutely' ? minuteUs : graceUs);

/**
 * The snapshots that no rule keeps. A rule keeps the first snapshot of each of its last periods
 * that have a snapshot, so time alone never removes a snapshot. The newest snapshot always stays.
 * So do snapshots dated in the future, which would otherwise displace all that are taken after a
 * wrong clock is corrected.
 */
export function planPruning<T extends { readonly created_at_us: number }>(
  schedule: Schedule,
  snapshots: readonly T[],
  nowUs: number,
): T[] {
  const past = snapshots
    .filter(({ created_at_us: us }) => us <= nowUs)
    .sort((a, b) => a.created_at_us - b.created_at_us);
  const kept = new Set(
    schedule.flatMap(({ period, count }) => {
      const groups = Map.groupBy(past, ({ created_at_us: us }) => endOf(period, us));
      return [...groups.values()].slice(-count).map(([first]) => first);
    }),
  );
  return past.slice(0, -1).filter((one) => !kept.has(one));
}
