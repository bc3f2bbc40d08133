/** The rows of volume backups, copied to the storage. */
import { type BackupCatalog, cataloguedBackup } from '#core/volume';
import type { Rows } from '#quorum';
import { ControlRecords } from '#quorum/control-records';

export const backupCatalog = (tables: Rows): BackupCatalog =>
  new ControlRecords(tables, 'backup', cataloguedBackup);
