/** What resources would cost that nobody has yet, by the same sums as invoices. */
import type { UsageFacts, UsageKind } from '#cloud/usage';
import { Bill, monthStartUs, type Period } from './charge.ts';
import { Sum } from './exact.ts';
import type { PriceBook } from './price-book.ts';

export interface Wanted {
  readonly kind: UsageKind;
  readonly facts: UsageFacts;
  readonly count: number;
}

export interface Estimate {
  readonly hour: Sum;
  /** The present month from its beginning to its end. */
  readonly month: Sum;
}

const hourUs = 3_600_000_000;

export function estimateOf(book: PriceBook, wanted: readonly Wanted[], nowUs: number): Estimate {
  const fromUs = monthStartUs(nowUs);
  const within = (period: Period): Sum => {
    // By today's prices, whatever they were at its beginning. What is free may be used up, so it counts.
    const lines = book.lines.map((line) => ({ ...line, tiers: undefined }));
    const books = [{ ...book, lines, validFromUs: period.fromUs }];
    const total = new Sum();
    // Without tiers, equal resources cost the same.
    for (const { kind, facts, count } of wanted) {
      const bill = new Bill(books, period);
      bill.add({ kind, facts, resourceId: '', projectId: '', ...period });
      for (const { amount } of bill.done()) total.addAll(amount, BigInt(count));
    }
    return total;
  };
  return {
    hour: within({ fromUs, toUs: fromUs + hourUs }),
    month: within({ fromUs, toUs: monthStartUs(nowUs, 1) }),
  };
}
