/** Trusts as rows. */
import type { IdentityCore } from '../../core.ts';
import { rowsOf } from '../rows.ts';

export const trusts = rowsOf('identity_trust', 'trust');

/** Takes one use of a trust that counts them; false when none is left. */
export async function consumeTrust(core: IdentityCore, id: string): Promise<boolean> {
  const changed = await core.db
    .updateTable('identity_trust')
    .set((set) => ({ remaining_uses: set('remaining_uses', '-', 1) }))
    .where('id', '=', id)
    .where((where) =>
      where.or([where('remaining_uses', 'is', null), where('remaining_uses', '>', 0)]),
    )
    .executeTakeFirst();
  return changed.numUpdatedRows > 0n;
}
