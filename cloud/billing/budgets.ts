/** Monthly spending budgets of projects, and their warning events. Amounts exclude taxes. */
import { type BackgroundWork, isoDate } from '#common';
import type { BillingCore } from './core.ts';
import { monthStartUs, totalOf } from './money/charge.ts';
import { type Decimal, decimalOf, decimalText, Sum } from './money/exact.ts';
import type { BudgetRow } from './tables.ts';

export interface Spending {
  readonly currency: string;
  readonly digits: number;
  readonly spent: Sum;
  /** The forecast for the whole month at the current usage. */
  readonly foreseen: Sum;
}

interface SentWarnings {
  readonly month: string;
  /** The highest threshold reached; 0 if none. */
  readonly percent: number;
  readonly foreseen: boolean;
}

/** The project whose costs a budget counts; undefined for all. */
export const scopeOf = (row: BudgetRow): string | undefined =>
  row.all_projects === 1 ? undefined : row.project_id;

export async function spendingOf(
  core: BillingCore,
  projectId: string | undefined,
): Promise<Spending> {
  const except = projectId === undefined ? await core.directory?.findInternal() : undefined;
  const nowUs = core.nowUs();
  const month = { fromUs: monthStartUs(nowUs), toUs: monthStartUs(nowUs, 1) };
  const [spent, foreseen] = await Promise.all([
    core.costs({ projectId, except, ...month }),
    core.costs({ projectId, except, ...month, foresees: true }),
  ]);
  const book = await core.currentBook();
  return {
    currency: book?.currency ?? '',
    digits: book?.digits ?? 2,
    spent: totalOf(spent.charges),
    foreseen: totalOf(foreseen.charges),
  };
}

const reaches = (sum: Sum, { units, scale }: Decimal, percent: number): boolean => {
  const bound = new Sum();
  bound.add(units * BigInt(percent), scale * 100n);
  return !bound.isMoreThan(sum);
};

export function budgetWatch(core: BillingCore): BackgroundWork {
  return {
    name: 'budgets',
    step: async (signal) => {
      const rows = await core.db.selectFrom('billing_budget').selectAll().execute();
      for (const [projectId, budgets] of Map.groupBy(rows, scopeOf)) {
        if (signal.aborted) break;
        const spending = await spendingOf(core, projectId);
        for (const budget of budgets) await warn(core, budget, spending);
      }
      return 'idle';
    },
  };
}

/** Warns once a month per threshold; if several are crossed at once, only for the highest. */
async function warn(core: BillingCore, budget: BudgetRow, spending: Spending): Promise<void> {
  const amount = decimalOf(budget.amount);
  if (amount === undefined) return;
  const month = isoDate(core.nowUs()).slice(0, 7);
  const last = JSON.parse(budget.told) as SentWarnings;
  const before = last.month === month ? last : { month, percent: 0, foreseen: false };
  const reached = (JSON.parse(budget.warn_at) as readonly number[]).findLast((percent) =>
    reaches(spending.spent, amount, percent),
  );
  const percent = Math.max(before.percent, reached ?? 0);
  const foreseen = before.foreseen || reaches(spending.foreseen, amount, 100);
  const news = [
    ...(percent > before.percent ? ['budget.spent'] : []),
    // An exhausted budget needs no forecast warning.
    ...(foreseen && !before.foreseen && percent < 100 ? ['budget.foreseen'] : []),
  ];
  if (news.length === 0) return;
  // Every member of the project reads its events, and may not learn what the others spend.
  const amounts = budget.all_projects !== 1 && { amount: budget.amount, ...spendingView(spending) };
  await core.changeWithEvents(async (tx, emit) => {
    const { numUpdatedRows } = await tx
      .updateTable('billing_budget')
      .set({ told: JSON.stringify({ month, percent, foreseen }) })
      .where('id', '=', budget.id)
      .where('told', '=', budget.told)
      .executeTakeFirstOrThrow();
    // Another process sent the warning first, or the budget has changed.
    if (numUpdatedRows === 0n) return;
    for (const type of news)
      await emit({
        type,
        resource: { type: 'budget', id: budget.id },
        projectId: budget.project_id,
        payload: { name: budget.name, percent, ...amounts },
      });
  });
}

export const spendingView = ({ currency, digits, spent, foreseen }: Spending) => ({
  currency,
  spent: decimalText(spent.units(digits), digits),
  foreseen: decimalText(foreseen.units(digits), digits),
});
