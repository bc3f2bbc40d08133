/** Decides how many workers take connections, and in which proportions. Pure. */

import type { Random } from '#common';
import { sumOf } from '#common';

export interface Load {
  /** The event loop utilization of each worker that takes connections. */
  readonly utilizations: readonly number[];
  /** Active HTTP connections. */
  readonly clients: number;
  /** Work that loses nothing by running alone: long transfers, other nodes, background jobs. */
  readonly streams: number;
}

export interface ScalingLimits {
  readonly workersMin: number;
  readonly workersMax: number;
  readonly cores: number;
  /** How long an unused worker is kept. */
  readonly idleMs: number;
}

interface Trend {
  readonly sign: number;
  readonly sinceMs: number;
  workers: number;
}

const busyUtilization = 0.75;
const idleUtilization = 0.3;
const targetUtilization = 0.5;
const growAfterMs = 500;
const shrinkAfterMs = 3000;
/** Without requests it costs nothing to stay spread, and the next burst finds the workers ready. */
const pauseMsMax = 30_000;
/** After a pause, this much load shows whether it is light. A burst's clients connect sooner. */
const resumedMs = 1500;
/** A small request costs twice as much without others that share its commit and its wake-up. */
const clientsPerWorker = 4;
/** Utilization ends at 1, so the need is unknown. An excess is given up after `shrinkAfterMs`. */
const growthFactor = 8;

export class Scaling {
  private readonly limits: ScalingLimits;
  private quietMs = 0;
  private trend: Trend | undefined;

  constructor(limits: ScalingLimits) {
    this.limits = limits;
  }

  /** The number of workers that should take connections from now on. */
  next(load: Load, nowMs: number): number {
    const serving = load.utilizations.length;
    const wanted = this.wanted(load);
    const sign = Math.sign(wanted - serving);
    if (this.trend?.sign !== sign) this.trend = { sign, sinceMs: nowMs, workers: wanted };
    const workers = Math.max(this.trend.workers, wanted);
    this.trend.workers = workers;
    if (load.clients + load.streams === 0) this.quietMs = nowMs;
    if (!this.hasLasted(this.trend, nowMs)) return serving;
    this.trend = undefined;
    return workers;
  }

  /** A pause does not count as a light load, or the start of the next burst would end workers. */
  private hasLasted({ sign, sinceMs }: Trend, nowMs: number): boolean {
    if (sign > 0) return nowMs - sinceMs >= growAfterMs;
    const pauseMs = nowMs - this.quietMs < resumedMs ? Math.min(pauseMsMax, this.limits.idleMs) : 0;
    return nowMs - sinceMs >= Math.max(shrinkAfterMs, pauseMs);
  }

  private wanted({ utilizations, clients, streams }: Load): number {
    const { workersMin, workersMax, cores } = this.limits;
    const [serving, total] = [utilizations.length, sumOf(utilizations)];
    let needed = serving;
    if (total > serving * busyUtilization) needed = serving * growthFactor;
    else if (total < serving * idleUtilization) needed = Math.ceil(total / targetUtilization);
    const forClients = clients > 2 * clientsPerWorker ? Math.ceil(clients / clientsPerWorker) : 1;
    const useful = Math.max(forClients, Math.min(streams, cores - 1));
    return Math.max(workersMin, Math.min(needed, useful, workersMax));
  }
}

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

const tolerance = 0.1;
const stepMax = 1.5;
const weightMin = 0.01;

/**
 * Workers differ in their other work: rows and stores, volumes, and in the main thread background
 * jobs. The busier ones therefore get a smaller share of the connections, down to none.
 */
export function nextWeights(weights: readonly number[], utilizations: readonly number[]): number[] {
  const mean = sumOf(utilizations) / utilizations.length;
  if (mean < idleUtilization) return weights.map((weight) => Math.min(1, weight * stepMax));
  const next = weights.map((weight, worker) => {
    const factor = mean / (utilizations[worker] ?? mean);
    if (Math.abs(factor - 1) < tolerance) return weight;
    return weight * Math.min(stepMax, Math.max(1 / stepMax, factor ** 2));
  });
  const highest = Math.max(...next);
  return next.map((weight) => Math.max(weightMin, weight / highest));
}
