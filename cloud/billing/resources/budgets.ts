/** Budgets: each project sets its own. */
import Type from 'typebox';
import { type Route, refuseUnknownArguments } from '#cloud/api';
import { type Spending, spendingOf, spendingView } from '../budgets.ts';
import { type BillingCaller, parameter, type Request, route } from '../caller.ts';
import type { BillingCore } from '../core.ts';
import { conflict, missing } from '../failures.ts';
import type { BudgetRow } from '../tables.ts';
import { amountIn } from './amounts.ts';

const path = '/v1/budgets';
const one = `${path}/:id`;
const budgetsMax = 20;
const usualWarnings = [50, 80, 100];

const Budget = Type.Object(
  {
    name: Type.String({ minLength: 1, maxLength: 100 }),
    amount: Type.Union([Type.Number({ minimum: 0 }), Type.String({ maxLength: 40 })]),
    warn_at: Type.Optional(
      Type.Array(Type.Integer({ minimum: 1, maximum: 1_000 }), { minItems: 1, maxItems: 20 }),
    ),
  },
  { additionalProperties: false },
);

const view = (row: BudgetRow, spending: Spending) => ({
  id: row.id,
  project_id: row.project_id,
  name: row.name,
  amount: row.amount,
  warn_at: JSON.parse(row.warn_at) as unknown,
  ...spendingView(spending),
});

export function budgetRoutes(core: BillingCore): Route<BillingCaller>[] {
  const find = (request: Request) =>
    core.db
      .selectFrom('billing_budget')
      .selectAll()
      .where('id', '=', parameter(request, 'id'))
      .executeTakeFirst();
  /** Whoever may not see it learns nothing of it. */
  const visible = async (request: Request, rule: string): Promise<BudgetRow> => {
    const row = await find(request);
    if (row === undefined || !request.may(rule, { project_id: row.project_id }))
      throw missing(`There is no budget ${parameter(request, 'id').slice(0, 64)}`);
    return row;
  };
  const ofProject = (request: Request) => ({
    project_id: request.query.get('project_id') ?? request.caller?.projectId,
  });
  const shown = async (row: BudgetRow) => ({
    budget: view(row, await spendingOf(core, row.project_id)),
  });
  return [
    route({
      method: 'GET',
      path,
      policy: 'budget:get',
      target: ofProject,
      handle: async (request) => {
        refuseUnknownArguments(request.query, ['project_id']);
        const projectId = String(ofProject(request).project_id ?? '');
        const rows = await core.db
          .selectFrom('billing_budget')
          .selectAll()
          .where('project_id', '=', projectId)
          .orderBy('created_at_us')
          .execute();
        if (rows.length === 0) return { body: { budgets: [] } };
        const spending = await spendingOf(core, projectId);
        return { body: { budgets: rows.map((row) => view(row, spending)) } };
      },
    }),
    route({
      method: 'POST',
      path,
      policy: 'budget:set',
      target: ofProject,
      body: Budget,
      handle: async (request) => {
        const { name, amount, warn_at = usualWarnings } = request.body;
        const projectId = String(ofProject(request).project_id ?? '');
        const row: BudgetRow = {
          id: core.newId(),
          project_id: projectId,
          name,
          amount: amountIn(amount),
          warn_at: sorted(warn_at),
          told: '{}',
          created_at_us: core.nowUs(),
        };
        await core.change(async (tx) => {
          const there = await tx
            .selectFrom('billing_budget')
            .select('id')
            .where('project_id', '=', projectId)
            .execute();
          if (there.length >= budgetsMax)
            throw conflict(`A project has ${budgetsMax} budgets at most`);
          await tx.insertInto('billing_budget').values(row).execute();
        });
        return { status: 201, body: await shown(row) };
      },
    }),
    route({
      method: 'GET',
      path: one,
      policy: 'any-token',
      handle: async (request) => ({ body: await shown(await visible(request, 'budget:get')) }),
    }),
    route({
      method: 'PUT',
      path: one,
      policy: 'any-token',
      body: Budget,
      handle: async (request) => {
        const { name, amount, warn_at = usualWarnings } = request.body;
        const row = await visible(request, 'budget:set');
        // Another amount has other warnings, which may all come anew.
        const changed = { name, amount: amountIn(amount), warn_at: sorted(warn_at), told: '{}' };
        await core.change((tx) =>
          tx.updateTable('billing_budget').set(changed).where('id', '=', row.id).execute(),
        );
        return { body: await shown({ ...row, ...changed }) };
      },
    }),
    route({
      method: 'DELETE',
      path: one,
      policy: 'any-token',
      handle: async (request) => {
        const { id } = await visible(request, 'budget:set');
        await core.change((tx) => tx.deleteFrom('billing_budget').where('id', '=', id).execute());
        return { status: 204 };
      },
    }),
  ];
}

const sorted = (percents: readonly number[]) =>
  JSON.stringify([...new Set(percents)].sort((a, b) => a - b));
