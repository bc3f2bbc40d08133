/**
 * Gives rows to the volumes, snapshots and exports that `pileus volume` has made in the engine: all
 * resources of earlier releases, and the volume of a command that was killed after creating it.
 *
 * Invariant: a row is inserted before its resource is created by a workflow, and deleted after the
 * resource. So the rows are read both before and after the engine, and what neither read knows is
 * not in the middle of a workflow.
 */

import { inParallel, isFailure } from '#common';
import { inPages, unlessMissing } from '#core/operations';
import { findRows, insertRows, findRow as rowWhere, updateRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { engineIdOf, exportRow, ownAddress, protocolOf } from '../exports/export-rows.ts';
import { finishExports } from '../exports/exports.ts';
import { isUuid } from '../fields.ts';
import { holdKey, isProjectKey } from '../key-holders.ts';
import { countExisting, snapshotAmounts, volumeAmounts } from '../quotas.ts';
import { gibOf, type StoredAttachment, type StoredVolume } from '../recovery/comparison.ts';
import { defaultType, findType } from '../resources/types/types.ts';
import { blankVolumeColumns, findRow, newRowColumns, type Reader } from '../rows.ts';
import { typeAllowsMultiattach } from '../specs.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { SnapshotRow, VolumeRow } from '../tables.ts';
import { typeNameOf } from '../workflows/change-volume.ts';
import { indexedVolumes, type Operator, operatorUser } from './parts.ts';

const inFlightMax = 4;

/** Runs at every start. Unless there is work, it only compares the admin project's index. */
export async function adoptAll(operator: Operator, signal: AbortSignal): Promise<void> {
  const { core } = operator;
  const unrecorded: string[] = [];
  for await (const { id, isRecorded } of indexedVolumes(core, await operator.adminProject()))
    if (!isRecorded) unrecorded.push(id);
  await inParallel(unrecorded, inFlightMax, async (id) => {
    signal.throwIfAborted();
    await adoptIfStandalone(operator, id);
  });
  const earlier = inPages((afterId, limit) =>
    core.db
      .selectFrom('volume')
      .select('id')
      .where('needs_adoption', '=', 1)
      .where('id', '>', afterId)
      .orderBy('id')
      .limit(limit)
      .execute(),
  );
  // An open recovery compares these volumes itself.
  if (!(await core.operations.restore.holdsDeletions()))
    for await (const { id } of earlier) {
      signal.throwIfAborted();
      await adopt(operator, id);
    }
  await finishExports(core);
}

/** For a volume that a command may have created, and that had no row a moment ago. */
export async function adoptIfStandalone(operator: Operator, id: string): Promise<void> {
  const { core, store } = operator;
  const { restore } = core.operations;
  if (!restore.isChecked || (await operator.isServerDisk(id))) return;
  if ((await rowWhere(core.db, 'volume_unmanaged', { id })) !== undefined) return;
  if ((await restore.idsInUse()).has(id)) return;
  const stored = await unlessMissing(store.get(id));
  if (stored?.state !== 'ready' || stored.sealed || stored.mirror === true) return;
  const attachments = await store.listAttachments(id);
  if (isStandalone(stored, attachments, (await restore.recovery()) !== undefined))
    await adopt(operator, id, stored.project);
  // The operator decides, with `pileus backup review`, also after the recovery has finished.
  else if ((await findRow(core.db, 'volume', id)) === undefined) await markUnmanaged(core.db, id);
}

/**
 * Only the command line writes attachments without a note. A restored database also lacks newer
 * servers and API volumes, so then the volume must have its own address, and no project's key.
 */
function isStandalone(
  { encryption }: StoredVolume,
  attachments: readonly StoredAttachment[],
  isRestored: boolean,
): boolean {
  const isOperators = (one: StoredAttachment) =>
    one.id === ownAddress.id || protocolOf(one) !== undefined || (!isRestored && one.note === '');
  if (!attachments.every(isOperators)) return false;
  if (!isRestored) return true;
  return attachments.some(({ id }) => id === ownAddress.id) && !isProjectKey(encryption?.keyId);
}

export async function markUnmanaged(db: Reader, id: string): Promise<void> {
  await db
    .insertInto('volume_unmanaged')
    .values({ id })
    .onConflict((conflict) => conflict.column('id').doNothing())
    .execute();
}

/** Idempotent. The key may have been deleted with the original, so that only its copy exists. */
export async function adoptRestored(operator: Operator, id: string): Promise<void> {
  const { core, store } = operator;
  const { project: projectId, encryption } = await store.get(id);
  const keyId = encryption?.keyId;
  if (isProjectKey(keyId))
    await core.keys
      .ensure({ id: keyId, name: `volume-${id}`, projectId, userId: operatorUser })
      .catch((error: unknown) => {
        // The volume shares the key of the original's project, as an operator's clone does.
        if (!isFailure(error) || error.code !== 'key-of-others') throw error;
      });
  await holdKey(core, keyId, { kind: 'volumes', id });
  await adopt(operator, id, projectId);
}

/**
 * Idempotent. Without `projectId` this only completes an existing row. The volume may exceed the
 * quota.
 */
export async function adopt(operator: Operator, id: string, projectId?: string): Promise<void> {
  const { core, store } = operator;
  const present = await findRow(core.db, 'volume', id);
  const owner = present?.project_id ?? projectId;
  if (owner === undefined || present?.needs_adoption === 0) return;
  const before = await knownIds(core.db, id);
  const stored = await unlessMissing(store.get(id));
  if (stored?.state !== 'ready') {
    await updateRows(core.db, 'volume', { id }, { needs_adoption: 0 });
    return;
  }
  const snapshots = await store.listSnapshots(id);
  const attachments = await store.listAttachments(id);
  const fresh = present === undefined ? await newRow(core, stored, owner) : undefined;
  // A clone shares its source's key, which must outlive the source.
  await holdKey(core, fresh?.encryption_key_id, { kind: 'volumes', id });
  await core.changeOf(owner, async (transaction) => {
    const now = await findRow(transaction, 'volume', id);
    const volume = now ?? fresh;
    if (volume === undefined || now?.needs_adoption === 0) return;
    await recordVolume(core, transaction, { volume, stored, isNew: now === undefined });
    const known = new Set([...before, ...(await knownIds(transaction, id))]);
    for (const { id: snapshot, name, sizeBytes, createdUs } of snapshots)
      if (isUuid(snapshot) && !known.has(snapshot))
        await recordSnapshot(core, transaction, volume, {
          id: snapshot,
          name: name || null,
          size_gib: gibOf(sizeBytes),
          created_at_us: createdUs,
          made: 1,
        });
    for (const one of attachments) {
      // Earlier releases did not record whether a volume was created with `--export`, and its
      // address may be in use. On an API volume, `pileus volume show` has made the address.
      const wasPrinted = one.note === '' && (one.id !== ownAddress.id || now === undefined);
      const protocol = protocolOf(one) ?? (wasPrinted ? 'nbd' : undefined);
      if (protocol === undefined || known.has(one.id)) continue;
      const row = exportRow(volume, { ...one, protocol, name: one.id, id: core.newId() });
      await insertRows(transaction, 'volume_attachment', row);
    }
  });
}

/** The engine's IDs of the volume's snapshots, pins and attachments that have a row. */
async function knownIds(db: Reader, id: string): Promise<(string | null)[]> {
  const own = { volume_id: id };
  return [
    ...(await findRows(db, 'volume', { id }, ['operation_id'])).map((row) => row.operation_id),
    ...(await findRows(db, 'volume_snapshot', own, ['id'])).map((row) => row.id),
    ...(await findRows(db, 'volume_backup', own)).flatMap((row) => [row.id, row.pin_id]),
    ...(await findRows(db, 'volume_attachment', own)).map(engineIdOf),
  ];
}

/** The built-in type, because the volume keeps its own limits, durability and key. */
async function newRow(core: VolumeCore, stored: StoredVolume, owner: string): Promise<VolumeRow> {
  const type =
    (await findType(core.db, core.settings.defaultType)) ?? (await defaultType(core, owner));
  return {
    ...blankVolumeColumns,
    ...newRowColumns(core.clock.nowUs(), 1),
    id: stored.id,
    project_id: owner,
    user_id: operatorUser,
    name: stored.name,
    description: null,
    size_gib: gibOf(stored.sizeBytes),
    type_id: type.id,
    zone: core.settings.zone,
    multiattach: typeAllowsMultiattach(type) ? 1 : 0,
    encryption_key_id: stored.encryption?.keyId ?? null,
    created_at_us: stored.createdUs,
  };
}

async function recordVolume(
  core: VolumeCore,
  transaction: Tx,
  { volume, stored, isNew }: { volume: VolumeRow; stored: StoredVolume; isNew: boolean },
): Promise<void> {
  const { id } = volume;
  // A running operation records the size itself.
  const hasGrown = volume.operation_id === null && gibOf(stored.sizeBytes) > volume.size_gib;
  const size_gib = hasGrown ? gibOf(stored.sizeBytes) : volume.size_gib;
  if (isNew) await insertRows(transaction, 'volume', volume);
  else await updateRows(transaction, 'volume', { id }, { size_gib, needs_adoption: 0 });
  if (!isNew && !hasGrown) return;
  const amounts = volumeAmounts(await typeNameOf(transaction, volume.type_id), size_gib);
  await countExisting(core, transaction, volume.project_id, id, amounts);
  await recordVolumeUsage(core, transaction, 'volume', id);
}

/** Inserts the row of an operator's snapshot. The snapshot may exceed the quota. */
export async function recordSnapshot(
  core: VolumeCore,
  transaction: Tx,
  volume: VolumeRow,
  own: Pick<SnapshotRow, 'id' | 'name' | 'size_gib' | 'created_at_us' | 'made' | 'scheduled'>,
): Promise<void> {
  await insertRows(transaction, 'volume_snapshot', {
    ...newRowColumns(core.clock.nowUs(), 0),
    ...own,
    volume_id: volume.id,
    project_id: volume.project_id,
    user_id: operatorUser,
    description: null,
    metadata_json: '{}',
    group_snapshot_id: null,
  });
  const amounts = snapshotAmounts(await typeNameOf(transaction, volume.type_id), own);
  await countExisting(core, transaction, volume.project_id, own.id, amounts);
  await recordVolumeUsage(core, transaction, 'snapshot', own.id);
}
