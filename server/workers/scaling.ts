/**
 * Decides how many workers take connections. Pure.
 *
 * Under load, every change is a trial:
 *
 * 1. Measure the rate with the present workers.
 * 2. Try more if they are saturated and cores are idle. Otherwise try fewer.
 * 3. Keep more workers only if the rate rose, and fewer unless it fell.
 * 4. Wait twice as long before the next trial in that direction, unless this one made progress.
 *
 * Workers that are mostly idle are given up without a trial.
 */

import type { Random } from '#common';
import { sumOf } from '#common';

export interface Load {
  /** The event loop utilization of each worker that takes connections. */
  readonly utilizations: readonly number[];
  /** Active HTTP connections. */
  readonly clients: number;
  /** Work that loses nothing by running alone: long transfers, other nodes, background jobs. */
  readonly streams: number;
  /** Requests and their bytes since the process started, in units of a small request. */
  readonly work: number;
  readonly idleCores: number;
  /** Stores are being created or rows are moving, so new workers cannot show their gain yet. */
  readonly isSettling: boolean;
}

export interface ScalingLimits {
  readonly workersMin: number;
  readonly workersMax: number;
  /** How long an unused worker is kept. */
  readonly idleMs: number;
}

/** The averages of one measurement. */
interface Period {
  readonly rate: number;
  readonly utilization: number;
}

type Direction = 'more' | 'fewer';

interface Trial {
  readonly direction: Direction;
  readonly from: number;
  readonly to: number;
  /** With `from` workers. */
  readonly rate: number;
  /** The periods in which nothing was settling. */
  calmPeriods: number;
  /** The periods in which the added workers still waited for connections. */
  waitedPeriods: number;
}

/** The trials of one direction since the last that made progress. */
interface Backoff {
  readonly trials: number;
  readonly endedMs: number;
  readonly rate: number;
}

const busyUtilization = 0.75;
export const idleUtilization = 0.3;
const targetUtilization = 0.5;
const shrinkAfterMs = 3000;
/** Without requests it costs nothing to stay spread, and the next burst finds the workers ready. */
const pauseMsMax = 30_000;
/** After a pause, this much load shows whether it is light. A burst's clients connect sooner. */
const resumedMs = 1500;
/** A small request costs twice as much without others that share its commit and its wake-up. */
const clientsPerWorker = 4;
/** Two workers often do less than one where seven do more, so a trial takes a large step. */
const growthFactor = 8;

const periodMs = 1000;
/** Ratios of rates that keep more workers. A small gain must last more periods to be no noise. */
const gains = [
  { ratio: 1.3, lasting: 2 },
  { ratio: 1.1, lasting: 4 },
];
/** The ratio that keeps fewer workers. Its distance from a gain prevents oscillation. */
const retainedMin = 0.96;
/** Below this ratio, a trial of fewer workers ends after one period. */
const collapsedRatio = 0.6;
const rememberedPeriods = 15;
/** New workers run unoptimized code for their first seconds. */
const calmPeriodsMax = 8;
const periodsMax = 30;
/** A worker below this utilization has no connection, and costs little. */
const unusedUtilization = 0.1;
const waitedPeriodsMax = 300;
const firstWaitMs = 15_000;
const waitMsMax = 480_000;
/** A rate that differs by this factor is another load, for which the wait is shorter. */
const otherLoadRatio = 1.5;
const otherLoadWaitShare = 1 / 8;

export class Scaling {
  private readonly limits: ScalingLimits;
  private serving = 0;
  /** Since the number of workers last changed. */
  private periods: Period[] = [];
  private measuring = { sinceMs: 0, work: 0, utilizations: [] as number[] };
  private trial: Trial | undefined;
  private readonly backoffs = new Map<Direction, Backoff>();
  private lastKept: Direction | undefined;
  private light: { readonly sinceMs: number; workers: number } | undefined;
  private quietMs = 0;
  private revertedMs = Number.NEGATIVE_INFINITY;
  /** The rate at which the present workers were last compared with far fewer. */
  private confirmedRate = 0;

  constructor(limits: ScalingLimits) {
    this.limits = limits;
  }

  /** The number of workers that should take connections from now on. */
  next(load: Load, nowMs: number): number {
    const serving = load.utilizations.length;
    if (serving < this.limits.workersMin) return this.limits.workersMin;
    if (load.clients + load.streams === 0) this.quietMs = nowMs;
    if (serving !== this.serving) this.restart(load, nowMs);
    const hasPeriod = this.measure(load, nowMs);
    if (this.trial !== undefined) return hasPeriod ? this.judge(this.trial, load, nowMs) : serving;
    const needed = this.neededIfLight(load, nowMs);
    if (needed < serving) {
      this.lastKept = undefined;
      return needed;
    }
    if (hasPeriod) this.trial = this.planTrial(load, nowMs);
    return this.trial?.to ?? serving;
  }

  private restart({ utilizations, work }: Load, nowMs: number): void {
    this.serving = utilizations.length;
    this.periods = [];
    this.measuring = { sinceMs: nowMs, work, utilizations: [] };
    this.light = undefined;
  }

  /** True if a period has ended. */
  private measure({ work, utilizations }: Load, nowMs: number): boolean {
    const { measuring } = this;
    measuring.utilizations.push(meanOf(utilizations));
    if (nowMs - measuring.sinceMs < periodMs) return false;
    const rate = (work - measuring.work) / (nowMs - measuring.sinceMs);
    const period = { rate, utilization: meanOf(measuring.utilizations) };
    this.periods = [...this.periods, period].slice(-periodsMax);
    this.measuring = { sinceMs: nowMs, work, utilizations: [] };
    return true;
  }

  private planTrial(load: Load, nowMs: number): Trial | undefined {
    const recent = this.periods.slice(-2);
    const utilization = Math.min(...recent.map((period) => period.utilization));
    if (recent.length < 2 || utilization < idleUtilization) return undefined;
    const [from, rate] = [this.serving, meanOf(recent.map((period) => period.rate))];
    const { workersMin, workersMax } = this.limits;
    const useful = usefulWorkers(load);
    // Successive trials alternate between a large step and a smaller one.
    const isSmall = (one: Direction) => (this.backoffs.get(one)?.trials ?? 0) % 2 === 1;
    const most = Math.min(
      workersMax,
      useful,
      from * growthFactor,
      from + Math.floor(load.idleCores),
    );
    if (utilization > busyUtilization && most > from && this.isDue('more', rate, nowMs)) {
      const to = isSmall('more') ? Math.ceil((from + most) / 2) : most;
      // A load that alternates between cheap and costly requests must not pass for a gain.
      const best = Math.max(rate, bestRateOf(this.periods.slice(-rememberedPeriods)));
      return { direction: 'more', from, to, rate: best, calmPeriods: 0, waitedPeriods: 0 };
    }
    // Long transfers would leave the removed workers late, and return to them late.
    if (from === workersMin || movesSlowly(load) || !this.isDue('fewer', rate, nowMs))
      return undefined;
    // Taking back a whole step of growth delays requests, so it is tried once for each load.
    const isDoubted =
      this.confirmedRate === 0 || (!isSmall('fewer') && differ(rate, this.confirmedRate));
    if (isDoubted) this.confirmedRate = rate;
    const share = isDoubted ? 1 / growthFactor : isSmall('fewer') ? 3 / 4 : 1 / 2;
    const to = Math.max(workersMin, Math.min(useful, Math.floor(from * share)));
    return { direction: 'fewer', from, to, rate, calmPeriods: 0, waitedPeriods: 0 };
  }

  private isDue(direction: Direction, rate: number, nowMs: number): boolean {
    // The rate is low for a while after a change, which would flatter the next trial.
    if (nowMs - this.revertedMs < firstWaitMs) return false;
    const backoff = this.backoffs.get(direction);
    if (backoff === undefined) return true;
    const waitMs = Math.min(waitMsMax, firstWaitMs * 2 ** (backoff.trials - 1));
    const dueMs = differ(rate, backoff.rate)
      ? Math.max(firstWaitMs, waitMs * otherLoadWaitShare)
      : waitMs;
    return nowMs - backoff.endedMs >= dueMs;
  }

  private judge(trial: Trial, load: Load, nowMs: number): number {
    if (trial.waitedPeriods < waitedPeriodsMax && awaitsConnections(trial, load)) {
      trial.waitedPeriods += 1;
      this.periods = this.periods.slice(-calmPeriodsMax);
    } else if (!load.isSettling) trial.calmPeriods += 1;
    // The workers of a trial may have failed to start.
    const isKept = this.serving === trial.to && verdictOn(trial, this.periods);
    if (isKept === undefined) return trial.to;
    const { direction } = trial;
    const rate = isKept ? (this.periods.at(-1)?.rate ?? 0) : trial.rate;
    const backOff = (one: Direction, more: number) => {
      const trials = Math.max(1, (this.backoffs.get(one)?.trials ?? 0) + more);
      this.backoffs.set(one, { trials, endedMs: nowMs, rate });
    };
    const isReversal = this.lastKept !== undefined && this.lastKept !== direction;
    if (isKept && !isReversal) this.backoffs.delete(direction);
    else backOff(direction, 1);
    if (isKept) {
      this.lastKept = direction;
      if (direction === 'more') this.confirmedRate = 0;
      backOff(direction === 'more' ? 'fewer' : 'more', 0);
    }
    if (!isKept) this.revertedMs = nowMs;
    this.trial = undefined;
    return isKept ? trial.to : trial.from;
  }

  /** A pause does not count as a light load, or the start of the next burst would end workers. */
  private neededIfLight({ utilizations }: Load, nowMs: number): number {
    const { workersMin, idleMs } = this.limits;
    if (meanOf(utilizations) >= idleUtilization) {
      this.light = undefined;
      return this.serving;
    }
    this.light ??= { sinceMs: nowMs, workers: workersMin };
    const needed = Math.ceil(sumOf(utilizations) / targetUtilization);
    this.light.workers = Math.max(this.light.workers, needed);
    const pauseMs = nowMs - this.quietMs < resumedMs ? Math.min(pauseMsMax, idleMs) : 0;
    if (nowMs - this.light.sinceMs < Math.max(shrinkAfterMs, pauseMs)) return this.serving;
    const { workers } = this.light;
    this.light = undefined;
    return workers;
  }
}

/** A connection moves only between requests, so long transfers follow every change late. */
const movesSlowly = ({ clients, streams }: Load): boolean => 2 * streams > clients;

function awaitsConnections({ from }: Trial, load: Load): boolean {
  const { utilizations } = load;
  return (
    movesSlowly(load) &&
    Math.max(...utilizations) > busyUtilization &&
    utilizations.slice(from).some((utilization) => utilization < unusedUtilization)
  );
}

/** Whether to keep the change, or undefined to measure on. Connections move in the first period. */
function verdictOn(trial: Trial, periods: readonly Period[]): boolean | undefined {
  if (trial.direction === 'fewer') {
    const recent = periods.slice(-2);
    // Otherwise the load has fallen meanwhile.
    const isLoaded = recent.some(({ utilization }) => utilization >= targetUtilization);
    const ratio = isLoaded ? meanOf(recent.map(({ rate }) => rate)) / trial.rate : 1;
    if (periods.length > recent.length) return ratio >= retainedMin;
    return ratio < collapsedRatio ? false : undefined;
  }
  const hasGained = ({ ratio, lasting }: (typeof gains)[number]) =>
    periods.length > lasting &&
    periods.slice(-lasting).every(({ rate }) => rate > trial.rate * ratio);
  if (gains.some(hasGained)) return true;
  return trial.calmPeriods < calmPeriodsMax && periods.length < periodsMax ? undefined : false;
}

/** The highest rate that lasted for two periods. */
function bestRateOf(periods: readonly Period[]): number {
  return Math.max(...periods.map(({ rate }, at) => Math.min(rate, periods[at - 1]?.rate ?? 0)));
}

function usefulWorkers({ clients, streams }: Load): number {
  const forClients = clients > 2 * clientsPerWorker ? Math.ceil(clients / clientsPerWorker) : 1;
  return Math.max(forClients, streams);
}

const differ = (a: number, b: number): boolean => Math.max(a / b, b / a) > otherLoadRatio;

const meanOf = (values: readonly number[]): number => sumOf(values) / values.length;

/** For fault tests, whose load is too light to start a worker. */
export function cycling(
  workersMax: number,
  everyMs: number,
  random: Random,
): Pick<Scaling, 'next'> {
  let nextMs: number | undefined;
  return {
    next: ({ utilizations: { length: serving } }, nowMs) => {
      nextMs ??= nowMs + random.below(everyMs);
      if (nowMs < nextMs) return serving;
      nextMs = nowMs + everyMs;
      return serving > 1 ? 1 : 2 + random.below(workersMax - 1);
    },
  };
}
