/** What a backup holds, for the operator. Only the index is read. */
import { type Failure, messageOf } from '#common';
import { isInternal } from '#objects/for-replicator';
import { bucketId } from '../repository/entries.ts';
import { IndexReader } from '../repository/index-reader.ts';
import { type BackupChoice, getManifest } from '../repository/manifests.ts';
import type { Repository } from '../repository/repository.ts';
import type { BackupSummary } from '../schemas.ts';
import { BackupSource, OpenBackup } from './backup-source.ts';
import { bucketsOf, getBucket, volumesOf } from './contents.ts';

export interface BackupContents {
  readonly backup: BackupSummary;
  readonly buckets: readonly { readonly id: string; readonly name: string }[];
  readonly volumes: readonly (Record<'id' | 'name' | 'project', string> & { sizeBytes: number })[];
  /** The parts of the index that cannot be read. */
  readonly damage: readonly string[];
}

export interface ObjectsRequest extends BackupChoice {
  /** A name, or an account, a slash and a name. */
  readonly name: string;
  readonly prefix?: string | undefined;
  readonly versions?: boolean | undefined;
  readonly marker?: string | undefined;
}

export interface BackedUpObject {
  readonly key: string;
  readonly size: number;
  readonly modifiedUs: number;
  readonly versionId: string;
  readonly isLatest: boolean;
  readonly isDeleteMarker: boolean;
}

export interface ObjectsPage {
  readonly objects: readonly BackedUpObject[];
  /** The fields to change in the request for the next page. */
  readonly next?: Record<'id' | 'name' | 'marker', string>;
}

const pageMax = 5_000;

export async function listContents(
  repository: Repository,
  choice: BackupChoice,
): Promise<BackupContents> {
  const { branches, summary } = await getManifest(repository, choice);
  const index = new IndexReader(repository, branches);
  const damage = new Set<string>();
  const onDamage = (failure: Failure) => void damage.add(messageOf(failure));
  const volumes: BackupContents['volumes'][number][] = [];
  for await (const { id, name, project, sizeBytes } of volumesOf(index, onDamage))
    volumes.push({ id, name, project, sizeBytes });
  const buckets: BackupContents['buckets'][number][] = [];
  for await (const one of bucketsOf(index, onDamage))
    if (!isInternal(one)) buckets.push({ id: bucketId(one), name: one.name });
  return { backup: summary, buckets, volumes, damage: [...damage] };
}

/** A page ends with the last version of a key. */
export async function listObjects(
  repository: Repository,
  { name, prefix = '', versions = false, marker = '', ...choice }: ObjectsRequest,
): Promise<ObjectsPage> {
  const manifest = await getManifest(repository, choice);
  const bucket = await getBucket({ repository, manifest, name });
  const backup = new OpenBackup(repository, manifest, async () => undefined);
  const source = new BackupSource(async () => backup, { bucket, scope: 'bucket' });
  const objects: BackedUpObject[] = [];
  for await (const page of source.list({ prefix, delimiter: '', marker, versions, limit: pageMax }))
    for (const entry of page) {
      if (entry.prefix !== undefined) continue;
      const { name: key, size, modifiedUs, versionId, isLatest, isDeleteMarker } = entry;
      const last = objects.at(-1)?.key ?? '';
      if (objects.length >= pageMax && key !== last)
        return { objects, next: { id: manifest.summary.id, name: bucket.id, marker: last } };
      objects.push({ key, size, modifiedUs, versionId, isLatest, isDeleteMarker });
    }
  return { objects };
}
