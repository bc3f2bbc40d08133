/** The collector's verdict on a machine's blobs, by its own referrers and checks. */
import { volumeReferrers } from '#block-gateway';
import { OrphanUploads, objectReferrers, sharedBlobCheck } from '#objects';
import { joinReferrers, type ReferringRow } from '#quorum';
import { controlReferrers } from '#quorum/control-records';
import { markReferences } from '../../../replicator/devices/reclaim/roots.ts';
import type { Machine } from './machine.ts';

/** Deletes the garbage among the blobs that are not foreign. */
export async function collectGarbage(
  { stores, parts }: Machine,
  isForeign: (key: string) => boolean,
): Promise<{ kept: number; freed: number }> {
  const { contents } = stores.blobStore;
  const blobs = [...contents.keys()].filter((id) => !isForeign(id));
  const records = sumOfRecords(stores);
  if (blobs.length === 0) return { kept: records, freed: 0 };
  const rows = (): ReferringRow[] =>
    stores
      .rows()
      .flatMap(({ table, partition, row: { sort, meta } }) =>
        isForeign(`${table}/${partition}\0${sort}`) ? [] : { table, partition, sort, meta },
      );
  await deleteOrphanRows(new OrphanUploads(stores.tables), rows());
  const marked = new Set<string>();
  const referrers = joinReferrers(objectReferrers, volumeReferrers(stores), controlReferrers);
  const marker = { referrers, found: (id: string) => void marked.add(id), drain: async () => {} };
  for (const row of rows()) await markReferences(marker, row);
  const isShared = sharedBlobCheck(stores.tables, parts.clock);
  for (const id of blobs)
    if (!marked.has(id) && !(await isShared(id, parts.clock.nowUs()))) contents.delete(id);
  const kept = blobs.filter((id) => contents.has(id)).length;
  return { kept: kept + records, freed: blobs.length - kept };
}

/** Keys, reservations of quota and the objects of backups are freed too. */
function sumOfRecords({ sql, backupCount }: Machine['stores']): number {
  if (sql === undefined) return 0;
  const reserved = "quota_reservation where resource not like '%groups'";
  return backupCount + sql.count('secret') + sql.count(reserved);
}

async function deleteOrphanRows(orphans: OrphanUploads, rows: readonly ReferringRow[]) {
  const [found, named] = [new Set<string>(), new Set<string>()];
  const notes = {
    found: (key: string) => void found.add(key),
    named: (key: string) => void named.add(key),
  };
  for (const row of rows) orphans.see(row, notes);
  for (const key of named) if (!found.has(key)) await orphans.sweep(key, async () => undefined);
}
