/** Which price books an invoice depends on. It is recomputed from them, so they are final. */
import type { Db } from '../core.ts';
import type { PriceBookRow } from '../tables.ts';
import { monthOf } from './content.ts';

export const listBooks = (db: Db): Promise<PriceBookRow[]> =>
  db.selectFrom('billing_price_book').selectAll().orderBy('version').execute();

/** By version, the first invoice that uses the price book. A cancelled invoice counts too. */
export async function invoicesOfBooks(
  db: Db,
  books: readonly PriceBookRow[],
): Promise<ReadonlyMap<number, number>> {
  const invoices = await db
    .selectFrom('billing_invoice')
    .select((select) => ['month', 'price_book', select.fn.min('number').as('first')])
    .groupBy(['month', 'price_book'])
    .orderBy('first')
    .execute();
  const used = new Map<number, number>();
  for (const [at, { version }] of books.entries()) {
    const endUs = books[at + 1]?.valid_from_us ?? Number.POSITIVE_INFINITY;
    const invoice = invoices.find(
      ({ month, price_book }) =>
        price_book === version || (price_book > version && monthOf(month).fromUs < endUs),
    );
    if (invoice !== undefined) used.set(version, Number(invoice.first));
  }
  return used;
}
