/** Tracks the progress of a thread's background jobs, and estimates when each round ends. */
import type { Clock } from '../clock.ts';

export interface RoundProgress {
  /** Grows during a round. A smaller value than before starts a new round. */
  readonly done: number;
  /** May be a changing estimate. Without it no end is predicted. A fraction has the total 1. */
  readonly total?: number | undefined;
  /** What is counted, in the plural: `bytes`, `partitions`. Absent for a fraction. */
  readonly unit?: string | undefined;
  /** Why the job is waiting, such as `the devices are full`. */
  readonly pausedBecause?: string | undefined;
}

export interface JobName {
  /** The term that the manual uses: `scrub`, `garbage collection`. */
  readonly name: string;
  /** The resource, where the same job runs for several: `device 3`. */
  readonly subject?: string | undefined;
}

/** Times are in ISO 8601. */
export interface JobStatus extends JobName, Omit<RoundProgress, 'done'> {
  readonly state: 'running' | 'paused' | 'idle';
  readonly done?: number | undefined;
  /** When the round began, or when this process resumed it. */
  readonly startedAt?: string | undefined;
  readonly expectedEndAt?: string | undefined;
  /** When this process last completed a round. */
  readonly lastEndedAt?: string | undefined;
}

export interface JobTracker {
  /** `undefined` ends the round. Cheap enough to call after every step. */
  report(progress: RoundProgress | undefined): void;
  close(): void;
}

interface Sample {
  readonly atMs: number;
  readonly done: number;
}

interface Round {
  readonly startedMs: number;
  progress: RoundProgress;
  /** The rate is measured from `older`, which `newer` replaces once it is `rateWindowMs` old. */
  older: Sample;
  newer: Sample;
}

const rateWindowMs = 15 * 60_000;
const measuredMsMin = 2000;
/** A later end is not predicted: the job has all but stopped. */
const predictedMsMax = 10 * 365 * 86_400_000;
const jobsMax = 4096;

export class JobProgress {
  private readonly clock: Clock;
  private readonly jobs = new Set<Job>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  track(name: JobName): JobTracker {
    const job = new Job(name, this.clock);
    return {
      report: (progress) => {
        job.report(progress);
        if (this.jobs.size < jobsMax) this.jobs.add(job);
      },
      close: () => void this.jobs.delete(job),
    };
  }

  list(): JobStatus[] {
    return mergeJobs([...this.jobs].map((job) => job.status()));
  }
}

/** Merges the parts of a job, such as the scrubs of a device's stores. The slowest counts. */
export function mergeJobs(parts: readonly JobStatus[]): JobStatus[] {
  const groups = Map.groupBy(parts, ({ name, subject = '' }) => `${name}\n${subject}`);
  return [...groups.values()].map((group) => group.reduce(joined));
}

function joined(one: JobStatus, other: JobStatus): JobStatus {
  const lastEndedAt = ofBoth(one.lastEndedAt, other.lastEndedAt, later);
  if (other.state === 'idle') return { ...one, lastEndedAt };
  if (one.state === 'idle') return { ...other, lastEndedAt };
  const sum = (left: number, right: number) => left + right;
  return {
    ...one,
    state: one.state === other.state ? one.state : 'running',
    done: ofBoth(one.done, other.done, sum),
    total: ofBoth(one.total, other.total, sum),
    pausedBecause: one.pausedBecause ?? other.pausedBecause,
    startedAt: ofBoth(one.startedAt, other.startedAt, earlier),
    expectedEndAt: ofBoth(one.expectedEndAt, other.expectedEndAt, later),
    lastEndedAt,
  };
}

const later = (one: string, other: string) => (one > other ? one : other);
const earlier = (one: string, other: string) => (one < other ? one : other);

function ofBoth<T>(one: T | undefined, other: T | undefined, join: (one: T, other: T) => T) {
  return one === undefined || other === undefined ? undefined : join(one, other);
}

class Job {
  private readonly name: JobName;
  private readonly clock: Clock;
  private round: Round | undefined;
  private endedMs: number | undefined;

  constructor({ name, subject }: JobName, clock: Clock) {
    this.name = { name, subject };
    this.clock = clock;
  }

  report(progress: RoundProgress | undefined): void {
    const atMs = this.clock.monotonicMs();
    if (this.round !== undefined && (progress?.done ?? -1) < this.round.progress.done) {
      this.round = undefined;
      this.endedMs = atMs;
    }
    if (progress === undefined) return;
    const now = { atMs, done: progress.done };
    this.round ??= { startedMs: atMs, progress, older: now, newer: now };
    const { round } = this;
    // A pause must not lower the measured rate.
    if (round.progress.pausedBecause !== undefined) [round.older, round.newer] = [now, now];
    else if (atMs - round.newer.atMs >= rateWindowMs && now.done > round.newer.done)
      [round.older, round.newer] = [round.newer, now];
    round.progress = { ...progress };
  }

  status(): JobStatus {
    const { round } = this;
    const lastEndedAt = this.wallTime(this.endedMs);
    if (round === undefined) return { ...this.name, state: 'idle', lastEndedAt };
    const { done, total, unit, pausedBecause } = round.progress;
    return {
      ...this.name,
      state: pausedBecause === undefined ? 'running' : 'paused',
      done,
      total: total === undefined ? undefined : Math.max(total, done),
      unit,
      pausedBecause,
      startedAt: this.wallTime(round.startedMs),
      expectedEndAt: this.wallTime(expectedEndMs(round, this.clock.monotonicMs())),
      lastEndedAt,
    };
  }

  private wallTime(atMs: number | undefined): string | undefined {
    if (atMs === undefined) return undefined;
    return new Date(this.clock.nowUs() / 1000 + atMs - this.clock.monotonicMs()).toISOString();
  }
}

/** The rate is measured up to now, so the end of a job that is stuck recedes. */
function expectedEndMs({ progress, older }: Round, nowMs: number): number | undefined {
  const { done, total, pausedBecause } = progress;
  const measuredMs = nowMs - older.atMs;
  if (total === undefined || pausedBecause !== undefined) return undefined;
  if (measuredMs < measuredMsMin || done <= older.done) return undefined;
  const leftMs = (Math.max(total - done, 0) * measuredMs) / (done - older.done);
  return leftMs <= predictedMsMax ? nowMs + leftMs : undefined;
}
