/** Price book routes. All users can read them; one that an invoice uses never changes. */
import Type from 'typebox';
import { isoDate } from '#common';
import { closedObject, type Route } from '#core/api';
import { deleteRows, findRow, insertRows, updateRows } from '#core/state';
import { type BillingCaller, parameter, type Request, route } from '../caller.ts';
import type { BillingCore, Db, Tx } from '../core.ts';
import { conflict, missing } from '../failures.ts';
import { invoicesOfBooks, listBooks } from '../invoices/used-books.ts';
import { acceptPriceBook } from '../money/check-price-book.ts';
import { contentOf, parsePriceBook } from '../money/price-book.ts';
import type { PriceBookRow } from '../tables.ts';

const path = '/v1/price_books';
const Text = closedObject({ text: Type.String({ maxLength: 100_000 }) });

const view = ({ version, valid_from_us, text }: PriceBookRow, is_invoiced = false) => ({
  version,
  text,
  content: contentOf(text),
  currency: parsePriceBook(text).currency,
  valid_from: isoDate(valid_from_us),
  is_invoiced,
});

export function bookRoutes(core: BillingCore): Route<BillingCaller>[] {
  return [
    route.get(path, {
      policy: 'price-book:get',
      handle: async () => {
        const books = await listBooks(core.db);
        const used = await invoicesOfBooks(core.db, books);
        return { body: { price_books: books.map((one) => view(one, used.has(one.version))) } };
      },
    }),
    route.get(`${path}/:version`, {
      policy: 'price-book:get',
      handle: async (request) => {
        const row = await getBook(core.db, request);
        return { body: { price_book: view(row, (await findInvoice(core.db, row)) !== undefined) } };
      },
    }),
    route.post(path, {
      policy: 'price-book:create',
      body: Text,
      handle: async ({ body }) => {
        const { book, text } = acceptPriceBook(body.text);
        const row = await core.change(async (tx) => {
          const others = await listBooks(tx);
          const added: PriceBookRow = {
            version: (others.at(-1)?.version ?? 0) + 1,
            valid_from_us: book.validFromUs,
            text,
            created_at_us: core.nowUs(),
          };
          checkStart(core, added, others);
          await insertRows(tx, 'billing_price_book', added);
          return added;
        });
        return { status: 201, body: { price_book: view(row) } };
      },
    }),
    route.put(`${path}/:version`, {
      policy: 'price-book:update',
      body: Text,
      handle: async (request) => {
        const { book, text } = acceptPriceBook(request.body.text);
        const row = await core.change(async (tx) => {
          const stored = await getUnusedBook(tx, request);
          const { version } = stored;
          const changed = { ...stored, valid_from_us: book.validFromUs, text };
          const others = (await listBooks(tx)).filter((one) => one.version !== version);
          if (changed.valid_from_us !== stored.valid_from_us) checkStart(core, changed, others);
          await updateRows(tx, 'billing_price_book', { version }, changed);
          // A warning at the wrong prices must not take the place of one at the right prices.
          if (stored.valid_from_us <= core.nowUs())
            await tx.updateTable('billing_budget').set({ told: '{}' }).execute();
          return changed;
        });
        return { body: { price_book: view(row) } };
      },
    }),
    route.delete(`${path}/:version`, {
      policy: 'price-book:delete',
      handle: async (request) => {
        await core.change(async (tx) => {
          const { version, valid_from_us } = await getUnusedBook(tx, request);
          if (valid_from_us <= core.nowUs())
            throw conflict(
              `Price book ${version} has taken effect and cannot be withdrawn. Correct it with PUT /v1/price_books/${version}`,
            );
          await deleteRows(tx, 'billing_price_book', { version });
        });
        return { status: 204 };
      },
    }),
  ];
}

async function getBook(db: Db, request: Pick<Request, 'params'>): Promise<PriceBookRow> {
  const text = parameter(request, 'version');
  const version = /^\d{1,9}$/.test(text) ? Number(text) : 0;
  const row = await findRow(db, 'billing_price_book', { version });
  if (row !== undefined) return row;
  throw missing(`Price book ${version} was not found. List price books with GET /v1/price_books`);
}

const findInvoice = async (db: Db, { version }: PriceBookRow): Promise<number | undefined> =>
  (await invoicesOfBooks(db, await listBooks(db))).get(version);

async function getUnusedBook(tx: Tx, request: Pick<Request, 'params'>): Promise<PriceBookRow> {
  const row = await getBook(tx, request);
  const invoice = await findInvoice(tx, row);
  if (invoice === undefined) return row;
  throw conflict(
    `Invoice ${invoice} uses price book ${row.version}, which therefore cannot be changed. Add one that begins on a future date`,
  );
}

/** Invariant: price books begin in the order of their versions. */
function checkStart(core: BillingCore, row: PriceBookRow, others: readonly PriceBookRow[]): void {
  const { version, valid_from_us: fromUs } = row;
  const earlier = others.findLast((one) => one.version < version);
  const later = others.find((one) => one.version > version);
  // The first price book may be backdated, since no earlier usage has a price.
  if (earlier !== undefined && fromUs <= core.nowUs())
    throw conflict(
      `Only the first price book can begin in the past. Set valid_from to a future date, or correct price book ${earlier.version}`,
    );
  if (earlier !== undefined && fromUs <= earlier.valid_from_us)
    throw conflict(
      `Price book ${earlier.version} begins on or after this valid_from. Choose a later date, or correct that price book`,
    );
  if (later !== undefined && fromUs >= later.valid_from_us)
    throw conflict(
      `Price book ${later.version} begins on or before this valid_from. Choose an earlier date, or withdraw that price book`,
    );
}
