/** What resources that are there cost an hour, by today's prices. */
import type { BillingCore } from './core.ts';
import { estimateOf } from './money/estimate.ts';

/** Digits of a price that is multiplied. */
const digits = 9;

/** Servers count as running, whatever they do at the moment. Undefined where nothing has a price. */
export async function hourlyPrice(
  core: BillingCore,
  ids: readonly string[],
): Promise<{ readonly amount: number; readonly currency: string } | undefined> {
  const book = await core.presentBook();
  if (book === undefined) return undefined;
  const spans = await core.usedNow(ids);
  const wanted = spans.map(({ kind, facts }) => ({
    kind,
    count: 1,
    facts: kind === 'server' ? { ...facts, state: 'running' } : facts,
  }));
  const { hour } = estimateOf(book, wanted, core.nowUs());
  return { amount: Number(hour.text(digits)), currency: book.currency };
}
