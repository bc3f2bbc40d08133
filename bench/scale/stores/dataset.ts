/** The objects of a built store. Names and bodies derive from the object's number. */
import { hashName } from '../../bodies.ts';
import type { ObjectName } from './s3-requests.ts';

export interface StoreSpec {
  readonly objects: number;
  readonly buckets: number;
  readonly replicas: number;
  readonly workers: number;
  /** Folders that hold one device each. Empty for devices in the data folder. */
  readonly mounts: readonly string[];
}

/** All zeroes, so that a blob file is sparse and takes one block. */
export const blobBody = Buffer.alloc(4096);
/** Objects share them, so that the builder computes few ETags. */
const inlineBodies = Array.from({ length: 4093 }, (_, at) =>
  Buffer.from(`body ${at}`.padEnd(32, '.')),
);

/** At least as many log files per object as 500 million objects on twelve 20 TB disks. */
export const builtLogFileBytes = 384 * 1024;

export const devicesOf = ({ mounts, replicas }: StoreSpec): number =>
  mounts.length || Math.max(4, replicas);

export const bucketName = (bucket: number): string => `scale-${bucket}`;

/** Objects go to the buckets round-robin. Within a bucket, keys sort by number. */
export function nameOf({ buckets }: StoreSpec, number: number): ObjectName {
  const digits = String(number).padStart(10, '0');
  const key = `photos/${digits.slice(0, 6)}/${digits.slice(6)}-${hashName(digits).toString(16)}.jpg`;
  return { bucket: bucketName(number % buckets), key };
}

export const isInBlob = ({ buckets }: StoreSpec, number: number): boolean =>
  Math.floor(number / buckets) % 10 === 3;

/** A deleted key follows this object's. */
export const hasTombstone = (number: number): boolean => number % 103 === 7;

/** A blob that no row refers to is written with this object. */
export const hasOrphan = (number: number): boolean => number % 1000 === 11;

export const contentOf = (spec: StoreSpec, number: number): Buffer =>
  isInBlob(spec, number) ? blobBody : (inlineBodies[number % inlineBodies.length] ?? blobBody);

export const orphansOf = ({ objects }: StoreSpec): number => Math.ceil((objects - 11) / 1000);
