/** The keys and values of a backup's index. No name contains a NUL, which separates them. */
import { type Static, Type } from 'typebox';
import type { ContainerName } from '#objects';
import { Body } from './bodies.ts';

const Fields = Type.Record(Type.String(), Type.String());

const BucketRecord = Type.Object({
  createdUs: Type.Number(),
  policy: Type.String(),
  metadata: Fields,
  system: Fields,
  /** Whether S3 finds the bucket without its account. */
  ownsName: Type.Boolean(),
});
export type BucketRecord = Static<typeof BucketRecord>;

/** One of `bucket`, `volume` and `row` is present. */
export const Entry = Type.Object({
  bucket: Type.Optional(BucketRecord),
  volume: Type.Optional(
    Type.Object({ name: Type.String(), sizeBytes: Type.Number(), record: Type.String() }),
  ),
  /** A version's object row without its blobs, in base64. */
  row: Type.Optional(Type.String()),
  isLatest: Type.Optional(Type.Boolean()),
  /** Equal for versions that are known to have the same stored bytes. */
  content: Type.Optional(Type.String()),
  body: Type.Optional(Body),
  /** The original could not be read, so this is the parent's entry, unverified. */
  isCarried: Type.Optional(Type.Boolean()),
});
export type Entry = Static<typeof Entry>;

export type Keyed = readonly [key: string, entry: Entry];

/** Volumes come first, so that they are close in time to the database. */
export const volumePrefix = 'block\0';
export const objectPrefix = 'object\0';

export const volumeKey = (project: string, id: string): string =>
  `${volumePrefix}${project}\0${id}`;

/** A bucket's key is also the prefix of the bucket's versions. */
export const bucketKey = ({ account, name }: ContainerName): string =>
  `${objectPrefix}${account}\0${name}\0`;

export const versionKey = (bucket: ContainerName, name: string, order: string): string =>
  `${bucketKey(bucket)}${name}\0${order}`;

export function parseVolumeKey(key: string): { readonly project: string; readonly id: string } {
  const [, project = '', id = ''] = key.split('\0');
  return { project, id };
}

export function parseObjectKey(key: string) {
  const [, account = '', bucket = '', name = '', order = ''] = key.split('\0');
  return { bucket: { account, name: bucket }, name, order };
}

export const bucketId = ({ account, name }: ContainerName): string => `${account}/${name}`;

export function describeVersion(key: string): string {
  const { bucket, name } = parseObjectKey(key);
  return `object ${bucketId(bucket)}/${name}`;
}
