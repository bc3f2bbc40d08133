/** What a version in MinIO's folder is as an object, and why it may be unreadable. */

import type { Fields, ObjectInfo } from '#objects';
import { s3SystemFields } from '../sources/s3-source.ts';
import { contentFields, etagOf, minioMetadataOf } from '../sources/source-fields.ts';
import { Malformed } from './message-pack.ts';
import type { XlObject, XlVersion } from './xl-meta.ts';

const internalPrefix = 'x-minio-internal-';
const userPrefix = 'x-amz-meta-';

/** The flag, name and length of each algorithm. */
const algorithms = [
  [0x002, 'sha256', 32],
  [0x004, 'sha1', 20],
  [0x008, 'crc32', 4],
  [0x010, 'crc32c', 4],
  [0x100, 'crc64nvme', 8],
] as const;
const [multipartFlag, fullObjectFlag] = [0x040, 0x200];

export interface Obstacle {
  readonly what: string;
  /** A running MinIO serves the object to its root user. */
  readonly isServedByMinio: boolean;
}

export function findObstacle({ internal }: XlObject): Obstacle | undefined {
  const has = (name: string) => internal.has(internalPrefix + name);
  const encryption = 'server-side-encryption-';
  if (has(`${encryption}sealed-key`))
    return { what: "is encrypted with its client's key (SSE-C)", isServedByMinio: false };
  if (internal.keys().some((name) => name.startsWith(internalPrefix + encryption)))
    return { what: 'is encrypted with a key of the KMS', isServedByMinio: true };
  if (has('compression')) return { what: 'is compressed', isServedByMinio: true };
  if (String(internal.get(`${internalPrefix}transition-status`)) === 'complete')
    return { what: 'is in a remote tier', isServedByMinio: true };
  return undefined;
}

export function objectInfoOf(name: string, version: XlVersion, object: XlObject): ObjectInfo {
  const { fields } = object;
  const etag = etagOf(fields.etag);
  const metadata = Object.entries(fields)
    .filter(([field]) => field.startsWith(userPrefix))
    .map(([field, value]) => [field.slice(userPrefix.length), value]);
  const tags = [...new URLSearchParams(fields['x-amz-tagging'])].sort();
  // A retention that was removed leaves empty entries.
  const locks = Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== ''));
  const until = locks['x-amz-object-lock-retain-until-date'];
  if (until !== undefined && !(/^\d{4}-\d\d-\d\dT/.test(until) && Date.parse(until) >= 0))
    throw new Malformed('its retention has no valid date');
  return {
    ...contentFields(fields),
    name,
    kind: /^[0-9a-f]{32}-\d+$/.test(etag) ? 'multipart' : 'plain',
    size: object.size,
    etag,
    modifiedUs: version.modifiedUs,
    versionId: version.id,
    metadata: { ...minioMetadataOf(fields), ...Object.fromEntries(metadata) },
    system: s3SystemFields(locks, tags),
    checksums: checksumsOf(object),
  };
}

/** The entry starts with flags as a varint, followed by the sum of the whole object. */
function checksumsOf({ internal, parts }: XlObject): Fields {
  const entry = internal.get(`${internalPrefix}crc`) ?? Buffer.alloc(0);
  const [low = 0, high = 0] = entry;
  const [flags, start] = low < 0x80 ? [low, 1] : [(low & 0x7f) | (high << 7), 2];
  const [, name, length = 0] = algorithms.find(([flag]) => flags & flag) ?? [];
  if (name === undefined || entry.length < start + length) return {};
  const sum = entry.toString('base64', start, start + length);
  const isComposite = flags & multipartFlag && !(flags & fullObjectFlag) && name !== 'crc64nvme';
  return isComposite ? { [name]: `${sum}-${parts.length}`, type: 'COMPOSITE' } : { [name]: sum };
}
