/** What `status` and `pileus clock` say about clocks. */
import { advice } from '../advice/advice.ts';
import type { Timekeeper } from './timekeeper.ts';

/** A part of `status`. */
export interface ClockProblems {
  readonly outages?: readonly string[];
  readonly notes?: readonly string[];
}

/** How far a machine's system clock is ahead of the trusted time. */
export interface ClockOffset {
  readonly name: string;
  readonly offsetSeconds: number;
}

const held = 'Expiry, lifecycle rules, object locks and other deletions by time';
const confirm = advice('confirm-clock', {});
const correct = 'correct its system clock, and keep it right with NTP (docs/operator/clocks.md)';
/** A smaller step delays deletions by too little to count as a fault. */
const harmlessUsMax = 60_000_000;
const units = [
  ['days', 86_400],
  ['hours', 3_600],
  ['minutes', 60],
] as const;

/** As in `8 days ahead of`. */
export function renderOffset(offsetUs: number): string {
  return `${renderSpan(offsetUs)} ${offsetUs < 0 ? 'behind' : 'ahead of'}`;
}

function renderSpan(spanUs: number): string {
  const seconds = Math.abs(spanUs) / 1e6;
  const [unit, length] = units.find(([, one]) => seconds >= 2 * one) ?? ['seconds', 1];
  return `${Math.round(seconds / length)} ${unit}`;
}

export function wrongClockProblem(machine: string, offsetUs: number): string {
  return `the clock of ${machine} is ${renderOffset(offsetUs)} the cluster's time, which it uses instead. Remedy: ${correct}`;
}

export function singleMachineProblems(keeper: Timekeeper): ClockProblems {
  const { history } = keeper.check();
  if (keeper.isConfirmed) return {};
  if (history === 'gap') return { notes: [gapNote(keeper.offsetUs)] };
  const text = `system clock has jumped, and is ${renderOffset(keeper.offsetUs)} the last confirmed time. ${held} follow the earlier of the two. Remedy: correct the clock, or ${confirm}`;
  return Math.abs(keeper.offsetUs) > harmlessUsMax
    ? { outages: [`the ${text}`] }
    : { notes: [`The ${text}`] };
}

export function gapNote(offsetUs: number): string {
  return `By the system clock, this cloud was stopped for ${renderSpan(offsetUs)}. ${held} do not count that time until NTP confirms the clock. Without NTP, ${confirm}`;
}

/** All members report the same text, so `status` shows it once. */
export const unconfirmedClusterProblem = `the cluster's time is not confirmed, because the clocks of most members have jumped or disagree. ${held} follow the last confirmed time. Remedy: correct the clocks, or ${confirm}`;
