/** The rules for extending a volume, for Cinder, the dashboard and `pileus volume`. */
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { isOperator } from '../operator/parts.ts';
import { quotaClaimOf, refuseTooLarge, volumeAmounts } from '../quotas.ts';
import { gibOf } from '../recovery/comparison.ts';
import { beginRowOperation, type Requester } from '../status/operations.ts';
import type { VolumeRow } from '../tables.ts';
import { typeNameOf } from '../workflows/change-volume.ts';
import { refuseChanging, refuseWhileCloning } from './readiness.ts';

/** Returns the operation's ID. */
export async function beginExtend(
  core: VolumeCore,
  transaction: Tx,
  by: Requester,
  { volume, toBytes }: { readonly volume: VolumeRow; readonly toBytes: number },
): Promise<string> {
  const { id, size_gib: fromGib, project_id: projectId } = volume;
  await refuseChanging(transaction, volume);
  // The volume would outgrow its pending clone.
  await refuseWhileCloning(transaction, 'source_volid', id);
  const toGib = Math.max(gibOf(toBytes), fromGib);
  if (!isOperator(by)) await refuseTooLarge(core, projectId, toGib, transaction);
  const amounts = volumeAmounts(await typeNameOf(transaction, volume.type_id), toGib);
  await quotaClaimOf(by)(core, transaction, projectId, id, amounts);
  const input = { volumeId: id, fromGib, toGib, toBytes };
  const start = { id, kind: 'volume.extend', input, projectId };
  return await beginRowOperation(core, transaction, by, { ...start, table: 'volume' });
}
