/** Ends a mirror at its receiving end. All functions require the mirror's lock. */
import { unlessMissing } from '#core/operations';
import { deleteRows, findRow } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { MirrorRow } from '../tables.ts';
import { backupPinsOf, removeData, removeRows } from '../workflows/delete-volume.ts';
import { keepLostWrites } from './divergence.ts';
import { covers, isStored } from './lineage.ts';
import type { Lineage } from './mirror-link.ts';
import { noTransfer, resetting } from './mirror-roles.ts';
import { isMirrorPin } from './mirror-rules.ts';
import type { MirrorStore } from './mirror-store.ts';

/**
 * `primary` is what the other region still has, or `deleted` if the user has deleted the volume.
 *
 * Invariant: a complete copy is deleted only if the primary covers it or was deleted. A copy with
 * snapshots, servers or writes that the primary may lack stays, as an ordinary volume.
 */
export async function endMirror(
  store: MirrorStore,
  row: MirrorRow,
  primary: Lineage | 'deleted',
): Promise<void> {
  const { core } = store;
  const { id, pin } = row;
  let mirror = row;
  if (row.role === 'secondary') {
    const hasData = await isStored(core, id);
    if (hasData && pin !== null && primary !== 'deleted' && !covers(primary, pin))
      mirror = await keepLostWrites(store, mirror);
    if (!(await isNeeded(core, id))) {
      await deleteCopy(store, mirror);
      await (primary === 'deleted' ? store.forget(mirror) : store.eraseRecord(id));
      return;
    }
    if (hasData) await store.rollBack(mirror);
  }
  const ended = { ...noTransfer, role: 'ended', pin: null, pin_at_us: core.clock.nowUs() } as const;
  await store.update([mirror], ended);
  await store.dropPins(id, []);
}

export async function isNeeded(core: VolumeCore, volume_id: string): Promise<boolean> {
  const user =
    (await findRow(core.db, 'volume_snapshot', { volume_id })) ??
    (await findRow(core.db, 'volume_attachment', { volume_id }));
  if (user !== undefined) return true;
  // A restored database may not have the rows of all snapshots yet.
  const stored = (await unlessMissing(core.engine.listSnapshots(volume_id))) ?? [];
  const pins = await backupPinsOf(core, volume_id);
  return stored.some(({ id }) => !isMirrorPin(id) && !pins.includes(id));
}

/** Deletes the data and the rows, and leaves the record. */
export async function deleteCopy(store: MirrorStore, mirror: MirrorRow): Promise<void> {
  const { core } = store;
  const { id } = mirror;
  const group_id = (await findRow(core.db, 'volume', { id }))?.group_id ?? '';
  await store.update([mirror], { role: 'secondary', pin: null, next_pin: resetting });
  await removeData(core, { volumeId: id, cascade: true, force: true });
  await core.change(async (transaction) => {
    await removeRows(core, transaction, id);
    await deleteRows(transaction, 'volume_mirror', { id });
    const group = await findRow(transaction, 'volume_group', {
      id: group_id,
      replication: 'enabled',
    });
    const user =
      (await findRow(transaction, 'volume', { group_id })) ??
      (await findRow(transaction, 'volume_group_snapshot', { group_id }));
    if (group === undefined || user !== undefined) return;
    await deleteRows(transaction, 'volume_group', { id: group_id });
    await core.quotas.release(transaction, group_id);
  });
}
