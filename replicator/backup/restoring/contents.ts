/** The buckets and volumes of a backup. */
import { afterPrefix, Failure } from '#common';
import type { ContainerName } from '#objects';
import { isInternal } from '#objects/for-replicator';
import type { BackedUpVolume } from '../cloud-volumes.ts';
import {
  type BucketRecord,
  bucketId,
  bucketKey,
  objectPrefix,
  parseObjectKey,
  parseVolumeKey,
  volumePrefix,
} from '../repository/entries.ts';
import { IndexReader, type OnDamage } from '../repository/index-reader.ts';
import type { Manifest } from '../repository/manifests.ts';
import type { Repository } from '../repository/repository.ts';

export interface Named {
  readonly repository: Repository;
  readonly manifest: Manifest;
  /** A name, a volume's ID, or a bucket's account, a slash and its name. */
  readonly name: string;
}

export type ListedBucket = ContainerName & BucketRecord;
export type ListedVolume = BackedUpVolume & Record<'key' | 'project' | 'id', string>;

/** Reads one leaf for each bucket, whatever its size. */
export async function* bucketsOf(
  index: IndexReader,
  onDamage: OnDamage,
  first = objectPrefix,
): AsyncGenerator<ListedBucket, void> {
  for (let from: string | undefined = first; from !== undefined;) {
    const { value } = await index.scan(objectPrefix, from, onDamage).next();
    if (!value) return;
    const [key, { bucket: record }] = value;
    const { bucket } = parseObjectKey(key);
    if (record !== undefined) yield { ...bucket, ...record };
    from = afterPrefix(bucketKey(bucket));
  }
}

export async function* volumesOf(
  index: IndexReader,
  onDamage: OnDamage,
): AsyncGenerator<ListedVolume, void> {
  for await (const [key, { volume }] of index.scan(volumePrefix, volumePrefix, onDamage))
    if (volume !== undefined) yield { ...volume, key, ...parseVolumeKey(key) };
}

export const getBucket = (request: Named) =>
  getOnly('bucket', request, async function* (index, onDamage) {
    // An ID names its place in the index.
    const [account = '', name] = request.name.split('/');
    const from = name === undefined ? objectPrefix : bucketKey({ account, name });
    for await (const one of bucketsOf(index, onDamage, from))
      if (!isInternal(one)) yield { ...one, id: bucketId(one) };
  });

export const getVolume = (request: Named) => getOnly('volume', request, volumesOf);

async function getOnly<T extends { readonly id: string; readonly name: string }>(
  kind: string,
  { repository, manifest, name }: Named,
  list: (index: IndexReader, onDamage: OnDamage) => AsyncIterable<T>,
): Promise<T> {
  const [matches, damage]: [T[], Failure[]] = [[], []];
  const index = new IndexReader(repository, manifest.branches);
  for await (const one of list(index, (failure) => damage.push(failure))) {
    if (one.id === name) return one;
    if (one.name === name) matches.push(one);
  }
  const [only, other] = matches;
  const backup = `Backup ${manifest.summary.id}`;
  if (other !== undefined) {
    const ids = matches.slice(0, 20).map(({ id }) => id);
    const message = `${backup} has several ${kind}s named ${name}. Give one of: ${ids.join(', ')}`;
    throw new Failure('conflict', 'name-ambiguous', message);
  }
  if (only !== undefined && damage.length > 0) {
    const message = `${backup} cannot be read completely, and may have another ${kind} named ${name}. Try again, or give ${only.id} if you mean that one`;
    throw new Failure('corrupt', 'backup-damaged', message, { cause: damage[0] });
  }
  if (only !== undefined) return only;
  const message = `${backup} has no ${kind} ${name}. If it was deleted before, choose an earlier backup with --at`;
  throw damage[0] ?? new Failure('missing', 'backup-missing', message);
}
