/** The blob references of each table. An unlisted table would stop garbage collection. */

import type { Clock } from '#common';
import type { Referrers, ReferringRow, RowReferences, Tables } from '#quorum';
import { ContainerFences } from '../epochs/container-fences.ts';
import { blobsOf } from '../rows/object-row.ts';
import { mapLifeMs, ShardMaps } from '../shards/shard-maps.ts';
import { ShardedTables } from '../shards/sharded-tables.ts';
import { partBlobs } from '../uploads/part-blobs.ts';
import { BlobShares } from './blob-shares.ts';

const ofObject: RowReferences = (row, found) => {
  for (const { id } of blobsOf(storedRow(row))) found(id);
};

const ofPart: RowReferences = (row, found) => {
  for (const { id } of partBlobs(row.meta)) found(id);
};

export const objectReferrers: Referrers = {
  object: ofObject,
  'object-version': ofObject,
  'object-held': ofObject,
  'upload-part': ofPart,
  account: 'nothing',
  container: 'nothing',
  'bucket-name': 'nothing',
  upload: 'nothing',
  // These rows list the borrowers of a blob, whose own rows refer to it, and its readers.
  'blob-share': 'nothing',
  'container-fence': 'nothing',
  'container-shards': 'nothing',
  'object-duty': 'nothing',
  'object-feed': 'nothing',
  'object-deletion': 'nothing',
  'object-import': 'nothing',
  'object-key': 'nothing',
  'dialect-record': 'nothing',
};

/**
 * The last check before a blob is freed. Sharing can move a reference from one object to another
 * faster than a pass reads their rows.
 */
export function sharedBlobCheck(
  tables: Tables,
  clock: Clock,
): (blobId: string, fenceUs: number) => Promise<boolean> {
  const maps = new ShardMaps({
    tables,
    clock,
    fences: new ContainerFences(tables),
    lifeMs: mapLifeMs,
    max: 1_000,
  });
  const shares = new BlobShares(new ShardedTables(tables, maps));
  return (blobId, fenceUs) => shares.isShared(blobId, fenceUs);
}

function storedRow({ sort, meta }: ReferringRow) {
  return { sort, meta, version: { timeUs: 0, coordinator: 0 }, bytes: 0, bodyLength: 0 };
}
