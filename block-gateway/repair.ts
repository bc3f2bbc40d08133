/** The repair of lost segments, which is loaded when something is lost. */
export { backupCopy } from './volumes/backups/backup-copy.ts';
export { repairSegments } from './volumes/verify/repair-segments.ts';
