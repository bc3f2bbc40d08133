/** Lists stored price books that fail validation, except superseded ones, which cannot be fixed. */
import type { SuspectDocument } from '#common';
import type { BillingCore } from './core.ts';
import { priceBookProblems } from './money/check-price-book.ts';
import { parsePriceBook } from './money/price-book.ts';

export async function* invalidPriceBooks(
  core: BillingCore,
  signal: AbortSignal,
): AsyncIterable<SuspectDocument> {
  const books = core.db.selectFrom('billing_price_book').selectAll().orderBy('version', 'desc');
  let row = await books.limit(1).executeTakeFirst();
  while (row !== undefined && !signal.aborted) {
    const problems = priceBookProblems(row.text, parsePriceBook(row.text));
    if (problems.length > 0)
      yield {
        resource: `Price book ${row.version}`,
        cause: problems.join('. '),
        remedy: 'add a corrected price book that begins on a later day: docs/operator/billing.md',
      };
    if (row.valid_from_us <= core.nowUs()) return;
    row = await books.where('version', '<', row.version).limit(1).executeTakeFirst();
  }
}
