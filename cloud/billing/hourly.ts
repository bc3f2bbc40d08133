/** The hourly cost of existing resources at current prices. */

import { listOpenUsage } from '#core/usage';
import type { BillingCore } from './core.ts';
import { estimateOf } from './money/estimate.ts';

/** High precision, because clients multiply this price. */
const digits = 9;

/** Servers are priced as running, whatever their state. Undefined without a price book. */
export async function hourlyPrice(
  core: BillingCore,
  ids: readonly string[],
): Promise<{ readonly amount: number; readonly currency: string } | undefined> {
  const book = await core.currentBook();
  if (book === undefined) return undefined;
  const spans = await listOpenUsage(core.state.db, ids);
  const resources = spans.map(({ kind, facts }) => ({
    kind,
    count: 1,
    facts: kind === 'server' ? { ...facts, state: 'running' } : facts,
  }));
  const { hour } = estimateOf(book, resources, core.nowUs());
  return { amount: Number(hour.text(digits)), currency: book.currency };
}
