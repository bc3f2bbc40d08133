/**
 * Computes a row's status from whether it was created, its running operation, its last failure, its
 * attachments and any override. No other status is stored, so none can get stuck.
 */
import type { AttachmentStage, BackupRow, OperationColumns, VolumeRow } from '../tables.ts';

/** A volume's status while each kind of operation runs. */
export const volumeKinds = {
  'volume.create': 'creating',
  'volume.download': 'downloading',
  'volume.restore': 'restoring-backup',
  'volume.delete': 'deleting',
  'volume.discard': 'deleted',
  'volume.extend': 'extending',
  'volume.revert': 'reverting',
  'volume.retype': 'retyping',
  'volume.rekey': 'retyping',
  'volume.transfer': 'awaiting-transfer',
  'volume.upload': 'uploading',
  'volume.backup': 'backing-up',
  'volume.reimage': 'downloading',
} as const;

/** The status after a failure. Kinds that are not listed leave the volume usable. */
const volumeFailed: Readonly<Record<string, string>> = {
  'volume.create': 'error',
  'volume.download': 'error',
  'volume.delete': 'error_deleting',
};

export function volumeStatus(
  volume: OperationColumns & Pick<VolumeRow, 'mirror_of'>,
  attachments: readonly { readonly stage: string }[],
  transferring: boolean,
): string {
  const working = kindOf(volumeKinds, volume.operation_kind);
  if (volume.operation_id !== null && working !== undefined) return working;
  if (volume.mirror_of) return 'maintenance';
  if (volume.said_status) return volume.said_status;
  if (volume.failure !== null) {
    const failed = volumeFailed[volume.operation_kind ?? ''];
    if (failed !== undefined) return failed;
  }
  if (volume.made === 0)
    return volume.failure !== null && volume.operation_kind === 'volume.restore'
      ? 'error_restoring'
      : 'error';
  if (transferring) return 'awaiting-transfer';
  const at = (stage: AttachmentStage) => attachments.some((each) => each.stage === stage);
  if (at('detaching')) return 'detaching';
  if (at('attaching')) return 'attaching';
  if (at('attached')) return 'in-use';
  return at('reserved') ? 'reserved' : 'available';
}

export function snapshotStatus(snapshot: OperationColumns): string {
  return simpleStatus(snapshot, {
    'snapshot.delete': ['deleting', 'error_deleting'],
    'volume.unmanage': ['unmanaging', 'error'],
  });
}

export function groupStatus(group: OperationColumns): string {
  return simpleStatus(group, {
    'group.delete': ['deleting', 'error_deleting'],
    'group.update': ['updating', 'error'],
  });
}

export function backupStatus(backup: BackupRow): string {
  return simpleStatus(backup, {
    'backup.delete': ['deleting', 'error_deleting'],
    'backup.restore': ['restoring', 'available'],
  });
}

function simpleStatus(
  row: OperationColumns,
  kinds: Readonly<Record<string, readonly [working: string, failed: string]>>,
): string {
  const statuses = kinds[row.operation_kind ?? ''] ?? ['creating', 'error'];
  if (row.operation_id !== null) return statuses[0];
  if (row.said_status) return row.said_status;
  if (row.made === 0) return 'error';
  return row.failure === null ? 'available' : statuses[1];
}

function kindOf(kinds: Readonly<Record<string, string>>, kind: string | null): string | undefined {
  return kind !== null && Object.hasOwn(kinds, kind) ? kinds[kind] : undefined;
}

/** A group snapshot's status derives from those of its snapshots. */
export function groupSnapshotStatus(
  row: OperationColumns,
  snapshots: readonly OperationColumns[],
): string {
  const making = row.operation_kind === 'group_snapshot.create';
  if (row.operation_id !== null) return making ? 'creating' : 'deleting';
  if (row.said_status) return row.said_status;
  if (row.failure !== null) return making ? 'error' : 'error_deleting';
  const statuses = snapshots.map(snapshotStatus);
  if (statuses.some((status) => status.startsWith('error'))) return 'error';
  return statuses.includes('creating') ? 'creating' : 'available';
}
