/** PromQL aggregation operators. */
import { invalid } from '../failures.ts';
import { costs } from '../work/costs.ts';
import type { LabelSets } from './label-sets.ts';
import { nameLabel, only, type Sample, without } from './series.ts';
import type { Grouping } from './tree.ts';
import { best, exactSum, quantileOf, variance } from './windows.ts';

type Together = (values: readonly number[], parameter: number) => number;

const together: Readonly<Record<string, Together>> = {
  sum: exactSum,
  avg: (values) => exactSum(values) / values.length,
  count: (values) => values.length,
  group: () => 1,
  min: (values) => best(values, (a, b) => a < b),
  max: (values) => best(values, (a, b) => a > b),
  stdvar: variance,
  stddev: (values) => Math.sqrt(variance(values)),
  quantile: quantileOf,
};

const costly = new Set(['topk', 'bottomk', 'quantile', 'count_values']);

export function evaluateAggregation(
  { op, grouping }: { readonly op: string; readonly grouping: Grouping },
  samples: readonly Sample[],
  parameter: number | string | undefined,
  sets: LabelSets,
): readonly Sample[] {
  const { by, labels: names } = grouping;
  const groupOf = sets.relabel(
    grouping,
    names.length,
    () => (labels) => (by ? only(labels, names) : without(labels, [...names, nameLabel])),
  );
  const isCostly = costly.has(op);
  sets.budget.charge(samples.length * (isCostly ? 2 * costs.groupedSample : costs.sample));
  const results: Sample[] = [];
  for (const [labels, group] of Map.groupBy(samples, (sample) => groupOf(sample.labels))) {
    sets.budget.charge(costs.groupedSample);
    if (op === 'topk' || op === 'bottomk')
      for (const one of extremes(group, op === 'topk', Number(parameter))) results.push(one);
    else if (op === 'count_values')
      for (const one of counted(group, sets.nameless(labels), String(parameter)))
        results.push({ labels: sets.intern(one.labels), value: one.value });
    else {
      const reduce = Object.hasOwn(together, op) ? together[op] : undefined;
      if (reduce === undefined)
        throw invalid(
          `The PromQL aggregation ${op} is not implemented. Rewrite the query without it`,
        );
      results.push({
        labels,
        value: reduce(
          group.map(({ value }) => value),
          Number(parameter),
        ),
      });
    }
  }
  return results;
}

function extremes(group: readonly Sample[], isTop: boolean, count: number): readonly Sample[] {
  const sign = isTop ? -1 : 1;
  const sorted = group.toSorted((a, b) => {
    if (Number.isNaN(a.value)) return Number.isNaN(b.value) ? 0 : 1;
    if (Number.isNaN(b.value)) return -1;
    return a.value === b.value ? 0 : a.value < b.value ? -sign : sign;
  });
  return sorted.slice(0, Math.max(0, Math.trunc(count)));
}

function* counted(group: readonly Sample[], own: Sample['labels'], name: string): Iterable<Sample> {
  for (const [value, some] of Map.groupBy(group, ({ value }) => numberText(value)))
    yield { labels: { ...own, [name]: value }, value: some.length };
}

export function numberText(value: number): string {
  if (Number.isNaN(value)) return 'NaN';
  if (!Number.isFinite(value)) return value > 0 ? '+Inf' : '-Inf';
  return Object.is(value, -0) ? '-0' : String(value).replace(/e([+-])(\d)$/, 'e$10$2');
}
