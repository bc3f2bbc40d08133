/** Decides, before anything is changed, whether MinIO's folder can be migrated. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure, isFailure } from '#common';
import { renderBytes } from '#common/amounts';
import { readDocuments } from '../migration/take-bucket.ts';
import { type Drive, type PossibleKey, systemBucket } from './drive.ts';
import { folderConfiguration, needsMinio } from './folder-configuration.ts';
import { findObstacle } from './object-fields.ts';

/** The row of a version, in the log and in the index. */
const rowBytes = 1_024;

/**
 * Reads every `xl.meta`, and returns the buckets that have version IDs. `roomBytes` is the size of
 * the objects that Pileus can still store.
 */
export async function checkFolder(drive: Drive, roomBytes: number): Promise<string[]> {
  const configuration = folderConfiguration(drive);
  const buckets = await configuration.buckets();
  await configuration.iam();
  const versioned = new Set<string>();
  let bytes = 0;
  for (const bucket of buckets) {
    // The migration skips this bucket, and says why.
    if (typeof (await readDocuments(configuration, bucket)) === 'string') continue;
    for await (const key of drive.keys(bucket, { prefix: '', marker: '' }))
      for (const { id, object } of await checkedVersions(drive, bucket, key)) {
        bytes += rowBytes + (object?.size ?? 0);
        if (id !== 'null') versioned.add(bucket);
      }
  }
  if (bytes <= roomBytes) return [...versioned];
  throw new Failure(
    'busy',
    'disk-full',
    `The objects in ${drive.root} need ${renderBytes(bytes)}, and Pileus has room for ${renderBytes(roomBytes)}. MinIO's files stay until the copy is complete, and are untouched. Enlarge the volume, or start Pileus on another one with PILEUS_MIGRATE_FROM=${drive.root}`,
  );
}

async function checkedVersions(drive: Drive, bucket: string, found: PossibleKey) {
  const versions = await found.versions().catch((error: unknown) => {
    // The import names a damaged key, and copies the others.
    if (isFailure(error) && error.facts.isDamaged === true) return [];
    throw error;
  });
  for (const { object } of versions) {
    const obstacle = object && findObstacle(object);
    if (obstacle?.isServedByMinio)
      throw needsMinio(drive, `has the object ${bucket}/${found.key} that ${obstacle.what}`);
  }
  return versions;
}

/** MinIO makes its temporary folder anew at each start. Undefined without MinIO's files. */
export function lastRunOf({ root }: Drive): number | undefined {
  const stat = (name: string) =>
    fs.statSync(join(root, systemBucket, name), { throwIfNoEntry: false });
  return stat('format.json') && (stat('tmp')?.mtimeMs ?? 0);
}
