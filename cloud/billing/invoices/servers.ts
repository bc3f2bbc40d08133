/** Each server's share of an invoice. It is stored at the issue, since names change. */
import type { BillingCore } from '../core.ts';
import { totalOf } from '../money/charge.ts';
import { type Content, monthOf, type ServerShare } from './content.ts';

const listedMax = 200;

/** The costliest first. Those beyond the maximum share one row. */
export async function serverShares(
  core: Pick<BillingCore, 'costs' | 'serverNames'>,
  { head, digits }: Content,
): Promise<readonly ServerShare[]> {
  const query = { projectId: head.project_id, version: head.price_book, byServer: true };
  const { charges } = await core.costs({ ...query, ...monthOf(head.month) });
  const ofServers = charges.filter(({ line }) => line.kind === 'server');
  const listed = [...Map.groupBy(ofServers, ({ label = '' }) => label)]
    .map(([id, own]) => ({ id, own, amount: totalOf(own).text(digits) }))
    .sort((a, b) => Number(b.amount) - Number(a.amount));
  const rest = listed.splice(listedMax);
  const names = await core.serverNames(listed.map(({ id }) => id));
  const shares = listed.map(({ id, amount }) => ({ id, name: names.get(id) ?? '', amount }));
  if (rest.length === 0) return shares;
  const amount = totalOf(rest.flatMap(({ own }) => own)).text(digits);
  return [...shares, { id: '', name: `Other servers (${rest.length})`, amount }];
}
