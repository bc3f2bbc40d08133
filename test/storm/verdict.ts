/** The verdict on a history: its violations, and the pauses of clients by kind of fault. */
import { sumOf } from '#common';
import { type FaultKind, faultKinds } from '../../cli/testbed/fault-kinds.ts';
import { Availability, type Interval, lengthOf } from './availability.ts';
import { checkRegisters } from './check-registers.ts';
import {
  type History,
  recordsOf,
  timeOf,
  type Violation,
  viaSharedAddress,
  type Wait,
} from './history.ts';

export const pauseKinds = ['s3Shared', 's3Member', 'nbd', 'login', 'cinder'] as const;
export type PauseKind = (typeof pauseKinds)[number];
export type PauseSeconds = Readonly<Record<PauseKind, number>>;

export interface FaultFigures {
  readonly fault: FaultKind;
  readonly rounds: number;
  readonly pauseSeconds: PauseSeconds;
  readonly recoverySeconds: number;
}

export interface Verdict {
  readonly passed: boolean;
  readonly seed: number;
  readonly seconds: number;
  readonly rounds: number;
  readonly reads: number;
  readonly acknowledgedWrites: number;
  readonly unknownWrites: number;
  readonly keys: number;
  readonly pauseSeconds: PauseSeconds;
  readonly pauseSecondsMax: Partial<PauseSeconds>;
  readonly faults: readonly FaultFigures[];
  /** The rounds in which the faults took the quorum of some partitions. */
  readonly withoutQuorum: readonly {
    readonly at: string;
    readonly faults: string;
    readonly seconds: number;
    /** The longest wait at the shared address, including the excused time. */
    readonly s3WaitSeconds: number;
  }[];
  readonly violations: readonly Omit<Violation, 'type'>[];
}

interface Pause extends Interval {
  readonly kind: PauseKind;
  readonly wait: Wait;
}

export const pauseNames: Readonly<Record<PauseKind, string>> = {
  s3Shared: 'S3 at the shared address',
  s3Member: 'S3 at a healthy member',
  nbd: 'NBD',
  login: 'logins',
  cinder: 'Cinder',
};

const s3Limits = { s3Shared: 5, s3Member: 5 };
/** The whole cloud's failover depends on the timeouts of Patroni, and is only reported. */
const storageOnlyLimits = { ...s3Limits, login: 30, cinder: 30 };

export function judge(history: History): Verdict {
  const { header } = history;
  const availability = new Availability(history);
  const pauses = pausesOf(history, availability);
  const rounds = recordsOf(history, 'round');
  const writes = recordsOf(history, 'write');
  const registers = checkRegisters(history);
  const pauseSecondsMax = header.storageOnly ? storageOnlyLimits : s3Limits;
  const violations = [
    ...recordsOf(history, 'violation'),
    ...registers.violations,
    ...longPauses(history, pauses, pauseSecondsMax),
  ].map(({ kind, text, evidence }) => ({ kind, text, evidence }));
  return {
    passed: violations.length === 0,
    seed: header.seed,
    seconds: secondsOf(recordsOf(history, 'end')[0]?.atMs ?? 0),
    rounds: rounds.length,
    reads: recordsOf(history, 'read').length,
    acknowledgedWrites: writes.filter(({ outcome }) => outcome === 'ok').length,
    unknownWrites: writes.filter(({ outcome }) => outcome === 'unknown').length,
    keys: registers.keys,
    pauseSeconds: longestOf(pauses),
    pauseSecondsMax,
    faults: faultKinds.flatMap((fault) => {
      const its = rounds.filter(({ kinds }) => kinds.includes(fault));
      const during = pauses.filter((pause) => its.some((round) => overlap(pause, round)));
      const recoverySeconds = secondsOf(maxOf(its.map(({ healedMs, endMs }) => endMs - healedMs)));
      const figures = { fault, rounds: its.length, pauseSeconds: longestOf(during) };
      return its.length === 0 ? [] : { ...figures, recoverySeconds };
    }),
    withoutQuorum: rounds.flatMap((round) => {
      const seconds = secondsOf(sumOf(availability.withoutQuorum(round).map(lengthOf)));
      const waits = pauses.filter(({ kind, wait }) => kind === 's3Shared' && overlap(wait, round));
      const s3WaitSeconds = secondsOf(maxOf(waits.map(({ wait }) => lengthOf(wait))));
      const at = timeOf(header, round.startMs);
      return seconds === 0 ? [] : { at, faults: round.text, seconds, s3WaitSeconds };
    }),
    violations,
  };
}

/** The longest pauses among the waits that have ended since then. */
export function pausesSince(history: History, sinceMs: number): PauseSeconds {
  const records = history.records.filter((one) => 'endMs' in one && one.endMs >= sinceMs);
  const recent = { header: history.header, records };
  return longestOf(pausesOf(recent, new Availability(history)));
}

function pausesOf(history: History, availability: Availability): Pause[] {
  return recordsOf(history, 'wait').map((wait) => {
    const s3Kind = wait.via === viaSharedAddress ? 's3Shared' : 's3Member';
    const kind = wait.service === 's3' ? s3Kind : wait.service;
    return { ...availability.pauseOf(wait), kind, wait };
  });
}

/** One violation for each round and kind of client: its longest pause. */
function longPauses(
  history: History,
  pauses: readonly Pause[],
  secondsMax: Partial<PauseSeconds>,
): Violation[] {
  const rounds = recordsOf(history, 'round');
  const roundOf = (pause: Pause) => rounds.find((round) => overlap(pause, round));
  const long = pauses
    .filter((pause) => lengthOf(pause) > 1000 * (secondsMax[pause.kind] ?? Infinity))
    .sort((one, other) => lengthOf(other) - lengthOf(one));
  const groups = Map.groupBy(long, (pause) => `${pause.kind} ${roundOf(pause)?.startMs}`);
  return [...groups.values()].flatMap(([pause]): Violation[] => {
    if (pause === undefined) return [];
    const { kind, wait, startMs } = pause;
    const where = [wait.bucket, `via ${wait.via}`].filter(Boolean).join(' ');
    const text = `${pauseNames[kind]} paused for ${secondsOf(lengthOf(pause))} s from ${timeOf(history.header, startMs)} (${where}), with ${roundOf(pause)?.text ?? 'no fault'}`;
    return [{ type: 'violation', kind: 'pause', text, evidence: wait.errors }];
  });
}

function longestOf(pauses: readonly Pause[]): PauseSeconds {
  const of = (kind: PauseKind) =>
    secondsOf(maxOf(pauses.filter((one) => one.kind === kind).map(lengthOf)));
  return {
    s3Shared: of('s3Shared'),
    s3Member: of('s3Member'),
    nbd: of('nbd'),
    login: of('login'),
    cinder: of('cinder'),
  };
}

const overlap = (one: Interval, other: Interval): boolean =>
  one.startMs < other.endMs && other.startMs < one.endMs;

const maxOf = (numbers: readonly number[]): number =>
  numbers.reduce((one, other) => Math.max(one, other), 0);

/** Rounded up to a tenth, so that a figure within its limit means that no pause exceeded it. */
export const secondsOf = (ms: number): number => Math.ceil(ms / 100) / 10;
