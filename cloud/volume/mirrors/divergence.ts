/** Saves unreplicated writes as an ordinary snapshot before the volume is overwritten. */

import { createHash } from 'node:crypto';
import { findRow, insertRows } from '#cloud/state';
import { isoSeconds } from '#common';
import type { VolumeCore } from '../core.ts';
import { countExisting, snapshotAmounts } from '../quotas.ts';
import { newRowColumns } from '../rows.ts';
import { addUserMessage } from '../status/messages.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { VolumeRow } from '../tables.ts';
import { typeNameOf } from '../workflows/change-volume.ts';

/** The incoming `pin` determines the snapshot's ID, so a retry creates no second snapshot. */
export async function keepDivergence(
  core: VolumeCore,
  volume: VolumeRow,
  { from, pin }: { readonly from: string; readonly pin: string },
): Promise<void> {
  const digest = createHash('sha256').update(`${volume.id} ${pin}`).digest('hex');
  const id = digest.replace(/^(.{8})(.{4})(.{3})(.{3})(.{12}).*/, '$1-$2-4$3-8$4-$5');
  const name = `diverged-${isoSeconds(core.clock.nowUs())}`;
  await core.engine.snapshot(volume.id, { id, name });
  const { project_id, user_id, size_gib } = volume;
  await core.changeOf(project_id, async (transaction) => {
    if ((await findRow(transaction, 'volume_snapshot', { id })) !== undefined) return;
    await insertRows(transaction, 'volume_snapshot', {
      ...newRowColumns(core.clock.nowUs(), 1),
      id,
      name,
      description: `Includes writes that had not reached region ${from} at the failover`,
      volume_id: volume.id,
      project_id,
      user_id,
      size_gib,
      metadata_json: '{}',
      group_snapshot_id: null,
    });
    const amounts = snapshotAmounts(await typeNameOf(transaction, volume.type_id), size_gib);
    await countExisting(core, transaction, project_id, id, amounts);
    await recordVolumeUsage(core, transaction, 'snapshot', id);
    await addUserMessage(core, transaction, {
      projectId: project_id,
      resource: { type: 'VOLUME', id: volume.id },
      event: 'VOLUME_VOLUME_MIRROR_DIVERGED',
      text: `Volume ${volume.id} had writes that its primary in region ${from} lacks. They are kept in snapshot ${id}. Create a volume from it to read them, or delete it.`,
      requestId: '',
    });
  });
}
