/** Routes of spending budgets, which each project sets for itself. */
import Type from 'typebox';
import { closedObject, collectionsFor, type Route, refuseUnknownArguments } from '#core/api';
import { deleteRows, findRow, findRows, insertRows, sortedRows, updateRows } from '#core/state';
import { type Spending, spendingOf, spendingView } from '../budgets.ts';
import { type BillingCaller, type Request, route } from '../caller.ts';
import type { BillingCore } from '../core.ts';
import { conflict, missing } from '../failures.ts';
import type { BudgetRow } from '../tables.ts';
import { amountIn } from './amounts.ts';
import { ofProject } from './report-query.ts';

const budgetsMax = 20;
const usualWarnings = [50, 80, 100];

const Budget = closedObject({
  name: Type.String({ minLength: 1, maxLength: 100 }),
  amount: Type.Union([Type.Number({ minimum: 0 }), Type.String({ maxLength: 40 })]),
  warn_at: Type.Optional(
    Type.Array(Type.Integer({ minimum: 1, maximum: 1_000 }), { minItems: 1, maxItems: 20 }),
  ),
});

const view = (row: BudgetRow, spending: Spending) => ({
  id: row.id,
  project_id: row.project_id,
  name: row.name,
  amount: row.amount,
  warn_at: JSON.parse(row.warn_at) as unknown,
  ...spendingView(spending),
});

export function budgetRoutes(core: BillingCore): Route<BillingCaller>[] {
  return collectionsFor<Request, Route<BillingCaller>>()({
    route: (declaration) => route({ ...declaration, target: ofProject }),
    path: '/v1/budgets',
    id: 'id',
    names: ['budget', 'budgets'],
    policies: {
      list: 'budget:get',
      create: 'budget:set',
      show: 'any-token',
      update: 'any-token',
      delete: 'any-token',
    },
    // The policy is checked here, so that a refusal does not reveal that the budget exists.
    find: async (request, id): Promise<BudgetRow> => {
      const row = await findRow(core.db, 'billing_budget', { id });
      const rule = ['GET', 'HEAD'].includes(request.method) ? 'budget:get' : 'budget:set';
      if (row !== undefined && request.may(rule, { project_id: row.project_id })) return row;
      throw missing(`Budget ${id.slice(0, 64)} was not found. List budgets with GET /v1/budgets`);
    },
    views: async (_request, rows) => {
      const spending = rows[0] && (await spendingOf(core, rows[0].project_id));
      return spending === undefined ? [] : rows.map((row) => view(row, spending));
    },
    list: async (request) => {
      refuseUnknownArguments(request.query, ['project_id']);
      const projectId = String(ofProject(request).project_id ?? '');
      const rows = await sortedRows(core.db, 'billing_budget', { project_id: projectId }, [
        'created_at_us',
      ]);
      return { rows };
    },
    create: {
      body: Budget,
      run: async (request) => {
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
          const there = await findRows(tx, 'billing_budget', { project_id: projectId }, ['id']);
          if (there.length >= budgetsMax)
            throw conflict(
              `The project has reached the limit of ${budgetsMax} budgets. Delete one first`,
            );
          await insertRows(tx, 'billing_budget', row);
        });
        return row;
      },
    },
    update: {
      body: Budget,
      run: async ({ body: { name, amount, warn_at = usualWarnings } }, row) => {
        // A changed budget sends its warnings again.
        const changed = { name, amount: amountIn(amount), warn_at: sorted(warn_at), told: '{}' };
        await core.change((tx) => updateRows(tx, 'billing_budget', { id: row.id }, changed));
        return { ...row, ...changed };
      },
    },
    delete: {
      run: async (_request, { id }) => {
        await core.change((tx) => deleteRows(tx, 'billing_budget', { id }));
      },
    },
  });
}

const sorted = (percents: readonly number[]) =>
  JSON.stringify([...new Set(percents)].sort((a, b) => a - b));
