/** Decides in which proportions the serving workers take connections. Pure. */
import { sumOf } from '#common';
import { idleUtilization } from './scaling.ts';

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
