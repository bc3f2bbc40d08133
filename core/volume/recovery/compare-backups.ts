/** Finds backups whose objects are missing, and backups that only the storage's catalog has. */

import { Failure } from '#common';
import {
  type Difference,
  type Differences,
  inPages,
  orUnchecked,
  unlessMissing,
} from '#core/operations';
import type { VolumeCore } from '../core.ts';
import { holdKey } from '../key-holders.ts';
import { backupAmounts, countExisting } from '../quotas.ts';
import { findRow } from '../rows.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { BackupRow } from '../tables.ts';
import { parseRecord, storeOf } from '../workflows/backup-records.ts';
import type { CataloguedBackup } from './backup-catalog.ts';
import { type Comparison, missingData, quotedNamePrefix, requireProject } from './comparison.ts';

export async function* compareBackups(comparison: Comparison): Differences {
  const { core, inUse } = comparison;
  const rows = inPages((afterId, limit) =>
    core.db
      .selectFrom('volume_backup')
      .selectAll()
      .where('id', '>', afterId)
      .orderBy('id')
      .limit(limit)
      .execute(),
  );
  for await (const row of rows) {
    const about = { resource: 'backup', id: row.id, projectId: row.project_id };
    if (row.operation_id === null) yield* orUnchecked(about, compareKnown(core, row));
  }
  const unknown: CataloguedBackup[] = [];
  for await (const id of core.backupCatalog?.ids() ?? []) {
    if (inUse.has(id) || (await findRow(core.db, 'volume_backup', id))?.made === 1) continue;
    const entry = await core.backupCatalog?.find(id);
    if (entry !== undefined) unknown.push(entry);
  }
  // Parents first.
  for (const entry of unknown.sort((a, b) => a.created_at_us - b.created_at_us))
    yield unknownBackup(comparison, entry, unknown);
}

async function* compareKnown(core: VolumeCore, row: BackupRow): Differences {
  if (row.record_json === null) return;
  const { prefix } = parseRecord(row.record_json);
  if (await storeOf(core, row).has(`${prefix}/manifest`)) return;
  yield missingData(core, 'volume_backup', row, { backupId: row.id, volumeId: row.volume_id });
}

function unknownBackup(
  comparison: Comparison,
  entry: CataloguedBackup,
  all: readonly CataloguedBackup[],
): Difference {
  const { id, project_id: projectId } = entry;
  return {
    resource: 'backup',
    id,
    projectId,
    kind: 'unknown',
    detail: `${quotedNamePrefix(entry.name)}of volume ${entry.volume_id} is in container ${JSON.stringify(entry.container)} but not in the database`,
    repair: () => adoptBackup(comparison, entry, projectId),
    adopt: (adoption) => adoptBackup(comparison, entry, adoption.projectId ?? projectId),
    delete: () => deleteBackup(comparison, entry, all),
  };
}

async function adoptBackup(
  { core, keys }: Comparison,
  entry: CataloguedBackup,
  projectId: string,
): Promise<string> {
  await requireProject(core, projectId);
  const { id, encryption_key_id: keyId } = entry;
  const row: BackupRow = {
    ...entry,
    project_id: projectId,
    description: null,
    metadata_json: '{}',
    made: 1,
    operation_id: null,
    operation_kind: null,
    failure: null,
    updated_at_us: core.clock.nowUs(),
    place_project_id: projectId === entry.project_id ? null : entry.project_id,
    record_json: JSON.stringify({
      ...parseRecord(entry.record_json),
      chain: await chainOf(core, entry),
    }),
  };
  if (keyId !== null)
    await keys.recover({
      id: keyId,
      name: `volume-${entry.volume_id}`,
      projectId,
      userId: entry.user_id,
    });
  await holdKey(core, keyId, { kind: 'backups', id });
  await core.changeOf(projectId, async (transaction) => {
    await countExisting(core, transaction, projectId, id, backupAmounts(row.size_gib));
    // The row exists already if its creation was held and then cancelled.
    await transaction
      .insertInto('volume_backup')
      .values(row)
      .onConflict((conflict) => conflict.column('id').doUpdateSet(row))
      .execute();
    await recordVolumeUsage(core, transaction, 'backup', id);
  });
  return `added to project ${projectId}`;
}

async function chainOf(
  core: VolumeCore,
  { parent_id: parentId }: CataloguedBackup,
): Promise<string[]> {
  if (parentId === null) return [];
  const parent = await findRow(core.db, 'volume_backup', parentId);
  if (!parent?.record_json)
    throw new Failure(
      'conflict',
      'parent-unknown',
      `The backup depends on backup ${parentId}, which is not in the database: adopt that one first`,
    );
  const { chain, prefix } = parseRecord(parent.record_json);
  return [...chain, prefix];
}

async function deleteBackup(
  { core }: Comparison,
  entry: CataloguedBackup,
  all: readonly CataloguedBackup[],
): Promise<string> {
  for (const { id, parent_id } of all)
    if (parent_id === entry.id && (await core.backupCatalog?.find(id)) !== undefined)
      throw new Failure(
        'conflict',
        'backup-has-children',
        `Backup ${id} depends on this backup: delete that one first`,
      );
  const store = core.backups.open(entry.project_id, entry.container);
  await unlessMissing(core.engine.deleteBackup({ record: parseRecord(entry.record_json), store }));
  if (entry.snapshot_id === null)
    await unlessMissing(core.engine.deleteSnapshot(entry.volume_id, entry.pin_id));
  await core.backupCatalog?.delete(entry.id);
  return 'deleted';
}
