/** Different metrics can have the same labels, such as `a.b` and `a_b` of one resource. A query sees them as one series. */
import { inOrder } from '../store/block.ts';
import type { Series } from './series.ts';

export function merged(equals: readonly Series[]): Series {
  const [first] = equals;
  if (first !== undefined && equals.length === 1) return first;
  const { times, values } = inOrder({
    times: equals.flatMap((one) => one.times),
    values: equals.flatMap((one) => one.values),
  });
  return {
    ...{ labels: first?.labels ?? {}, times },
    values: values.map((value) => value ?? Number.NaN),
    staleTimes: equals.flatMap((one) => one.staleTimes ?? []).sort((a, b) => a - b),
  };
}
