/** The buckets and volumes of a backup. */
import { afterPrefix } from '#common';
import type { ContainerName } from '#objects';
import type { BackedUpVolume } from '../cloud-volumes.ts';
import {
  type BucketRecord,
  bucketKey,
  objectPrefix,
  parseObjectKey,
  parseVolumeKey,
  volumePrefix,
} from '../repository/entries.ts';
import type { IndexReader, OnDamage } from '../repository/index-reader.ts';

export type ListedBucket = ContainerName & BucketRecord;
export type ListedVolume = BackedUpVolume & Record<'key' | 'project' | 'id', string>;

/** Reads one leaf for each bucket, whatever its size. */
export async function* bucketsOf(
  index: IndexReader,
  onDamage: OnDamage,
): AsyncGenerator<ListedBucket, void> {
  for (let from: string | undefined = objectPrefix; from !== undefined; ) {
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
