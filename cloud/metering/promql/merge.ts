/** Merges metrics that map to the same labels, such as `a.b` and `a_b`, into one series. */
import type { Budget } from '#common';
import { inOrder } from '../store/block.ts';
import { costs } from '../work/costs.ts';
import type { Series } from './series.ts';

export function mergeEqualSeries(equals: readonly Series[], budget: Budget): Series {
  const [first] = equals;
  if (first !== undefined && equals.length === 1) return first;
  for (const { times } of equals) budget.charge(times.length * 2 * costs.groupedSample);
  const { times, values } = inOrder({
    times: equals.flatMap((one) => one.times),
    values: equals.flatMap((one) => one.values),
  });
  return {
    labels: first?.labels ?? {},
    times,
    values: values.map((value) => value ?? Number.NaN),
    staleTimes: equals.flatMap((one) => one.staleTimes ?? []).sort((a, b) => a - b),
  };
}
