/** The format of backups, for the control plane, which does not load the volume engine. */
export {
  backupObjectBytesMax,
  decodeBackupRecord,
  encodeBackupRecord,
} from './volumes/backups/backup-format.ts';
export type { BackupRecord, BackupStore } from './volumes/backups/backup-types.ts';
export { checkChain } from './volumes/backups/check-chain.ts';
export { deleteBackup } from './volumes/backups/delete-backup.ts';
