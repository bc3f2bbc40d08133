/** Deletes a volume, at once or after a period in which it can be restored. */
import Type, { type Static } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, isFailure, waitMsUntil } from '#common';
import {
  declareWorkflow,
  type Operation,
  rerunLater,
  type Step,
  unlessMissing,
  type Workflow,
} from '#core/operations';
import { deleteRows, findRows, tablesOf, updateRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { releaseKey } from '../key-holders.ts';
import { mirrorPinsOf } from '../mirrors/mirror-rules.ts';
import { keptHolderOf, reinstateVolumeQuota } from '../quotas.ts';
import { findRow, setOperationColumns, touchRow } from '../rows.ts';
import { addUserMessage } from '../status/messages.ts';
import { finishRowOperation, unlockRow } from '../status/operations.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { VolumeRow, VolumeTables } from '../tables.ts';
import { refuseClients, whyConnected, whyInUse } from '../writers.ts';
import { ignoreMissingResource } from './missing.ts';

const deletion = Type.Object({
  volumeId: Type.String(),
  cascade: Type.Optional(Type.Boolean()),
  /** Deletes the volume even if a client is connected. */
  force: Type.Optional(Type.Boolean()),
  /**
   * The generation of the volume's holders when a deferred deletion was requested. Every new writer
   * raises it.
   */
  generation: Type.Optional(Type.Integer()),
});
type Deletion = Static<typeof deletion>;
const minuteMs = 60_000;

export function deletionWorkflows(core: VolumeCore): readonly Workflow[] {
  return [deleteWorkflow(core), discardWorkflow(core)];
}

const removeStep = (core: VolumeCore): Step<Deletion> => ({
  name: 'remove',
  timeoutMs: 10 * minuteMs,
  retriesMax: 10,
  run: async ({ input, operation }) => {
    if (!(await claim(core, input.volumeId, operation.id))) return undefined;
    try {
      await removeData(core, input);
    } catch (error) {
      if (!isFailure(error) || error.code !== 'volume-in-use') throw error;
      // A failure would be retried, and would delete the volume as soon as its client paused.
      const { volumeId } = input;
      const why = (await whyKept(core, input)) ?? whyConnected(volumeId, 'deleted');
      return {
        commit: (transaction) => keep(core, tablesOf(transaction), { volumeId, why }, operation),
      };
    }
    return { commit: (transaction) => removeRows(core, tablesOf(transaction), input.volumeId) };
  },
});

/** A restorable volume's own address still works, and its writer does not know of the deletion. */
async function whyKept(core: VolumeCore, { volumeId, generation }: Deletion) {
  const why = await whyInUse(core, volumeId, 'deleted');
  if (why !== undefined || generation === undefined) return why;
  if ((await core.engine.holding(volumeId)).generation === generation) return undefined;
  return `Volume ${volumeId} was kept, because a client may have written to it after its deletion. Check its data, and delete it again.`;
}

/** Abandons the deletion of a volume that has a client, and adds a user message. */
async function keep(
  core: VolumeCore,
  transaction: Tx,
  { volumeId, why }: { readonly volumeId: string; readonly why: string },
  operation: Operation,
): Promise<void> {
  const row = await findRow(transaction, 'volume', volumeId);
  if (row === undefined) return;
  await core.quotas.reinstate(transaction, volumeId, { mayExceed: true });
  const free = { operation_id: null, operation_kind: null };
  await setOperationColumns(transaction, 'volume', volumeId, free, operation.id);
  await addUserMessage(core, transaction, {
    projectId: row.project_id,
    resource: { type: 'VOLUME', id: volumeId },
    event: 'VOLUME_VOLUME_VOLUME_DELETE',
    text: why,
    requestId: operation.requestId ?? '',
  });
}

/** Ends the period in which the volume can be restored. False if the volume was restored first. */
async function claim({ db }: VolumeCore, volumeId: string, operationId: string): Promise<boolean> {
  const { numUpdatedRows } = await db
    .updateTable('volume')
    .set({ operation_kind: 'volume.delete' })
    .where('id', '=', volumeId)
    .where('operation_id', '=', operationId)
    .executeTakeFirst();
  return numUpdatedRows === 1n;
}

function deleteWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'volume.delete',
    input: deletion,
    pointOfNoReturn: 'remove',
    steps: [
      {
        name: 'check',
        timeoutMs: minuteMs,
        retriesMax: 10,
        run: async ({ input }) => {
          await refuseOtherSnapshots(core, input);
          return undefined;
        },
      },
      removeStep(core),
    ],
    ended: (transaction, operation, { volumeId }) =>
      finishRowOperation(core, transaction, 'volume', volumeId, operation),
  });
}

const discarding = Type.Object({ ...deletion.properties, retiredMs: Type.Optional(Type.Number()) });

/**
 * The deadline of a deferred deletion. Up to 0.7, only the deadline of a retired volume was stored.
 */
export function keptUntilUs(
  { settings }: VolumeCore,
  { createdAtUs }: Operation,
  input: unknown,
): number {
  const storedMs = Value.Check(discarding, input) ? input.retiredMs : undefined;
  return createdAtUs + (storedMs ?? settings.restorableMs) * 1000;
}

/** A deferred deletion, which can be cancelled until its deadline. */
function discardWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'volume.discard',
    input: discarding,
    pointOfNoReturn: 'remove',
    steps: [
      {
        name: 'keep',
        timeoutMs: minuteMs,
        retriesMax: 10,
        run: async ({ input, operation }) => {
          const { volumeId } = input;
          const leftMs = waitMsUntil(core.clock, keptUntilUs(core, operation, input));
          if (leftMs > 0) return { againAfterMs: leftMs };
          if (await isBeingCopied(core, volumeId)) return rerunLater(operation, core.clock);
          if (input.force !== true) await refuseClients(core, volumeId, 'deleted');
          await refuseOtherSnapshots(core, input);
          return undefined;
        },
      },
      removeStep(core),
    ],
    ended: async (untyped, operation, { volumeId }) => {
      const transaction = tablesOf<VolumeTables>(untyped);
      const row = await findRow(transaction, 'volume', volumeId);
      const isOwn = row?.operation_id === operation.id;
      if (isOwn || row?.operation_id === null) await renameIfTaken(core, transaction, row);
      if (operation.state !== 'cancelled') {
        // A retired volume that could not be deleted counts again, even beyond the quota.
        if (isOwn) await core.quotas.reinstate(transaction, volumeId, { mayExceed: true });
        return finishRowOperation(core, transaction, 'volume', volumeId, operation);
      }
      // A cancellation is no failure. A retired volume counts against its quota again.
      if (isOwn) await reinstateVolumeQuota(core, transaction, volumeId);
      await unlockRow(transaction, 'volume', volumeId, operation);
    },
  });
}

/**
 * For a deleted volume that returns. Two volumes with one name would fail every command that uses
 * the name.
 */
export async function renameIfTaken(core: VolumeCore, transaction: Tx, row: VolumeRow) {
  const { id, name, project_id } = row;
  if (!name) return;
  const named = await findRows(transaction, 'volume', { project_id, name });
  const isDeleted = (one: VolumeRow) =>
    one.operation_id !== null && one.operation_kind === 'volume.discard';
  if (named.every((one) => one.id === id || isDeleted(one))) return;
  const free = `${[...name].slice(0, 50).join('')}-${id.slice(0, 8)}`;
  await touchRow(core, transaction, 'volume', id, { name: free });
}

/** Whether a volume is being created from this volume or from one of its snapshots. */
async function isBeingCopied({ db }: VolumeCore, volumeId: string): Promise<boolean> {
  const snapshots = db.selectFrom('volume_snapshot').select('id').where('volume_id', '=', volumeId);
  const copy = await db
    .selectFrom('volume')
    .select('id')
    .where((where) =>
      where.or([where('source_volid', '=', volumeId), where('snapshot_id', 'in', snapshots)]),
    )
    .where('made', '=', 0)
    .where('operation_id', 'is not', null)
    .executeTakeFirst();
  return copy !== undefined;
}

/** Snapshots without a row, as after `os-unmanage`, require `cascade`. */
export async function refuseOtherSnapshots(core: VolumeCore, input: Deletion): Promise<void> {
  const { volumeId, cascade } = input;
  if (cascade === true) return;
  const known = new Set(await snapshotsOf(core, volumeId));
  await ignoreMissingResource(async () => {
    const other = (await core.engine.listSnapshots(volumeId)).find(
      ({ id, expiresUs }) => !known.has(id) && expiresUs === undefined,
    );
    if (other === undefined) return;
    throw new Failure(
      'conflict',
      'snapshot-in-use',
      `Volume ${volumeId} has snapshot ${other.id}, which the volume API does not manage. Delete the volume with cascade, or delete the snapshot with "pileus volume snapshot-delete".`,
    );
  });
}

/**
 * Deletes the volume and its snapshots, and then its key. Its backups stay. Unless forced, it fails
 * with `volume-in-use` while the volume has a client.
 */
export async function removeData(core: VolumeCore, input: Deletion): Promise<void> {
  const { volumeId } = input;
  const why = input.force === true ? undefined : await whyKept(core, input);
  if (why !== undefined) throw new Failure('conflict', 'volume-in-use', why);
  // A mirror may be taking a pin just now.
  const cascade = input.cascade === true || (await mirrorPinsOf(core, volumeId)).length > 0;
  // With `cascade` the gateway deletes the snapshots itself, after it has checked for clients.
  const pins = cascade ? [] : await snapshotsOf(core, volumeId);
  for (const id of pins)
    await ignoreMissingResource(() => core.engine.deleteSnapshot(volumeId, id));
  if (pins.length > 0) await core.change((transaction) => clearBackupPins(transaction, volumeId));
  // `force` ignores stale guest connections, whose attachments are already deleted.
  const how = { force: true, unlessConnected: input.force !== true, cascade };
  await ignoreMissingResource(() => core.engine.delete(volumeId, how));
  const row = await findRow(core.db, 'volume', volumeId);
  await releaseKey(core, row?.encryption_key_id, { kind: 'volumes', id: volumeId });
  if (row !== undefined) for (const listener of core.onKeptChange) listener(row.project_id);
}

async function snapshotsOf(core: VolumeCore, volumeId: string): Promise<string[]> {
  const snapshots = await findRows(core.db, 'volume_snapshot', { volume_id: volumeId }, ['id']);
  return [...snapshots.map(({ id }) => id), ...(await pinsOf(core, volumeId))];
}

/** The snapshots that the volume's backups and mirror keep as the base of their next delta. */
export async function pinsOf(core: VolumeCore, volumeId: string): Promise<string[]> {
  const stored = (await unlessMissing(core.engine.listSnapshots(volumeId))) ?? [];
  return [
    ...(await backupPinsOf(core, volumeId)),
    ...(await mirrorPinsOf(core, volumeId)),
    ...stored.map(({ id }) => id).filter(isCommandPin),
  ];
}

/** The pins of `pileus volume backup`, whose backups have no rows. */
export const commandPinPrefix = 'backup-';

export const isCommandPin = (snapshotId: string): boolean =>
  snapshotId.startsWith(commandPinPrefix);

export async function backupPinsOf(core: VolumeCore, volumeId: string): Promise<string[]> {
  const rows = await core.db
    .selectFrom('volume_backup')
    .select('pin_id')
    .where('volume_id', '=', volumeId)
    .where('pin_id', '<>', '')
    .execute();
  return rows.map(({ pin_id }) => pin_id);
}

/** Deletes all rows of a volume, and releases its quota. */
export async function removeRows(
  core: VolumeCore,
  transaction: Tx,
  volumeId: string,
): Promise<void> {
  const snapshots = await transaction
    .deleteFrom('volume_snapshot')
    .where('volume_id', '=', volumeId)
    .returning('id')
    .execute();
  for (const { id } of snapshots) {
    await core.quotas.release(transaction, id);
    await recordVolumeUsage(core, transaction, 'snapshot', id);
  }
  for (const table of ['volume_attachment', 'volume_transfer'] as const)
    await transaction.deleteFrom(table).where('volume_id', '=', volumeId).execute();
  await clearBackupPins(transaction, volumeId);
  for (const table of ['volume', 'volume_unmanaged'] as const)
    await deleteRows(transaction, table, { id: volumeId });
  for (const holder of [volumeId, keptHolderOf(volumeId)])
    await core.quotas.release(transaction, holder);
  await recordVolumeUsage(core, transaction, 'volume', volumeId);
}

/** Backups of deleted data can still be restored, but cannot be parents any more. */
export async function clearBackupPins(transaction: Tx, volumeId: string): Promise<void> {
  await updateRows(transaction, 'volume_backup', { volume_id: volumeId }, { pin_id: '' });
}
