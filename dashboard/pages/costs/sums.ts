/** Sums and ordering of costs. */
import type { Cost, MonthOfCosts, PriceBook } from '../../api/usage/prices.ts';

/** `2026-01`, the present month first. */
export const monthsUntil = (now: Date, count: number): readonly string[] =>
  Array.from({ length: count }, (_, back) =>
    new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - back)).toISOString().slice(0, 7),
  );

export type CostFilter = Partial<Pick<Cost, 'kind' | 'group'>>;

const matching = (costs: readonly Cost[], { kind, group }: CostFilter) =>
  costs
    .filter((one) => kind === undefined || one.kind === kind)
    .filter((one) => group === undefined || one.group === group);

/** Only for sorting, since it ignores the currency. */
export const amountOf = (costs: readonly Cost[], filter: CostFilter = {}): number =>
  matching(costs, filter).reduce((sum, { amount }) => sum + amount, 0);

/** One sum for each currency in which something was charged. */
export const sumsOf = (costs: readonly Cost[], filter: CostFilter = {}) =>
  [...Map.groupBy(matching(costs, filter), ({ currency }) => currency)]
    .map(([currency, some]) => ({ currency, amount: amountOf(some) }))
    .filter(({ amount }) => amount !== 0);

/** Highest cost first, by the latest month in which the groups differ. */
export function groupsIn(months: readonly MonthOfCosts[]): readonly string[] {
  const all = new Set(months.flatMap(({ costs }) => costs.map(({ group }) => group)));
  const amounts = new Map(
    [...all].map((group) => [group, months.map(({ costs }) => amountOf(costs, { group }))]),
  );
  return [...all].toSorted((a, b) => {
    const [left = [], right = []] = [amounts.get(a), amounts.get(b)];
    const at = left.findIndex((amount, month) => amount !== right[month]);
    return at < 0 ? 0 : (right[at] ?? 0) - (left[at] ?? 0);
  });
}

/** The currency of the current price book, or else of the first future price book. */
export const currencyIn = (
  books: readonly Pick<PriceBook, 'currency' | 'valid_from'>[],
  nowMs: number,
): string =>
  (books.findLast((book) => Date.parse(book.valid_from) <= nowMs) ?? books[0])?.currency ?? '';

/** Leaves out one group, and the months before the first cost. The present month stays. */
export function billedMonths(
  all: readonly MonthOfCosts[],
  hidden: string | undefined,
): MonthOfCosts[] {
  const months = all.map(({ id, costs }) => ({
    id,
    costs: costs.filter(({ group }) => group !== hidden),
  }));
  return months.slice(0, months.findLastIndex(({ costs }) => costs.length > 0) + 1 || 1);
}
