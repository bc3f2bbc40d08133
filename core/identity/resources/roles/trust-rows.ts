/** Rows of trusts. */

import { findRow } from '#core/state';
import type { Db, IdentityCore } from '../../core.ts';
import { rowsOf } from '../rows.ts';

export const trusts = rowsOf('identity_trust', 'trust');

export async function consumeTrust(core: IdentityCore, id: string): Promise<boolean> {
  if (!core.formerNames.isJoined) return countUse(core.db, id);
  // Uses are counted in the home region, or each region would grant the full number of uses.
  const trust = await findRow(core.db, 'identity_trust', { id }, ['remaining_uses']);
  return trust?.remaining_uses === null || core.change((transaction) => countUse(transaction, id));
}

async function countUse(db: Db, id: string): Promise<boolean> {
  const changed = await db
    .updateTable('identity_trust')
    .set((set) => ({ remaining_uses: set('remaining_uses', '-', 1) }))
    .where('id', '=', id)
    .where((where) =>
      where.or([where('remaining_uses', 'is', null), where('remaining_uses', '>', 0)]),
    )
    .executeTakeFirst();
  return changed.numUpdatedRows > 0n;
}
