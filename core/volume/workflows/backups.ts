/**
 * Backup operations. A backup takes a pin, which is an engine snapshot, and uploads the changes
 * since its parent. The pin stays for the next incremental backup, until this backup or the volume
 * is deleted.
 */
import Type, { type Static } from 'typebox';
import { Failure, isFailure } from '#common';
import { declareWorkflow, type Operation, type Workflow } from '#core/operations';
import { deleteRows, tablesOf, updateRows } from '#core/state';
import { restoredColumns, restoredNames } from '../backed-up-volume.ts';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { holdKey, releaseKey } from '../key-holders.ts';
import { catalogued } from '../recovery/backup-catalog.ts';
import { findRow, touchRow } from '../rows.ts';
import { addUserMessage } from '../status/messages.ts';
import { finishRowOperation, markCreated, unlockRow } from '../status/operations.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { BackupRow, VolumeTables } from '../tables.ts';
import {
  backupsSharingContainer,
  parseRecord,
  recordOf,
  storeOf,
  theBackup,
} from './backup-records.ts';
import { makeVolume, transferTimeoutMs } from './create-volume.ts';
import { ignoreMissingResource } from './missing.ts';
import { replacementSteps } from './replace-content.ts';

const input = Type.Object({ backupId: Type.String(), volumeId: Type.String() });
const restoreInput = Type.Object({
  ...input.properties,
  /** Encrypts the content if the backup has no key. */
  toKeyId: Type.Optional(Type.Union([Type.String(), Type.Null()])),
});
const minuteMs = 60_000;

export function backupWorkflows(core: VolumeCore): readonly Workflow[] {
  return [createWorkflow(core), deleteWorkflow(core), restoreWorkflow(core)];
}

function createWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'backup.create',
    input,
    steps: [
      {
        name: 'pin',
        timeoutMs: minuteMs,
        retriesMax: 5,
        run: async ({ input: { backupId, volumeId } }) => {
          const row = await theBackup(core, backupId);
          // A backup of a user's snapshot uses that snapshot as its pin.
          if (row.snapshot_id === null) await core.engine.snapshot(volumeId, { id: row.pin_id });
          return undefined;
        },
        undo: async ({ input: { backupId, volumeId } }) => {
          const row = await theBackup(core, backupId);
          await ignoreMissingResource(() => core.engine.deleteSnapshot(volumeId, row.pin_id));
          return undefined;
        },
      },
      {
        name: 'ship',
        timeoutMs: transferTimeoutMs,
        retriesMax: 5,
        run: async ({ input: { backupId, volumeId }, operation, progress, signal }) => {
          const row = await theBackup(core, backupId);
          if (row.encryption_key_id === null) await refuseInheritedKey(core, volumeId);
          await holdKey(core, row.encryption_key_id, { kind: 'backups', id: backupId });
          const parent = row.parent_id === null ? undefined : await theBackup(core, row.parent_id);
          const isEncrypted = row.encryption_key_id !== null;
          const target = isEncrypted ? core.backups.findTarget(row.container) : undefined;
          let whyFull: string | undefined;
          let isRepaired = false;
          const record = await core.engine.backup({
            id: backupId,
            name: row.name ?? undefined,
            volumeName: restoredNames(row.volume_json).name ?? undefined,
            passphrase: target?.passphrase,
            volume: volumeId,
            snapshot: row.snapshot_id ?? row.pin_id,
            store: storeOf(core, row),
            prefix: prefixOf(row),
            ...(parent?.record_json ? { parent: parseRecord(parent.record_json) } : {}),
            onFull: (reason) => {
              whyFull = reason;
            },
            onRepaired: () => {
              isRepaired = true;
            },
            signal,
            onProgress: ({ doneBytes, totalBytes }) => progress(doneBytes, totalBytes, 'bytes'),
          });
          await core.backupCatalog?.put(backupId, catalogued(row, record));
          return {
            commit: async (untyped) => {
              const transaction = tablesOf<VolumeTables>(untyped);
              await markCreated(transaction, 'volume_backup', backupId, operation);
              await touchRow(core, transaction, 'volume_backup', backupId, {
                record_json: JSON.stringify(record),
              });
              if (whyFull !== undefined)
                await recordFull(core, transaction, { row, operation, reason: whyFull });
              const text = `Backup ${row.parent_id} is damaged, so backup ${row.id} has its own copy of that data. Prefer the new backup`;
              if (isRepaired) await addBackupMessage(core, transaction, { row, operation, text });
              if (target !== undefined && target.passphrase === undefined)
                await addBackupMessage(core, transaction, {
                  row,
                  operation,
                  text: `Backup ${row.id} would be lost with this cloud's keys. Ask the operator to give its target a passphrase in backup-targets.yaml`,
                });
            },
          };
        },
      },
    ],
    ended: async (untyped, operation, { backupId, volumeId }) => {
      const transaction = tablesOf<VolumeTables>(untyped);
      await finishRowOperation(core, transaction, 'volume_backup', backupId, operation);
      await unlockRow(transaction, 'volume', volumeId, operation);
    },
  });
}

/** Records that a requested incremental backup became a full backup. */
async function recordFull(
  core: VolumeCore,
  transaction: Tx,
  full: { readonly row: BackupRow; readonly operation: Operation; readonly reason: string },
): Promise<void> {
  const { row, operation, reason } = full;
  await updateRows(transaction, 'volume_backup', { id: row.id }, { parent_id: null });
  await recordVolumeUsage(core, transaction, 'backup', row.id);
  const text = `Backup ${row.id} is a full backup, because it could not build on backup ${row.parent_id}: ${reason}`;
  await addBackupMessage(core, transaction, { row, operation, text });
}

async function addBackupMessage(
  core: VolumeCore,
  transaction: Tx,
  details: { readonly row: BackupRow; readonly operation: Operation; readonly text: string },
): Promise<void> {
  const { row, operation, text } = details;
  await addUserMessage(core, transaction, {
    projectId: row.project_id,
    resource: { type: 'BACKUP', id: row.id },
    event: `VOLUME_BACKUP_${operation.workflow.toUpperCase().replace('.', '_')}`,
    text,
    requestId: operation.requestId ?? '',
  });
}

export function prefixOf(row: Pick<BackupRow, 'id' | 'volume_id'>): string {
  return `volume_${row.volume_id}/backup_${row.id}`;
}

/** A store failure ends in `error_deleting`. With `force`, the objects are left behind. */
function deleteWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'backup.delete',
    input: Type.Object({ ...input.properties, force: Type.Optional(Type.Boolean()) }),
    pointOfNoReturn: 'forget',
    steps: [
      {
        name: 'remove',
        timeoutMs: 60 * minuteMs,
        retriesMax: 5,
        run: async ({ input: { backupId, force }, operation }) => {
          const row = await theBackup(core, backupId);
          try {
            await deleteObjects(core, row);
            return undefined;
          } catch (error) {
            // A backup often fails because its store fails, and must still be deletable.
            if ((force !== true && row.record_json !== null) || !isFailure(error)) throw error;
            const text = `The objects of backup ${backupId} remain in ${row.container} under volume_${row.volume_id}: ${error.message}`;
            return {
              commit: (untyped) =>
                addBackupMessage(core, tablesOf(untyped), { row, operation, text }),
            };
          }
        },
      },
      {
        name: 'forget',
        timeoutMs: 10 * minuteMs,
        retriesMax: 10,
        run: async ({ input: { backupId, volumeId } }) => {
          const row = await findRow(core.db, 'volume_backup', backupId);
          // Earlier releases did all of this in the first step.
          if (row === undefined) return undefined;
          if (row.pin_id !== '')
            await ignoreMissingResource(() => core.engine.deleteSnapshot(volumeId, row.pin_id));
          await core.backupCatalog?.delete(backupId);
          await releaseKey(core, row.encryption_key_id, { kind: 'backups', id: backupId });
          return {
            commit: async (untyped) => {
              const transaction = tablesOf<VolumeTables>(untyped);
              await deleteRows(transaction, 'volume_backup', { id: backupId });
              await core.quotas.release(transaction, backupId);
              await recordVolumeUsage(core, transaction, 'backup', backupId);
            },
          };
        },
      },
    ],
    ended: (transaction, operation, { backupId }) =>
      finishRowOperation(core, transaction, 'volume_backup', backupId, operation),
  });
}

async function deleteObjects(core: VolumeCore, row: BackupRow): Promise<void> {
  // After a restore of the database, a row without a record may belong to a complete backup.
  if (row.record_json === null && (await core.operations.restore.holdsDeletions())) return;
  const record =
    row.record_json === null ? { prefix: prefixOf(row) } : parseRecord(row.record_json);
  // A backup that was imported twice has two IDs. Only the last deletion removes the objects.
  if ((await backupsSharingContainer(core.db, row)).some(({ prefix }) => prefix === record.prefix))
    return;
  await ignoreMissingResource(() =>
    core.engine.deleteBackup({ record, store: storeOf(core, row) }),
  );
}

/** Restores into an existing volume. */
function restoreWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'backup.restore',
    input: restoreInput,
    ...replacementSteps<Static<typeof restoreInput>>(
      core,
      {
        timeoutMs: transferTimeoutMs,
        retriesMax: 3,
        run: async ({ input: { backupId }, signal }) => {
          await core.engine.checkBackup({ ...(await recordOf(core, backupId)), signal });
          return undefined;
        },
      },
      {
        columns: async ({ backupId, toKeyId = null }) => {
          const { encryption_key_id: keyId, volume_json } = await theBackup(core, backupId);
          return { encryption_key_id: keyId ?? toKeyId, ...restoredColumns(volume_json) };
        },
        fill: (row, replace, { input: { backupId }, progress, signal }) =>
          makeVolume(core, row, { kind: 'backup', backupId }, { progress, signal, replace }),
      },
    ),
    ended: async (untyped, operation, { backupId, volumeId }) => {
      const transaction = tablesOf<VolumeTables>(untyped);
      await finishRowOperation(core, transaction, 'volume', volumeId, operation);
      await unlockRow(transaction, 'volume_backup', backupId, operation);
    },
  });
}

/** Up to release 0.5.0, a volume of a plain type inherited the key of an encrypted image. */
async function refuseInheritedKey(core: VolumeCore, volumeId: string): Promise<void> {
  if ((await core.engine.get(volumeId)).encryption === undefined) return;
  const message = `Volume ${volumeId} is encrypted with the key of its image, so its backup could not be restored. Retype or clone it to an encrypted type first`;
  throw new Failure('conflict', 'inherited-key', message);
}
