/** A backup's engine record, and the store that has its objects. */
import { sql } from 'kysely';
import { Failure } from '#common';
import type { VolumeCore } from '../core.ts';
import type { Db, Tx } from '../database.ts';
import type { EngineBackupRecord, EngineBackupStore } from '../engine.ts';
import { findRow } from '../rows.ts';
import type { BackupRow } from '../tables.ts';

export async function theBackup(core: VolumeCore, backupId: string): Promise<BackupRow> {
  const row = await findRow(core.db, 'volume_backup', backupId);
  if (row !== undefined) return row;
  throw backupDeleted(backupId);
}

export async function recordOf(
  core: VolumeCore,
  backupId: string,
): Promise<{ readonly record: EngineBackupRecord; readonly store: EngineBackupStore }> {
  const row = await theBackup(core, backupId);
  if (row.record_json === null) throw backupDeleted(backupId);
  return { record: parseRecord(row.record_json), store: storeOf(core, row) };
}

export function storeOf(core: VolumeCore, row: BackupRow): EngineBackupStore {
  return core.backups.open(storingProjectOf(row), row.container);
}

/** The project that owns the container. */
const storingProjectOf = (row: BackupRow) => row.place_project_id ?? row.project_id;

/** The other backups in the container. Repeated imports and chains share objects. */
export async function backupsSharingContainer(
  db: Db | Tx,
  row: BackupRow,
): Promise<EngineBackupRecord[]> {
  const rows = await db
    .selectFrom('volume_backup')
    .select('record_json')
    .where(sql`coalesce(place_project_id, project_id)`, '=', storingProjectOf(row))
    .where('container', '=', row.container)
    .where('volume_id', '=', row.volume_id)
    .where('id', '<>', row.id)
    .execute();
  return rows.flatMap(({ record_json: text }) => (text === null ? [] : [parseRecord(text)]));
}

/** This module wrote the record, or validated it on import. */
export function parseRecord(text: string): EngineBackupRecord {
  return JSON.parse(text) as EngineBackupRecord;
}

const backupDeleted = (backupId: string): Failure =>
  new Failure(
    'missing',
    'backup-row-missing',
    'The backup was deleted during the operation. Choose another backup',
    { facts: { backupId } },
  );
