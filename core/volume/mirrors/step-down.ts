/**
 * A rolled-back primary whose secondary has newer writes becomes a secondary, and is then refilled
 * (`check-primary.ts`). It may do so only if nobody has used the volume since its last confirmed
 * pin: a guest must never see its disk change, and a new write must not be displaced.
 */

import { findRow } from '#core/state';
import type { Db, Tx } from '../database.ts';
import type { MirrorRow } from '../tables.ts';
import { whyInUse } from '../writers.ts';
import { noTransfer } from './mirror-roles.ts';
import { storedPins } from './mirror-rules.ts';
import type { MirrorStore } from './mirror-store.ts';

/** Requires the locks. Returns false, and leaves the roles, if any volume of the group was used. */
export async function stepDown(
  store: MirrorStore,
  { group, behind }: { group: readonly MirrorRow[]; behind: readonly MirrorRow[] },
): Promise<boolean> {
  if (!(await areUntouched(store, group)) || (await areInUse(store.core.db, group))) return false;
  const isFree = await store.change(async (transaction, save) => {
    if (await areInUse(transaction, group)) return false;
    for (const row of behind) await save({ ...row, role: 'yielding' });
    return true;
  });
  if (!isFree) return false;
  for (const { id } of behind) await store.cutClients(id);
  // A client may have connected and written since the first check.
  if (await areUntouched(store, behind)) {
    await store.update(behind, { ...noTransfer, role: 'secondary' });
    return true;
  }
  for (const row of behind) await store.update([row], { role: row.role });
  return false;
}

async function areUntouched({ core, link }: MirrorStore, rows: readonly MirrorRow[]) {
  for (const { id, pin } of rows) {
    if (pin === null || !(await storedPins(core, id)).includes(pin)) return false;
    if ((await link.engine.listAttachments(id)).length > 0) return false;
    if ((await whyInUse(core, id, 'failed over')) !== undefined) return false;
    if (await link.engine.isChangedSince(id, pin)) return false;
  }
  return true;
}

async function areInUse(db: Db | Tx, rows: readonly MirrorRow[]): Promise<boolean> {
  for (const { id } of rows) {
    if ((await findRow(db, 'volume', { id }))?.operation_id !== null) return true;
    for (const table of ['volume_attachment', 'volume_transfer'] as const)
      if ((await findRow(db, table, { volume_id: id })) !== undefined) return true;
  }
  return false;
}
