/** Compares each project's costs in a past month with its costs under a draft price book. */
import Type from 'typebox';
import { closedObject, type Route } from '#core/api';
import { type BillingCaller, route } from '../caller.ts';
import type { BillingCore } from '../core.ts';
import { monthOf } from '../invoices/content.ts';
import type { Charge } from '../money/charge.ts';
import { acceptPriceBook } from '../money/check-price-book.ts';
import { decimalText } from '../money/exact.ts';
import { reportBudget, reportedCharges } from '../report.ts';

const textMax = 100_000;

export function whatIfRoutes(core: BillingCore): Route<BillingCaller>[] {
  return [
    route.post('/v1/price_books/what_if', {
      policy: 'price-book:create',
      isQuestion: true,
      body: closedObject({
        text: Type.String({ maxLength: textMax }),
        month: Type.String({ maxLength: 40 }),
      }),
      handle: async (request) => {
        const { text, month } = request.body;
        const period = monthOf(month);
        const book = { ...acceptPriceBook(text).book, validFromUs: period.fromUs };
        const [all, budget] = [{ projectId: undefined, ...period }, reportBudget(request)];
        const was = await reportedCharges(core, request, all, budget);
        const would = await reportedCharges(core, request, { ...all, books: [book] }, budget);
        const { digits, currency } = book;
        const [before, after] = [unitsBy(was, digits), unitsBy(would, digits)];
        const rows = [...new Set([...before.keys(), ...after.keys()])].map((project_id) => {
          const [is, other] = [before.get(project_id) ?? 0n, after.get(project_id) ?? 0n];
          return { project_id, is, other };
        });
        const view = ({ is, other }: { readonly is: bigint; readonly other: bigint }) => ({
          was: decimalText(is, digits),
          would_be: decimalText(other, digits),
          difference: decimalText(other - is, digits),
        });
        const sum = (of: 'is' | 'other') => rows.reduce((total, row) => total + row[of], 0n);
        const sorted = rows.toSorted((a, b) => Number(b.other - b.is - (a.other - a.is)));
        return {
          body: {
            what_if: {
              month,
              currency,
              ...view({ is: sum('is'), other: sum('other') }),
              projects: sorted.map((row) => ({ project_id: row.project_id, ...view(row) })),
            },
          },
        };
      },
    }),
  ];
}

/** By project; each line is rounded, as on invoices. */
function unitsBy(charges: readonly Charge[], digits: number): ReadonlyMap<string, bigint> {
  const sums = new Map<string, bigint>();
  for (const { projectId, amount } of charges)
    sums.set(projectId, (sums.get(projectId) ?? 0n) + amount.units(digits));
  return sums;
}
