/** The format of backups, for the control plane, which does not load the volume engine. */
export type { BackupCalls, BackupPlace, VerifiedBackup } from './volumes/backups/backup-calls.ts';
export { backupFiles } from './volumes/backups/backup-files.ts';
export type { CreatedBackup, OpenPlace } from './volumes/backups/backup-series.ts';
export {
  type BackupEntry,
  type BackupRecord,
  type BackupStore,
  backupObjectBytesMax,
} from './volumes/backups/backup-types.ts';
export { checkBackup } from './volumes/backups/check-backup.ts';
export { deleteBackup, type Freed } from './volumes/backups/delete-backup.ts';
export { isOfCinder, type ListedBackup } from './volumes/backups/list-backups.ts';
