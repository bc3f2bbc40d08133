/**
 * Issues, corrects and verifies invoices. Only the number, digests, price book version and terms
 * are stored; the lines are recomputed, byte for byte, from usage, which is never deleted.
 */
import { createHash } from 'node:crypto';
import { findRow, insertRows, updateRows } from '#core/state';
import type { BillingCore, Db, Tx } from '../core.ts';
import { conflict, missing } from '../failures.ts';
import { decimalText } from '../money/exact.ts';
import type { InvoiceRow } from '../tables.ts';
import {
  type Content,
  contentOf,
  currentFormat,
  type InvoiceHeader,
  monthOf,
  type Terms,
} from './content.ts';
import { csvOf } from './csv.ts';
import { serverShares } from './servers.ts';
import { applicableCredits, customerOf, debitCredits, refundCredits } from './terms.ts';
import { listBooks } from './used-books.ts';

export interface ComputedInvoice {
  readonly content: Content;
  readonly terms: Terms;
}

/** Computes an issued invoice, or a preview. */
export async function computeInvoice(
  core: BillingCore,
  row: InvoiceRow | InvoiceHeader,
): Promise<ComputedInvoice> {
  if ('terms' in row) {
    const terms = termsIn(row);
    return { content: await contentOf(core, row, terms.customer), terms };
  }
  const customer = await customerOf(core.db, row.project_id);
  const content = await contentOf(core, row, customer);
  const credits = await applicableCredits(core.db, content);
  const servers = await serverShares(core, content);
  const projectName = await core.directory?.findName(row.project_id);
  return { content, terms: { customer, projectName, credits, servers, format: currentFormat } };
}

const termsIn = ({ terms }: Pick<InvoiceRow, 'terms'>): Terms =>
  terms === null ? { customer: undefined, credits: [] } : (JSON.parse(terms) as Terms);

const digestOf = (text: string) => createHash('sha256').update(text).digest('hex');

/** The month must have ended, and is invoiced only once. */
export async function issue(
  core: BillingCore,
  projectId: string,
  month: string,
): Promise<InvoiceRow> {
  if (monthOf(month).toUs > core.clock.earliestUs())
    throw conflict(
      `The month ${month} has not ended and cannot be invoiced. Request a draft instead`,
    );
  const books = JSON.stringify(await listBooks(core.db));
  const head = {
    project_id: projectId,
    month,
    corrects: null,
    price_book: await lastBookOf(core, month),
  };
  const customer = await customerOf(core.db, projectId);
  const content = await contentOf(core, head, customer);
  const servers = await serverShares(core, content);
  const projectName = await core.directory?.findName(projectId);
  return await core.change(async (tx) => {
    if (JSON.stringify(await listBooks(tx)) !== books)
      throw conflict('The price books changed while the invoice was computed. Issue it again');
    const there = await tx
      .selectFrom('billing_invoice')
      .select('number')
      .where('project_id', '=', projectId)
      .where('month', '=', month)
      .where('corrects', 'is', null)
      .where('corrected_by', 'is', null)
      .executeTakeFirst();
    if (there !== undefined)
      throw conflict(
        `Invoice ${there.number} already covers this project and month. Correct it before issuing another`,
      );
    const credits = await applicableCredits(tx, content);
    await debitCredits(tx, credits);
    const terms: Terms = { customer, projectName, credits, servers, format: currentFormat };
    return await add(core, tx, { content, terms });
  });
}

/** Reverses an invoice with a credit note, after which the month can be invoiced again. */
export async function correct(core: BillingCore, number: number): Promise<InvoiceRow> {
  const corrected = await getInvoiceRow(core.db, number);
  const { project_id, month, price_book } = corrected;
  const terms: Terms = { ...termsIn(corrected), format: currentFormat };
  const head = { project_id, month, price_book, corrects: number };
  const content = await contentOf(core, head, terms.customer);
  return await core.change(async (tx) => {
    const row = await getInvoiceRow(tx, number);
    if (row.corrects !== null)
      throw conflict(
        `Document ${number} is a credit note and cannot be corrected. Issue a new invoice instead`,
      );
    if (row.corrected_by !== null)
      throw conflict(
        `Invoice ${number} was already cancelled by credit note ${row.corrected_by}. Issue a new invoice instead`,
      );
    await refundCredits(tx, terms.credits);
    const note = await add(core, tx, { content, terms });
    await updateRows(tx, 'billing_invoice', { number }, { corrected_by: note.number });
    return note;
  });
}

export async function getInvoiceRow(db: Db, number: number): Promise<InvoiceRow> {
  const row = await findRow(db, 'billing_invoice', { number });
  if (row === undefined)
    throw missing(`Invoice ${number} was not found. List invoices with GET /v1/invoices`);
  return row;
}

/** The month's last price book, or else the first of all. */
export async function lastBookOf(core: BillingCore, month: string): Promise<number> {
  const { toUs } = monthOf(month);
  const books = await core.db
    .selectFrom('billing_price_book')
    .select(['version', 'valid_from_us'])
    .orderBy('version')
    .execute();
  const book = books.findLast(({ valid_from_us }) => valid_from_us < toUs) ?? books[0];
  if (book === undefined)
    throw missing('No price book exists. Create one with POST /v1/price_books');
  return book.version;
}

async function add(
  core: BillingCore,
  tx: Tx,
  { content, terms }: ComputedInvoice,
): Promise<InvoiceRow> {
  const { head, digits } = content;
  const newest = await tx
    .selectFrom('billing_invoice')
    .select((select) => select.fn.max('number').as('number'))
    .executeTakeFirstOrThrow();
  const number = Number(newest.number ?? 0) + 1;
  const row: InvoiceRow = {
    ...head,
    number,
    corrected_by: null,
    currency: content.currency,
    total: decimalText(content.total, digits),
    content_digest: digestOf(csvOf(content, terms, number)),
    usage_digest: content.usageDigest,
    issued_at_us: core.nowUs(),
    terms: JSON.stringify(terms),
  };
  await insertRows(tx, 'billing_invoice', row);
  return row;
}

/** Recomputes an invoice and reports any difference from when it was issued. */
export async function verify(core: BillingCore, number: number) {
  const row = await getInvoiceRow(core.db, number);
  const { content, terms } = await computeInvoice(core, row);
  const { usageDigest, total, digits } = content;
  return {
    number,
    matches: digestOf(csvOf(content, terms, number)) === row.content_digest,
    usage_matches: usageDigest === row.usage_digest,
    total_then: row.total,
    total_now: decimalText(total, digits),
  };
}
