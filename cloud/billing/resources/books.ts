/** Price book routes. All users can read them; one that is in force never changes. */
import Type from 'typebox';
import { isoDate } from '#common';
import { closedObject, type Route } from '#core/api';
import { type BillingCaller, parameter, route } from '../caller.ts';
import type { BillingCore } from '../core.ts';
import { conflict, missing } from '../failures.ts';
import { acceptPriceBook } from '../money/check-price-book.ts';
import { contentOf, parsePriceBook } from '../money/price-book.ts';
import type { PriceBookRow } from '../tables.ts';

const path = '/v1/price_books';
const textMax = 100_000;

const view = ({ version, valid_from_us, text }: PriceBookRow) => ({
  version,
  text,
  content: contentOf(text),
  currency: parsePriceBook(text).currency,
  valid_from: isoDate(valid_from_us),
});

export function bookRoutes(core: BillingCore): Route<BillingCaller>[] {
  const books = () => core.db.selectFrom('billing_price_book').selectAll().orderBy('version');
  return [
    route.get(path, {
      policy: 'price-book:get',
      handle: async () => ({ body: { price_books: (await books().execute()).map(view) } }),
    }),
    route.get(`${path}/:version`, {
      policy: 'price-book:get',
      handle: async (request) => {
        const version = Number(parameter(request, 'version')) || 0;
        const row = await books().where('version', '=', version).executeTakeFirst();
        if (row === undefined)
          throw missing(
            `Price book ${version} was not found. List price books with GET /v1/price_books`,
          );
        return { body: { price_book: view(row) } };
      },
    }),
    route.post(path, {
      policy: 'price-book:create',
      body: closedObject({ text: Type.String({ maxLength: textMax }) }),
      handle: async ({ body }) => {
        const { book, text } = acceptPriceBook(body.text);
        const { validFromUs } = book;
        const row = await core.change(async (tx) => {
          const last = await tx
            .selectFrom('billing_price_book')
            .selectAll()
            .orderBy('version', 'desc')
            .limit(1)
            .executeTakeFirst();
          // The first price book may be backdated, since no earlier usage has a price.
          if (last !== undefined && validFromUs <= core.nowUs())
            throw conflict(
              'A new price book cannot change current or past prices. Set valid_from to a future date',
            );
          if (last !== undefined && validFromUs <= last.valid_from_us)
            throw conflict(
              `Price book ${last.version} begins on or after this valid_from. Choose a later date`,
            );
          const added: PriceBookRow = {
            version: (last?.version ?? 0) + 1,
            valid_from_us: validFromUs,
            text,
            created_at_us: core.nowUs(),
          };
          await tx.insertInto('billing_price_book').values(added).execute();
          return added;
        });
        return { status: 201, body: { price_book: view(row) } };
      },
    }),
  ];
}
