/** Saves writes that a primary lacks as an ordinary snapshot, before the volume is overwritten. */

import { createHash } from 'node:crypto';
import { isoSeconds } from '#common';
import { findRow, insertRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { countExisting, snapshotAmounts } from '../quotas.ts';
import { newRowColumns } from '../rows.ts';
import { addUserMessage } from '../status/messages.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { MirrorRow, VolumeRow } from '../tables.ts';
import { typeNameOf } from '../workflows/change-volume.ts';
import { requireVolumeRow } from '../workflows/create-volume.ts';
import type { MirrorStore } from './mirror-store.ts';

/** Nobody asked for these snapshots with a failover, so `status` lists their messages. */
const lostWritesEvent = 'VOLUME_VOLUME_MIRROR_LOST_WRITES';
const problemsMax = 10;

/**
 * For a former primary. The incoming `pin` determines the ID, so a retry creates no second
 * snapshot.
 */
export function keepDivergence(
  core: VolumeCore,
  volume: VolumeRow,
  { from, pin }: { readonly from: string; readonly pin: string },
): Promise<void> {
  const id = snapshotIdOf(volume.id, pin);
  const description = `Includes writes that had not reached region ${from} at the failover`;
  return addSnapshot(core, volume, { id, description }, (transaction) =>
    addUserMessage(core, transaction, {
      projectId: volume.project_id,
      resource: { type: 'VOLUME', id: volume.id },
      event: 'VOLUME_VOLUME_MIRROR_DIVERGED',
      text: `Volume ${volume.id} had writes that its primary in region ${from} lacks. They are kept in snapshot ${id}. Create a volume from it to read them, or delete it.`,
      requestId: '',
    }),
  );
}

/** The snapshot in which `keepLostWrites` has kept the secondary's pin. */
export async function findLostWrites(
  { db }: VolumeCore,
  { id, pin }: MirrorRow,
): Promise<string | undefined> {
  return (await findRow(db, 'volume_snapshot', { id: snapshotIdOf(id, `lost ${pin}`) }))?.id;
}

/** For a secondary whose primary was rolled back. Returns the row. */
export async function keepLostWrites(store: MirrorStore, mirror: MirrorRow): Promise<MirrorRow> {
  const { core, link } = store;
  if ((await findLostWrites(core, mirror)) !== undefined) return mirror;
  const complete = await store.rollBack(mirror);
  const volume = await requireVolumeRow(core, mirror.id);
  const id = snapshotIdOf(mirror.id, `lost ${mirror.pin}`);
  const description = `Includes writes that region ${mirror.peer} lost when it was rolled back`;
  const regions = { primary: mirror.peer, secondary: (await link.view()).self };
  await addSnapshot(core, volume, { id, description }, (transaction) =>
    reportLostWrites(core, transaction, { ...regions, volume, snapshot: id }),
  );
  return complete;
}

/** Both regions report the loss, once each. */
export async function reportLostWrites(
  core: VolumeCore,
  transaction: Tx,
  lost: { volume: VolumeRow; snapshot: string; primary: string; secondary: string },
): Promise<void> {
  const { volume, snapshot, primary, secondary } = lost;
  const text = `Volume ${volume.id} lost writes when region ${primary} was rolled back. Region ${secondary} keeps them in a snapshot. To read them: openstack --os-region-name ${secondary} volume create --snapshot ${snapshot} recovered`;
  if (
    (await findRow(transaction, 'volume_message', { resource_id: volume.id, text })) === undefined
  )
    await addUserMessage(core, transaction, {
      projectId: volume.project_id,
      resource: { type: 'VOLUME', id: volume.id },
      event: lostWritesEvent,
      text,
      requestId: '',
    });
}

export async function lostWritesProblems({ db, clock }: VolumeCore): Promise<string[]> {
  const messages = await db
    .selectFrom('volume_message')
    .select(['id', 'text'])
    .where('event_id', '=', lostWritesEvent)
    .where('forget_at_us', '>', clock.nowUs())
    .orderBy('created_at_us', 'desc')
    .limit(problemsMax)
    .execute();
  return messages.map(
    ({ id, text }) =>
      `${text}. To dismiss this: cinder --os-volume-api-version 3.3 message-delete ${id}`,
  );
}

function snapshotIdOf(volumeId: string, cause: string): string {
  const digest = createHash('sha256').update(`${volumeId} ${cause}`).digest('hex');
  return digest.replace(/^(.{8})(.{4})(.{3})(.{3})(.{12}).*/, '$1-$2-4$3-8$4-$5');
}

async function addSnapshot(
  core: VolumeCore,
  volume: VolumeRow,
  { id, description }: { readonly id: string; readonly description: string },
  report: (transaction: Tx) => Promise<void>,
): Promise<void> {
  const name = `diverged-${isoSeconds(core.clock.nowUs())}`;
  await core.engine.snapshot(volume.id, { id, name });
  const { project_id, user_id, size_gib } = volume;
  await core.changeOf(project_id, async (transaction) => {
    if ((await findRow(transaction, 'volume_snapshot', { id })) !== undefined) return;
    await insertRows(transaction, 'volume_snapshot', {
      ...newRowColumns(core.clock.nowUs(), 1),
      id,
      name,
      description,
      volume_id: volume.id,
      project_id,
      user_id,
      size_gib,
      metadata_json: '{}',
      group_snapshot_id: null,
    });
    const amounts = snapshotAmounts(await typeNameOf(transaction, volume.type_id), { size_gib });
    await countExisting(core, transaction, project_id, id, amounts);
    await recordVolumeUsage(core, transaction, 'snapshot', id);
    await report(transaction);
  });
}
