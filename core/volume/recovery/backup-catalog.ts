/**
 * Copies of backup rows outside the database. A backup's objects do not list its parents, so it can
 * be recovered only from this copy.
 */
import Type, { type Static } from 'typebox';
import type { EngineBackupRecord } from '../engine.ts';
import type { BackupRow } from '../tables.ts';

const text = Type.String();
const textOrNull = Type.Union([Type.String(), Type.Null()]);

export const cataloguedBackup = Type.Object({
  id: text,
  volume_id: text,
  project_id: text,
  user_id: text,
  name: textOrNull,
  container: text,
  parent_id: textOrNull,
  snapshot_id: textOrNull,
  pin_id: text,
  record_json: text,
  encryption_key_id: textOrNull,
  volume_json: text,
  zone: text,
  size_gib: Type.Number(),
  data_at_us: Type.Number(),
  created_at_us: Type.Number(),
});
export type CataloguedBackup = Static<typeof cataloguedBackup>;

export interface BackupCatalog {
  find(id: string): Promise<CataloguedBackup | undefined>;
  put(id: string, backup: CataloguedBackup): Promise<void>;
  delete(id: string): Promise<void>;
  ids(): AsyncIterable<string>;
}

/** Records in the storage are small, so long volume metadata is left out. */
const volumeBytesMax = 4_096;

export function catalogued(row: BackupRow, backupRecord: EngineBackupRecord): CataloguedBackup {
  const { id, volume_id, project_id, user_id, name, container, snapshot_id } = row;
  // An incremental backup may have become a full backup.
  const parent_id = backupRecord.chain.length === 0 ? null : row.parent_id;
  const { pin_id, encryption_key_id, zone, size_gib, data_at_us, created_at_us } = row;
  // The chain grows with every incremental backup; it follows from `parent_id`.
  const record = { ...backupRecord, chain: [] };
  return {
    id,
    volume_id,
    project_id,
    user_id,
    name,
    container,
    parent_id,
    snapshot_id,
    pin_id,
    encryption_key_id,
    zone,
    size_gib,
    data_at_us,
    created_at_us,
    record_json: JSON.stringify(record),
    volume_json: Buffer.byteLength(row.volume_json) > volumeBytesMax ? '{}' : row.volume_json,
  };
}
