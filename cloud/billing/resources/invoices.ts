/** Routes of invoices and credit notes, which operators issue and projects can read. */
import { Buffer } from 'node:buffer';
import Type from 'typebox';
import { type ApiReply, closedObject, type Route, refuseUnknownArguments } from '#core/api';
import { type BillingCaller, parameter, type Request, route } from '../caller.ts';
import type { BillingCore } from '../core.ts';
import { invalid, missing } from '../failures.ts';
import { settlementOf, type Terms, unitsOf } from '../invoices/content.ts';
import { csvOf } from '../invoices/csv.ts';
import {
  type ComputedInvoice,
  computeInvoice,
  correct,
  getInvoiceRow,
  issue,
  lastBookOf,
  verify,
} from '../invoices/issue.ts';
import { pageOf } from '../invoices/page.ts';
import { renderPdfInThread } from '../invoices/render-in-thread.ts';
import { sheetOf } from '../invoices/sheet.ts';
import { decimalText } from '../money/exact.ts';
import type { InvoiceRow } from '../tables.ts';
import { ofProject, wholeNumberOf } from './report-query.ts';

const path = '/v1/invoices';
const one = `${path}/:number`;
const pageMax = 1_000;

function toPay({ terms, total, corrects }: InvoiceRow): string {
  if (terms === null) return total;
  const digits = total.split('.')[1]?.length ?? 0;
  const invoice = { corrects, digits, total: unitsOf(total, digits) };
  return decimalText(settlementOf(invoice, JSON.parse(terms) as Terms).due, digits);
}

const view = (row: InvoiceRow) => ({
  number: row.number,
  project_id: row.project_id,
  month: row.month,
  total: row.total,
  currency: row.currency,
  price_book: row.price_book,
  to_pay: toPay(row),
  corrects: row.corrects,
  corrected_by: row.corrected_by,
  issued_at: new Date(row.issued_at_us / 1_000).toISOString(),
  content_sha256: row.content_digest,
  usage_sha256: row.usage_digest,
});

const numberOf = (request: Pick<Request, 'params'>): number =>
  /^\d{1,9}$/.test(parameter(request, 'number')) ? Number(request.params.number) : 0;

export function invoiceRoutes(core: BillingCore): Route<BillingCaller>[] {
  const visible = async (request: Request): Promise<InvoiceRow> => {
    const row = await getInvoiceRow(core.db, numberOf(request));
    if (!request.may('invoice:get', { project_id: row.project_id }))
      throw missing(`Invoice ${row.number} was not found. List invoices with GET /v1/invoices`);
    return row;
  };

  return [
    route.get(path, {
      policy: 'any-token',
      handle: async (request) => {
        refuseUnknownArguments(request.query, ['project_id', 'marker', 'limit']);
        const all = request.may('context_is_admin');
        const project = all ? request.query.get('project_id') : (request.caller?.projectId ?? '');
        const after = wholeNumberOf(request, 'marker', 0);
        const rows = await core.db
          .selectFrom('billing_invoice')
          .selectAll()
          .where('number', '>', after)
          .where((where) =>
            project === null ? where.lit(true) : where('project_id', '=', project),
          )
          .orderBy('number')
          .limit(Math.min(wholeNumberOf(request, 'limit', pageMax), pageMax))
          .execute();
        return { body: { invoices: rows.map(view) } };
      },
    }),
    route.post(path, {
      policy: 'invoice:create',
      body: closedObject({
        project_id: Type.String({ minLength: 1, maxLength: 64 }),
        month: Type.String({ maxLength: 40 }),
      }),
      handle: async ({ body }) => ({
        status: 201,
        body: { invoice: view(await issue(core, body.project_id, body.month)) },
      }),
    }),
    route.get(`${path}/draft/:month`, {
      policy: 'invoice:get',
      target: ofProject,
      handle: async (request) => {
        refuseUnknownArguments(request.query, ['project_id', 'format']);
        const project_id = String(ofProject(request).project_id ?? '');
        const head = { project_id, month: parameter(request, 'month'), corrects: null };
        const price_book = await lastBookOf(core, head.month);
        const draft = await computeInvoice(core, { ...head, price_book });
        const format = formats.find((name) => name === (request.query.get('format') ?? 'csv'));
        if (format === undefined)
          throw invalid(`Unknown invoice format. Use one of ${formats.join(', ')}`);
        return await reply(draft, format, undefined);
      },
    }),
    route.get(one, {
      policy: 'any-token',
      handle: async (request) => ({ body: { invoice: view(await visible(request)) } }),
    }),
    ...formats.map((format) =>
      route.get(`${one}/${format}`, {
        policy: 'any-token',
        handle: async (request) => {
          const row = await visible(request);
          return await reply(await computeInvoice(core, row), format, row);
        },
      }),
    ),
    route.get(`${one}/verify`, {
      policy: 'any-token',
      handle: async (request) => ({
        body: { verification: await verify(core, (await visible(request)).number) },
      }),
    }),
    route.post(`${one}/correct`, {
      policy: 'invoice:correct',
      handle: async (request) => ({
        status: 201,
        body: { invoice: view(await correct(core, numberOf(request))) },
      }),
    }),
  ];
}

const formats = ['csv', 'html', 'pdf'] as const;

const types = {
  csv: 'text/csv; charset=utf-8',
  html: 'text/html; charset=utf-8',
  pdf: 'application/pdf',
} as const;

async function reply(
  { content, terms }: ComputedInvoice,
  format: (typeof formats)[number],
  row: InvoiceRow | undefined,
): Promise<ApiReply> {
  const sheet = () => sheetOf(content, terms, row);
  const bytes =
    format === 'pdf'
      ? await renderPdfInThread(sheet())
      : Buffer.from(format === 'csv' ? csvOf(content, terms, row?.number) : pageOf(sheet()));
  const name = row === undefined ? `draft-${content.head.month}` : `invoice-${row.number}`;
  return {
    headers: {
      'Content-Type': types[format],
      'Content-Length': String(bytes.length),
      'Content-Disposition': `${format === 'csv' ? 'attachment' : 'inline'}; filename="${name}.${format}"`,
      'Content-Security-Policy': "default-src 'none'; style-src 'unsafe-inline'",
    },
    stream: async function* () {
      yield bytes;
    },
  };
}
