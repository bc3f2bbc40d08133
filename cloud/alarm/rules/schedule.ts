/** Time constraints: the windows in which an alarm is evaluated. */
import { Cron } from 'croner';
import { LRUCache } from 'lru-cache';
import Type, { type Static } from 'typebox';
import { upToEntries } from '#common/memory/cache-limit';
import { closedObject } from '#core/api';
import { invalid } from '../failures.ts';

const secondsMax = 31_536_000;

export const timeConstraint = closedObject({
  name: Type.String({ minLength: 1, maxLength: 255 }),
  description: Type.Optional(Type.String({ maxLength: 1_024 })),
  /** A cron expression. */
  start: Type.String({ minLength: 1, maxLength: 128 }),
  duration: Type.Integer({ minimum: 0, maximum: secondsMax }),
  timezone: Type.String({ maxLength: 64, default: '' }),
});
export type TimeConstraint = Static<typeof timeConstraint>;

const cronOf = ({ start, timezone }: TimeConstraint): Cron =>
  new Cron(start, { paused: true, timezone: timezone === '' ? 'UTC' : timezone });

export function checkConstraint(constraint: TimeConstraint): TimeConstraint {
  const { start, duration, timezone } = constraint;
  try {
    new Intl.DateTimeFormat('en', { timeZone: timezone === '' ? 'UTC' : timezone });
  } catch (error) {
    if (error instanceof RangeError) throw invalid(`Timezone ${timezone} is not valid`);
    throw error;
  }
  try {
    cronOf(constraint).nextRun();
  } catch (error) {
    throw invalid(`Invalid input for field/attribute start: ${String(error).slice(0, 200)}`);
  }
  const description = `Time constraint at ${start} lasting for ${duration} seconds`;
  return { ...constraint, description: constraint.description ?? description };
}

/** A schedule's latest start, and the interval during which it remains the latest. */
interface LastStart {
  readonly atMs: number;
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Searching a sparse schedule takes milliseconds, and is needed for every period and event. */
const lastStarts = new LRUCache<string, LastStart>(upToEntries(50_000));

function lastStartMs(constraint: TimeConstraint, nowMs: number): number {
  const key = `${constraint.timezone} ${constraint.start}`;
  const known = lastStarts.get(key);
  if (known !== undefined && known.fromMs <= nowMs && nowMs < known.untilMs) return known.atMs;
  const cron = cronOf(constraint);
  // A window that starts exactly now counts.
  const [last] = cron.previousRuns(1, new Date(nowMs + 1_000));
  const atMs = last?.getTime() ?? Number.NEGATIVE_INFINITY;
  const nextMs = cron.nextRun(new Date(nowMs))?.getTime() ?? Number.POSITIVE_INFINITY;
  lastStarts.set(key, { atMs, fromMs: nowMs, untilMs: nextMs - 1_000 });
  return atMs;
}

export function isWithinTimeConstraints(
  constraints: readonly TimeConstraint[],
  nowUs: number,
): boolean {
  const nowMs = Math.trunc(nowUs / 1_000);
  return (
    constraints.length === 0 ||
    constraints.some((one) => nowMs <= lastStartMs(one, nowMs) + one.duration * 1_000)
  );
}
