/**
 * A rebuild from one of the server's own snapshots is a revert, and keeps the boot disk that it
 * replaces as an *undo point*. Undoing it is a rebuild from that disk, and so a revert itself.
 */
import { undoPeriodS } from '#core/api';
import { deleteRows, findRows, sortedRows, updateRows } from '#core/state';
import type { ComputeCore, Db, Tx } from './core.ts';
import { notFound, refused } from './failures.ts';
import type { ServerRow, UndoPointRow } from './tables.ts';
import { ignoreMissing } from './workflows/missing.ts';

const atOnceMax = 100;
/** They count against no quota, so their number bounds the space that a server's reverts hold. */
const pointsMax = 16;

/** Those that have not expired, oldest first. */
export async function listUndoPoints(
  { clock }: ComputeCore,
  db: Db | Tx,
  serverId: string,
): Promise<UndoPointRow[]> {
  const own = { server_id: serverId };
  const rows = await sortedRows(db, 'compute_undo_point', own, ['created_at_us']);
  return rows.filter(({ expires_at_us }) => expires_at_us > clock.latestUs());
}

/** Idempotent. `server` is the row before the revert. */
export async function addUndoPoint(
  { clock }: ComputeCore,
  transaction: Tx,
  server: ServerRow,
  volumeId: string,
): Promise<void> {
  const nowUs = clock.latestUs();
  const { id: server_id, image_id, image_json, firmware } = server;
  const times = { created_at_us: nowUs, expires_at_us: nowUs + undoPeriodS * 1_000_000 };
  await transaction
    .insertInto('compute_undo_point')
    .values({ id: volumeId, server_id, image_id, image_json, firmware, ...times })
    .onConflict((conflict) => conflict.column('id').doNothing())
    .execute();
}

/**
 * Before a revert. No undo point is deleted to make room, since each may be an only copy. An undo
 * has `spare` places, so that the last revert can be undone too.
 */
export async function refuseFurtherUndoPoint(
  core: ComputeCore,
  tx: Tx,
  serverId: string,
  { spare = 0 } = {},
) {
  const points = await listUndoPoints(core, tx, serverId);
  const next = points.at(-pointsMax - spare);
  if (next === undefined) return;
  throw refused(
    `Server ${serverId} has ${points.length} undo points, and no room for another. Retry after ${new Date(next.expires_at_us / 1000).toISOString()}, or delete undo points in the dashboard or with DELETE /servers/${serverId}/undo-points/ID.`,
    { problem: 'undo-points-full' },
  );
}

/** At its owner's request. `deleteExpiredUndoPoints` frees the disk once no operation needs it. */
export async function expireUndoPoint(core: ComputeCore, serverId: string, id: string) {
  if (!(await listUndoPoints(core, core.db, serverId)).some((one) => one.id === id))
    throw notFound('Undo point', id);
  await updateRows(core.db, 'compute_undo_point', { id }, { expires_at_us: 0 });
}

/** A server's running operation may be reading one, or may yet return to it. */
export async function deleteExpiredUndoPoints(core: ComputeCore): Promise<void> {
  const expired = await core.db
    .selectFrom('compute_undo_point')
    .innerJoin('compute_server', 'compute_server.id', 'compute_undo_point.server_id')
    .select('compute_undo_point.id')
    .where('expires_at_us', '<=', core.clock.earliestUs())
    .where('operation_id', 'is', null)
    .limit(atOnceMax)
    .execute();
  for (const { id } of expired) await deleteUndoPoint(core, id);
}

export async function deleteUndoPoints(core: ComputeCore, serverId: string): Promise<void> {
  for (const { id } of await findRows(core.db, 'compute_undo_point', { server_id: serverId }))
    await deleteUndoPoint(core, id);
}

/** After a restore of the control plane, the volume may have become a server's disk again. */
async function deleteUndoPoint({ db, engine }: ComputeCore, id: string): Promise<void> {
  const disks = await findRows(db, 'compute_disk', { volume_id: id });
  if (disks.length === 0)
    await ignoreMissing(() => engine.delete(id, { force: true, cascade: true }));
  await deleteRows(db, 'compute_undo_point', { id });
}
