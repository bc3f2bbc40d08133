/** Compares the database's volumes with the storage: data, size, key and owner. */

import { Failure } from '#common';
import {
  type Difference,
  type Differences,
  inPages,
  orUnchecked,
  unlessMissing,
} from '#core/operations';
import { updateRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { findMirrorDifference } from '../mirrors/mirror-rules.ts';
import { countExisting, snapshotAmounts, volumeAmounts } from '../quotas.ts';
import { findRow } from '../rows.ts';
import { volumeStatus } from '../status/status.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { VolumeRow } from '../tables.ts';
import { typeNameOf } from '../workflows/change-volume.ts';
import { requireVolumeRow } from '../workflows/create-volume.ts';
import { compareAttachments } from './compare-attachments.ts';
import { compareSnapshots } from './compare-snapshots.ts';
import {
  type Comparison,
  gibOf,
  missingData,
  quotedNamePrefix,
  requireProject,
  type StoredVolume,
} from './comparison.ts';
import { recoverVolumeKey, typeFor } from './volume-keys.ts';

export async function* compareVolumes(comparison: Comparison): Differences {
  const { db } = comparison.core;
  const rows = inPages((afterId, limit) =>
    db
      .selectFrom('volume')
      .select(['id', 'project_id'])
      .where('id', '>', afterId)
      .orderBy('id')
      .limit(limit)
      .execute(),
  );
  for await (const { id, project_id: projectId } of rows)
    yield* orUnchecked({ resource: 'volume', id, projectId }, compareVolume(comparison, id));
}

async function* compareVolume(comparison: Comparison, id: string): Differences {
  const { core, store } = comparison;
  const mirror = await findMirrorDifference(core, id);
  if (mirror !== undefined) yield { ...mirror, resource: 'volume', id, kind: 'changed' };
  const before = await findRow(core.db, 'volume', id);
  const current = await unlessMissing(store.get(id));
  const stored = current?.state === 'ready' ? current : undefined;
  const row = await findRow(core.db, 'volume', id);
  if (row === undefined) return;
  // A volume is compared after its operation ends. Attachments protect the volume, so they are
  // compared at once.
  const isSettled = row.operation_id === null && JSON.stringify(before) === JSON.stringify(row);
  if (stored === undefined) {
    if (isSettled && row.made === 1) yield missingData(core, 'volume', row, { volumeId: id });
    return;
  }
  yield* compareAttachments(comparison, row);
  if (!isSettled) return;
  yield* compareFields(comparison, row, stored);
  yield* compareSnapshots(comparison, await requireVolumeRow(core, id));
}

function* compareFields(
  comparison: Comparison,
  row: VolumeRow,
  stored: StoredVolume,
): Iterable<Difference> {
  const { core } = comparison;
  const changed = (detail: string) =>
    ({
      resource: 'volume',
      id: row.id,
      projectId: row.project_id,
      kind: 'changed',
      detail: `${quotedNamePrefix(row.name)}${detail}`,
    }) as const;
  const keyId = stored.encryption?.keyId ?? null;
  if (keyId !== row.encryption_key_id)
    yield {
      ...changed(
        `has key ${keyId ?? 'none'} in the storage and ${row.encryption_key_id ?? 'none'} in the database`,
      ),
      repair: () => repairKey(comparison, row, keyId),
    };
  const sizeGib = gibOf(stored.sizeBytes);
  if (sizeGib !== row.size_gib)
    yield {
      ...changed(`has ${sizeGib} GiB in the storage and ${row.size_gib} in the database`),
      repair: () =>
        amend(core, row, { size_gib: sizeGib }).then(() => `its size is now ${sizeGib} GiB`),
    };
  if (isInterrupted(row))
    yield {
      ...changed('is complete in the storage, but a cancelled operation left it in error'),
      repair: async () => {
        if (keyId !== null)
          await recoverVolumeKey(comparison, { ...row, encryption_key_id: keyId });
        await amend(core, row, { made: 1, failure: null });
        return 'it can be used again';
      },
    };
  if (stored.project !== row.project_id)
    yield {
      ...changed(`was transferred to project ${stored.project}`),
      adopt: ({ projectId = stored.project, userId }) => transfer(core, row, { projectId, userId }),
    };
}

/**
 * A cancellation undoes the steps, except the cancellation of a held operation, which leaves the
 * data.
 */
const isInterrupted = (row: VolumeRow): boolean =>
  row.failure === 'The operation was cancelled.' &&
  volumeStatus(row, [], false).startsWith('error');

async function repairKey(
  comparison: Comparison,
  row: VolumeRow,
  keyId: string | null,
): Promise<string> {
  const { core, keys } = comparison;
  const oldKeyId = row.encryption_key_id;
  const isRetyped = (keyId === null) !== (oldKeyId === null);
  const typeId = isRetyped ? (await typeFor(core, row.project_id, keyId)).id : row.type_id;
  await recoverVolumeKey(comparison, { ...row, encryption_key_id: keyId });
  await amend(core, row, { encryption_key_id: keyId, type_id: typeId });
  const holder = { kind: 'volumes', id: row.id } as const;
  // While the storage has the old key, a backup or image missing from the database may need it.
  if (
    oldKeyId !== null &&
    (!(await keys.hasCopy(oldKeyId)) || (await core.keys.heldByOthers(oldKeyId, holder)))
  )
    await core.keys.release(oldKeyId, holder);
  return `its key is now ${keyId ?? 'none'}${isRetyped ? ` and its type ${typeId}` : ''}`;
}

async function transfer(
  core: VolumeCore,
  row: VolumeRow,
  to: { readonly projectId: string; readonly userId: string },
): Promise<string> {
  await requireProject(core, to.projectId);
  const project_id = to.projectId;
  const owner = { project_id, user_id: to.userId };
  await core.changeOf(to.projectId, async (transaction) => {
    const volume = await amendIn(core, transaction, row.id, owner);
    const typeName = await typeNameOf(transaction, volume.type_id);
    const snapshots = await transaction
      .updateTable('volume_snapshot')
      .set(owner)
      .where('volume_id', '=', row.id)
      .returning(['id', 'size_gib', 'scheduled'])
      .execute();
    await updateRows(transaction, 'volume_schedule', { id: row.id }, { user_id: to.userId });
    for (const { id, ...snapshot } of snapshots) {
      await countExisting(core, transaction, to.projectId, id, snapshotAmounts(typeName, snapshot));
      await recordVolumeUsage(core, transaction, 'snapshot', id);
    }
    await updateRows(transaction, 'volume_attachment', { volume_id: row.id }, { project_id });
    await transaction.deleteFrom('volume_transfer').where('volume_id', '=', row.id).execute();
    if (volume.encryption_key_id !== null)
      await core.keys.move(transaction, volume.encryption_key_id, to);
  });
  await core.engine.change(row.id, { project: to.projectId });
  return `it now belongs to project ${to.projectId}`;
}

const amend = (core: VolumeCore, row: VolumeRow, change: Partial<VolumeRow>): Promise<VolumeRow> =>
  core.changeOf(row.project_id, (transaction) => amendIn(core, transaction, row.id, change));

/** Also updates the volume's quota and usage. */
async function amendIn(
  core: VolumeCore,
  transaction: Tx,
  id: string,
  change: Partial<VolumeRow>,
): Promise<VolumeRow> {
  const row = await transaction
    .updateTable('volume')
    .set({ ...change, updated_at_us: core.clock.nowUs() })
    .where('id', '=', id)
    .where('operation_id', 'is', null)
    .returningAll()
    .executeTakeFirst();
  if (row === undefined)
    throw new Failure(
      'conflict',
      'volume-busy',
      `An operation is changing volume ${id}: try again when it has ended`,
    );
  const amounts = volumeAmounts(await typeNameOf(transaction, row.type_id), row.size_gib);
  await countExisting(core, transaction, row.project_id, id, amounts);
  await recordVolumeUsage(core, transaction, 'volume', id);
  return row;
}
