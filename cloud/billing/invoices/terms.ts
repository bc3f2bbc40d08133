/** The customer of a project's invoices, and the credits that pay them. */

import { findRow, updateRows } from '#core/state';
import type { Db, Tx } from '../core.ts';
import { decimalText } from '../money/exact.ts';
import { type Content, type Customer, monthOf, type PaidByCredit, unitsOf } from './content.ts';

export const customerOf = async (db: Db, projectId: string): Promise<Customer | undefined> =>
  await findRow(db, 'billing_customer', { project_id: projectId }, [
    'name',
    'address',
    'tax_id',
    'tax_free',
    'note',
  ]);

/** Uses credits in order of expiry. A credit that expires within a month still pays for it. */
export async function applicableCredits(
  db: Db,
  content: Content,
): Promise<readonly PaidByCredit[]> {
  const { head, digits, currency, total } = content;
  if (total <= 0n) return [];
  const { fromUs } = monthOf(head.month);
  const rows = await db
    .selectFrom('billing_credit')
    .selectAll()
    .where('project_id', '=', head.project_id)
    .where('currency', '=', currency)
    .where((where) =>
      where.or([where('valid_until_us', 'is', null), where('valid_until_us', '>', fromUs)]),
    )
    .execute();
  const lasting = Number.MAX_SAFE_INTEGER;
  const inOrder = rows.toSorted(
    (a, b) =>
      Number(a.valid_until_us ?? lasting) - Number(b.valid_until_us ?? lasting) ||
      Number(a.created_at_us) - Number(b.created_at_us),
  );
  let due = total;
  return inOrder.flatMap(({ id, name, remaining }) => {
    const there = unitsOf(remaining, digits);
    const left = due - there;
    const paid = left > 0n ? there : due;
    due -= paid;
    return paid <= 0n ? [] : [{ id, name, amount: decimalText(paid, digits) }];
  });
}

export const debitCredits = (tx: Tx, credits: readonly PaidByCredit[]) =>
  changeAll(tx, credits, -1n);

export const refundCredits = (tx: Tx, credits: readonly PaidByCredit[]) =>
  changeAll(tx, credits, 1n);

/** The decimal places of the most precise supported currency. */
const places = 6;

async function changeAll(tx: Tx, credits: readonly PaidByCredit[], sign: bigint): Promise<void> {
  for (const { id, amount } of credits) {
    const row = await findRow(tx, 'billing_credit', { id }, ['remaining']);
    // A deleted credit is not refunded.
    if (row === undefined) continue;
    const left = unitsOf(row.remaining, places) + sign * unitsOf(amount, places);
    await updateRows(tx, 'billing_credit', { id }, { remaining: decimalText(left, places) });
  }
}
