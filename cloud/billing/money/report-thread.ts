/**
 * The task that rates usage for a report. It runs in a pool thread, so it imports no API or
 * database.
 */

import type { TaskContext } from '#common';
import type { UsageSpan } from '#core/usage';
import { Bill, type Charge, type Period } from './charge.ts';
import { Sum, type Terms } from './exact.ts';
import type { PriceBook } from './price-book.ts';

export type Filters = ReadonlyMap<string, ReadonlySet<string>>;

export interface RatingQuery {
  readonly books: readonly PriceBook[];
  readonly period: Period;
  readonly filters: Filters;
}

export type LabelledSpan = UsageSpan & { readonly label?: string | undefined };

export interface UsageSource {
  /** Sorted by kind, resource and time. */
  spans(limit: number, after: UsageSpan | undefined): Promise<readonly LabelledSpan[]>;
}

/** A charge that can pass between threads. */
export type PlainCharge = Omit<Charge, 'amount' | 'quantity'> & {
  readonly amount: Terms;
  readonly quantity: Terms;
};

const pageSpans = 5_000;
const spanCost = 10;

export async function priceUsage(
  { books, period, filters }: RatingQuery,
  { budget, host }: TaskContext<UsageSource>,
): Promise<readonly PlainCharge[]> {
  const bill = new Bill(books, period, budget);
  for (let after: UsageSpan | undefined, more = period.fromUs < period.toUs; more;) {
    const limit = Math.min(pageSpans, Math.floor(budget.valuesLeft / spanCost) + 1);
    const spans = await host.spans(limit, after);
    budget.charge(spans.length * spanCost);
    for (const span of spans) bill.add(span, span.label, isShown(span, filters));
    after = spans.at(-1);
    more = spans.length === limit;
  }
  return bill
    .done()
    .map((one) => ({ ...one, amount: one.amount.terms, quantity: one.quantity.terms }));
}

export const chargeOf = (plain: PlainCharge): Charge => ({
  ...plain,
  amount: Sum.of(plain.amount),
  quantity: Sum.of(plain.quantity),
});

function isShown({ facts, kind, resourceId, projectId }: UsageSpan, filters: Filters): boolean {
  if (filters.size === 0) return true;
  const values: Readonly<Record<string, unknown>> = {
    ...facts,
    type: kind,
    id: resourceId,
    project_id: projectId,
  };
  return [...filters].every(
    ([name, allowed]) => name in values && allowed.has(String(values[name])),
  );
}
