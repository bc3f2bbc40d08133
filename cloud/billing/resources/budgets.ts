/** Routes of spending budgets, which each project sets for itself. */
import Type from 'typebox';
import {
  closedObject,
  collectionsFor,
  failureOf,
  frameworkFailures,
  type Route,
  refuseUnknownArguments,
} from '#core/api';
import { deleteRows, findRow, findRows, insertRows, sortedRows, updateRows } from '#core/state';
import { type Spending, scopeOf, spendingOf, spendingView } from '../budgets.ts';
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
  all_projects: Type.Optional(Type.Boolean()),
  warn_at: Type.Optional(
    Type.Array(Type.Integer({ minimum: 1, maximum: 1_000 }), { minItems: 1, maxItems: 20 }),
  ),
});

const view = (row: BudgetRow, spending: Spending) => ({
  id: row.id,
  project_id: row.project_id,
  name: row.name,
  amount: row.amount,
  all_projects: row.all_projects === 1,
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
      if (
        row !== undefined &&
        isShown(request, row) &&
        request.may(rule, { project_id: row.project_id })
      )
        return row;
      throw missing(`Budget ${id.slice(0, 64)} was not found. List budgets with GET /v1/budgets`);
    },
    views: async (_request, rows) => {
      const spending = new Map<string | undefined, Promise<Spending>>();
      const of = (row: BudgetRow) =>
        spending.getOrInsertComputed(scopeOf(row), (scope) => spendingOf(core, scope));
      return await Promise.all(rows.map(async (row) => view(row, await of(row))));
    },
    list: async (request) => {
      refuseUnknownArguments(request.query, ['project_id']);
      const projectId = String(ofProject(request).project_id ?? '');
      const rows = await sortedRows(core.db, 'billing_budget', { project_id: projectId }, [
        'created_at_us',
      ]);
      return { rows: rows.filter((row) => isShown(request, row)) };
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
          all_projects: allProjectsIn(request, request.body.all_projects),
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
      run: async (request, row) => {
        const { name, amount, warn_at = usualWarnings } = request.body;
        const all_projects = allProjectsIn(
          request,
          request.body.all_projects ?? row.all_projects === 1,
        );
        // A changed budget sends its warnings again.
        const changed = {
          name,
          amount: amountIn(amount),
          all_projects,
          warn_at: sorted(warn_at),
          told: '{}',
        };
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

type Asker = Pick<Request, 'may'>;

const isShown = (request: Asker, row: BudgetRow): boolean =>
  row.all_projects !== 1 || request.may('budget:all_projects');

function allProjectsIn(request: Asker, isWanted = false): number {
  if (isWanted && !request.may('budget:all_projects'))
    throw failureOf(frameworkFailures, 'forbidden-action', { action: 'budget:all_projects' });
  return Number(isWanted);
}

const sorted = (percents: readonly number[]) =>
  JSON.stringify([...new Set(percents)].sort((a, b) => a - b));
