/** The rules for reverting a volume, for Cinder, the dashboard and `pileus volume`. */
import { toleratedSkewUs } from '#common';
import type { VolumeCore } from '../core.ts';
import type { Db, Tx } from '../database.ts';
import { volumeFailure } from '../failures.ts';
import { isOperator } from '../operator/parts.ts';
import { findRow } from '../rows.ts';
import { beginRowOperation, type Requester } from '../status/operations.ts';
import { snapshotStatus } from '../status/status.ts';
import type { VolumeRow } from '../tables.ts';
import { type RevertTarget, refuseFullUndoSpace } from '../undo-points.ts';
import { refuseClients, refuseHolders } from '../writers.ts';
import { refuseChanging } from './readiness.ts';

export interface RevertRequest {
  readonly to: RevertTarget;
  /** Reads the row with the requester's rights. */
  find(from: Db | Tx): Promise<VolumeRow>;
  /** The further conditions of a protocol. */
  check?(transaction: Tx, volume: VolumeRow): Promise<void>;
}

/** Returns the operation's ID. Exports without a client, and later snapshots, stay. */
export async function requestRevert(
  core: VolumeCore,
  by: Requester,
  { to, find, check }: RevertRequest,
): Promise<string> {
  const { id, project_id: projectId } = await find(core.db);
  await refuseClients(core, id, 'reverted');
  if (!isOperator(by)) await refuseFullUndoSpace(core, id);
  return await core.changeOf(projectId, async (transaction) => {
    const volume = await find(transaction);
    await check?.(transaction, volume);
    await refuseChanging(transaction, volume);
    await refuseHolders(core, id, { transaction, change: 'reverted' });
    await checkTarget(core, transaction, id, to);
    const input = { volumeId: id, ...('snapshot' in to ? { snapshotId: to.snapshot } : to) };
    const start = { id, kind: 'volume.revert', input, projectId: volume.project_id };
    return await beginRowOperation(core, transaction, by, { ...start, table: 'volume' });
  });
}

async function checkTarget(core: VolumeCore, transaction: Tx, id: string, to: RevertTarget) {
  const refused = (why: string) => volumeFailure('refused', { why });
  if ('snapshot' in to) {
    // An undo point has no row.
    const row = await findRow(transaction, 'volume_snapshot', to.snapshot);
    if (row !== undefined && (row.volume_id !== id || snapshotStatus(row) !== 'available'))
      throw refused(`Snapshot ${row.id} is not an available snapshot of volume ${id}.`);
  } else if (to.atMs * 1000 > core.clock.latestUs() + toleratedSkewUs)
    throw refused(
      `Volume ${id} cannot be reverted to a time in the future. Check the time and its zone.`,
    );
}
