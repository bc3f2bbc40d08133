/** Cost estimates for planned resources, calculated like invoices. */
import type { UsageFacts, UsageKind } from '#core/usage';
import { Bill, monthStartUs, type Period } from './charge.ts';
import { Sum } from './exact.ts';
import type { PriceBook } from './price-book.ts';

export interface ResourceToEstimate {
  readonly kind: UsageKind;
  readonly facts: UsageFacts;
  readonly count: number;
}

export interface Estimate {
  readonly hour: Sum;
  readonly month: Sum;
}

const hourUs = 3_600_000_000;

export function estimateOf(
  book: PriceBook,
  resources: readonly ResourceToEstimate[],
  nowUs: number,
): Estimate {
  const fromUs = monthStartUs(nowUs);
  const within = (period: Period): Sum => {
    // Uses current prices for the whole month, and ignores free amounts, which may be used up.
    const lines = book.lines.map((line) => ({ ...line, tiers: undefined }));
    const books = [{ ...book, lines, validFromUs: period.fromUs }];
    const total = new Sum();
    // Without tiers, equal resources cost the same.
    for (const { kind, facts, count } of resources) {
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
