/** Routes of customers and credits, which operators set and projects can read. */
import Type from 'typebox';
import { isoDate, parseIsoTime } from '#common';
import { closedObject, type Route, refuseUnknownArguments } from '#core/api';
import { findRow, insertRows, sortedRows } from '#core/state';
import { type BillingCaller, parameter, type Request, route } from '../caller.ts';
import type { BillingCore } from '../core.ts';
import { invalid, missing } from '../failures.ts';
import type { CreditRow, CustomerRow } from '../tables.ts';
import { amountIn, trimAmount } from './amounts.ts';
import { ofProject } from './report-query.ts';

const customer = '/v1/customers/:project_id';
const credits = '/v1/credits';

const text = (maxLength: number) => Type.Optional(Type.String({ maxLength }));

const Customer = closedObject({
  name: Type.String({ minLength: 1, maxLength: 255 }),
  address: text(1_000),
  tax_id: text(64),
  note: text(1_000),
  tax_free: Type.Optional(Type.Boolean()),
});

const Credit = closedObject({
  project_id: Type.String({ minLength: 1, maxLength: 64 }),
  name: Type.String({ minLength: 1, maxLength: 100 }),
  amount: Type.Union([Type.Number({ minimum: 0 }), Type.String({ maxLength: 40 })]),
  currency: Type.String({ pattern: '^[A-Z]{3}$' }),
  valid_until: Type.Optional(Type.String({ pattern: '^\\d{4}-\\d{2}-\\d{2}$' })),
});

const customerView = ({ tax_free, ...rest }: CustomerRow) => ({
  ...rest,
  tax_free: tax_free === 1,
});

const creditView = ({ valid_until_us: until, created_at_us: at, ...rest }: CreditRow) => ({
  ...rest,
  valid_until: until === null ? null : isoDate(until),
  created_at: isoDate(at),
  remaining: trimAmount(rest.remaining),
});

export function customerRoutes(core: BillingCore): Route<BillingCaller>[] {
  const ofPath = (request: Request) => ({ project_id: parameter(request, 'project_id') });

  return [
    route.get(customer, {
      policy: 'customer:get',
      target: ofPath,
      handle: async (request) => {
        const { project_id } = ofPath(request);
        const row = await findRow(core.db, 'billing_customer', { project_id });
        if (row === undefined)
          throw missing(
            'The project has no customer record. Create one with PUT /v1/customers/PROJECT',
          );
        return { body: { customer: customerView(row) } };
      },
    }),
    route.put(customer, {
      policy: 'customer:set',
      body: Customer,
      handle: async (request) => {
        const { name, address = '', tax_id = '', note = '', tax_free = false } = request.body;
        const row: CustomerRow = {
          project_id: parameter(request, 'project_id').slice(0, 64),
          name,
          address,
          tax_id,
          note,
          tax_free: Number(tax_free),
        };
        await core.change((tx) =>
          tx
            .insertInto('billing_customer')
            .values(row)
            .onConflict((there) => there.column('project_id').doUpdateSet(row))
            .execute(),
        );
        return { body: { customer: customerView(row) } };
      },
    }),
    route.get(credits, {
      policy: 'credit:get',
      target: ofProject,
      handle: async (request) => {
        refuseUnknownArguments(request.query, ['project_id']);
        const rows = await sortedRows(
          core.db,
          'billing_credit',
          { project_id: String(ofProject(request).project_id ?? '') },
          ['created_at_us', 'id'],
        );
        return { body: { credits: rows.map(creditView) } };
      },
    }),
    route.post(credits, {
      policy: 'credit:set',
      body: Credit,
      handle: async ({ body: { valid_until: until, amount: input, ...rest } }) => {
        const untilUs = until === undefined ? null : parseIsoTime(until);
        if (untilUs === undefined)
          throw invalid(`valid_until ${until} is not a valid date. Use a date such as 2027-06-30`);
        const amount = amountIn(input);
        const row: CreditRow = {
          ...rest,
          id: core.newId(),
          amount,
          remaining: amount,
          valid_until_us: untilUs,
          created_at_us: core.nowUs(),
        };
        await core.change((tx) => insertRows(tx, 'billing_credit', row));
        return { status: 201, body: { credit: creditView(row) } };
      },
    }),
    route.delete(`${credits}/:id`, {
      policy: 'credit:set',
      handle: async (request) => {
        const id = parameter(request, 'id');
        const { numDeletedRows } = await core.change((tx) =>
          tx.deleteFrom('billing_credit').where('id', '=', id).executeTakeFirstOrThrow(),
        );
        if (numDeletedRows === 0n)
          throw missing(
            `Credit ${id.slice(0, 64)} was not found. List credits with GET /v1/credits`,
          );
        return { status: 204 };
      },
    }),
  ];
}
