/** Decides, before anything is changed, whether MinIO's folder can be migrated. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { type Clock, Failure, isFailure } from '#common';
import { renderBytes } from '#common/amounts';
import { type Drive, systemBucket } from './drive.ts';
import { folderConfiguration, needsMinio } from './folder-configuration.ts';
import { findObstacle } from './object-fields.ts';

/** Clients wait for the check, so it ends after this time if even the whole disk's data fits. */
const scanMsMax = 15_000;
/** The row of a version, in the log and in the index. */
const rowBytes = 1_024;

/** `roomBytes` is the size of the objects that Pileus can still store. */
export async function checkFolder(drive: Drive, roomBytes: number, clock: Clock): Promise<void> {
  const configuration = folderConfiguration(drive);
  const buckets = await configuration.buckets();
  await configuration.iam();
  const { blocks, bfree, bsize } = await fs.promises.statfs(drive.root);
  const endMs = (blocks - bfree) * bsize <= roomBytes ? clock.monotonicMs() + scanMsMax : Infinity;
  let bytes = 0;
  for (const bucket of buckets)
    for await (const key of drive.keys(bucket, { prefix: '', marker: '' })) {
      if (clock.monotonicMs() > endMs) return;
      bytes += await sizeOf(drive, bucket, key);
    }
  if (bytes <= roomBytes) return;
  throw new Failure(
    'busy',
    'disk-full',
    `The objects in ${drive.root} need ${renderBytes(bytes)}, and Pileus has room for ${renderBytes(roomBytes)}. MinIO's files stay until the copy is complete, and are untouched. Enlarge the volume, or start Pileus on another one with PILEUS_MIGRATE_FROM=${drive.root}`,
  );
}

async function sizeOf(drive: Drive, bucket: string, key: string): Promise<number> {
  const versions = await drive.versions(bucket, key).catch((error: unknown) => {
    // The import names a damaged key, and copies the others.
    if (isFailure(error) && error.facts.isDamaged === true) return [];
    throw error;
  });
  let bytes = 0;
  for (const { object } of versions) {
    const obstacle = object && findObstacle(object);
    if (obstacle?.isServedByMinio)
      throw needsMinio(drive, `has the object ${bucket}/${key} that ${obstacle.what}`);
    bytes += rowBytes + (object?.size ?? 0);
  }
  return bytes;
}

/** MinIO makes its temporary folder anew at each start. Undefined without MinIO's files. */
export function lastRunOf({ root }: Drive): number | undefined {
  const stat = (name: string) =>
    fs.statSync(join(root, systemBucket, name), { throwIfNoEntry: false });
  return stat('format.json') && (stat('tmp')?.mtimeMs ?? 0);
}
