/**
 * Simulates a scaling group's policies, alarms and schedules on past load.
 *
 * The total load of the real members is spread evenly over the simulated members. A new member is
 * assumed to serve as soon as it is created.
 */
import { badRequest } from '../failures.ts';
import { at, textOf } from '../template/value.ts';
import type { ValueMap } from '../template/value-types.ts';
import {
  adjustedSize,
  affordableSize,
  clampGroupSize,
  type Schedule,
} from '../types/heat/scaling.ts';

export interface Load {
  /** The start of the period. */
  readonly atUs: number;
  /** The total over all members, and the number of members. */
  readonly sum: number;
  readonly count: number;
}

export interface SimulatedAlarm {
  readonly policy: string;
  readonly rule: ValueMap;
  readonly load: readonly Load[];
}

export interface SimulatedPolicy {
  readonly name: string;
  readonly properties: ValueMap;
  readonly schedule: Schedule | undefined;
}

export interface ScalingScenario {
  readonly group: ValueMap;
  readonly policies: readonly SimulatedPolicy[];
  readonly watched: readonly SimulatedAlarm[];
  readonly count: number;
  readonly memberPrice: number | undefined;
  readonly fromUs: number;
  readonly toUs: number;
}

export interface ScalingOutcome {
  readonly changes: readonly {
    readonly atUs: number;
    readonly policy: string;
    readonly from: number;
    readonly to: number;
  }[];
  readonly memberHours: number;
}

const hourUs = 3_600_000_000;
/** For each schedule: one week of minutes. */
const timesMax = 10_080;

const compare: Readonly<Record<string, (value: number, threshold: number) => boolean>> = {
  gt: (value, threshold) => value > threshold,
  ge: (value, threshold) => value >= threshold,
  lt: (value, threshold) => value < threshold,
  le: (value, threshold) => value <= threshold,
  eq: (value, threshold) => value === threshold,
  ne: (value, threshold) => value !== threshold,
};

interface Moment {
  readonly atUs: number;
  readonly policy: string;
  /** Whether the policy fires, given the simulated number of members at that time. */
  acts(count: number): boolean;
  readonly isScheduled: boolean;
}

export function simulateScaling(scenario: ScalingScenario): ScalingOutcome {
  const { group, policies, watched, memberPrice, fromUs, toUs } = scenario;
  const moments = [
    ...watched.flatMap(momentsOf),
    ...policies.flatMap((policy) => timesOf(policy, fromUs, toUs)),
  ].sort((a, b) => a.atUs - b.atUs);
  const changes: ScalingOutcome['changes'][number][] = [];
  const scaledUs = new Map<string, number>();
  let groupScaledUs = Number.NEGATIVE_INFINITY;
  let count = scenario.count;
  let sinceUs = fromUs;
  let memberUs = 0;
  for (const { atUs, policy: name, acts, isScheduled } of moments) {
    const policy = policies.find((one) => one.name === name);
    if (policy === undefined || !acts(count) || atUs > toUs) continue;
    const rests = (properties: ValueMap, lastUs: number) =>
      atUs - lastUs < Number(at(properties, 'cooldown') ?? 0) * 1e6;
    const lastUs = scaledUs.get(name) ?? Number.NEGATIVE_INFINITY;
    if (!isScheduled && (rests(group, groupScaledUs) || rests(policy.properties, lastUs))) continue;
    const desired = clampGroupSize(adjustedSize(count, policy.properties), group);
    const next = clampGroupSize(
      Math.min(desired, affordableSize(count, memberPrice, group)),
      group,
    );
    if (next === count) continue;
    changes.push({ atUs, policy: name, from: count, to: next });
    memberUs += count * (atUs - sinceUs);
    [count, sinceUs, groupScaledUs] = [next, atUs, atUs];
    scaledUs.set(name, atUs);
  }
  memberUs += count * (toUs - sinceUs);
  return { changes, memberHours: memberUs / hourUs };
}

/** An alarm is evaluated after each period, and fires whenever its condition holds. */
function momentsOf({ policy, rule, load }: SimulatedAlarm): Moment[] {
  const periodUs = Number(at(rule, 'granularity')) * 1e6;
  const periodsMin = Number(at(rule, 'evaluation_periods') ?? 1);
  const holds = compare[textOf(at(rule, 'comparison_operator') ?? 'eq')];
  const threshold = Number(at(rule, 'threshold'));
  const isWhole = at(rule, 'aggregation_method') === 'sum';
  const most = at(rule, 'metric') === 'cpu_util' ? 100 : Number.POSITIVE_INFINITY;
  let inRow = 0;
  return load.map(({ atUs, sum }) => ({
    atUs: atUs + periodUs,
    policy,
    isScheduled: false,
    acts: (count) => {
      const value = isWhole ? sum : Math.min(most, count === 0 ? Number.NaN : sum / count);
      inRow = holds?.(value, threshold) === true ? inRow + 1 : 0;
      return inRow >= periodsMin;
    },
  }));
}

function timesOf({ name, schedule }: SimulatedPolicy, fromUs: number, toUs: number): Moment[] {
  const moments: Moment[] = [];
  let ms = schedule?.last(toUs / 1e3);
  while (ms !== undefined && ms * 1e3 >= fromUs) {
    if (moments.length >= timesMax)
      throw badRequest(`${name} triggers too often to be replayed. Choose fewer days`);
    moments.push({ atUs: ms * 1e3, policy: name, isScheduled: true, acts: () => true });
    ms = schedule?.last(ms - 2_000);
  }
  return moments;
}

export const memberHoursOf = ({ rule, load }: SimulatedAlarm): number =>
  (load.reduce((sum, { count }) => sum + count, 0) * Number(at(rule, 'granularity'))) / 3_600;
