/** Refuses MinIO's headers and parameters that would change what a request does. */
import { posix } from 'node:path';
import { replicaHeader } from '../replication/incoming-replica.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import type { S3Request } from '../request/request.ts';
import type { RequestHead } from '../request/request-head.ts';

type Query = ReadonlyMap<string, string>;
type Refusal = readonly [feature: string, remedy: string];

const autoExtractHeader = 'x-amz-meta-snowball-auto-extract';
export const forceDeleteHeader = 'x-minio-force-delete';

const keepIdentity = 'To keep times, ETags and version IDs, use `pileus bucket import`';
const ownReplication = 'Use PutBucketReplication and `pileus status`';

const headers: ReadonlyMap<string, Refusal> = new Map([
  ['x-minio-extract', ['reading inside ZIP files', 'Download the archive and unpack it']],
  [forceDeleteHeader, ['forced deletion', 'List the objects and versions, and delete them']],
  ['x-minio-force-create', ['forced creation of a bucket', 'Create the bucket without it']],
  ['x-minio-source-mtime', ['setting of the modification time', keepIdentity]],
  ['x-minio-source-etag', ['setting of the ETag', keepIdentity]],
  ['x-minio-fanout-list', ['fan-out upload', 'Upload the object once, and copy it']],
]);

const parameters: ReadonlyMap<string, Refusal> = new Map<string, Refusal>([
  ['lambdaArn', ['object lambda', 'Transform the object in the application']],
  ['minio-inventory', ['inventory API', 'Use PutBucketInventoryConfiguration']],
  ...['qos', 'qos-metrics'].map(
    (name) => [name, ['bucket QoS', "Ask the operator for the project's limits"]] as const,
  ),
  ...['check', 'metrics', 'reset', 'reset-cancel', 'reset-status'].map(
    (name) => [`replication-${name}`, ['replication API', ownReplication]] as const,
  ),
]);

/** A replicating MinIO server sends these headers. Its replicas are stored as new versions. */
const ofReplica =
  /^x-minio-(source-(mtime|etag|replication-(request|\w+-timestamp))|replication-actual-object-size)$/;
/** These headers only ask a MinIO server for more detail, or not to forward the request. */
const advisory =
  /^x-minio-(source-proxy-request|check-replication-ready|lifecycleconfig-updatedat)$/;
const creations = new Set(['PutObject', 'CopyObject', 'CreateMultipartUpload']);

export function refuseMinioExtensions(
  head: Pick<RequestHead, 'headers'>,
  query: Query,
  operation: string,
): void {
  for (const name of head.headers.keys()) {
    if (!name.startsWith('x-minio-') || advisory.test(name) || isOff(head, name)) continue;
    if (name === forceDeleteHeader && operation === 'DeleteBucket') continue;
    if (isReplica(head) && ofReplica.test(name)) continue;
    const [feature, remedy] = headers.get(name) ?? ['extension', 'Send the request without it'];
    throw notImplemented(`${feature} (${name})`, remedy);
  }
  if (operation !== 'PutObject' && isOn(head, autoExtractHeader) && startsObject(operation))
    throw notImplemented(`auto-extract with ${operation}`, 'Send the archive in a single PUT');
  if (query.size === 0) return;
  for (const name of query.keys()) {
    const refusal = parameters.get(name);
    if (refusal !== undefined) throw notImplemented(`${refusal[0]} (?${name})`, refusal[1]);
  }
  if (query.has('versionId') && creations.has(operation) && !isReplica(head))
    throw notImplemented('setting of the version ID (?versionId)', keepIdentity);
}

/** A replica of an archive that was stored as an object stays an object. */
export const isArchive = ({ head }: S3Request): boolean =>
  isOn(head, autoExtractHeader) && !head.headers.has(replicaHeader);

/** Where the files of an archive go. The prefix is empty, or ends with a slash. */
export function archivePrefixOf({ head }: S3Request): string {
  const prefix = head.headers.get('x-amz-meta-minio-snowball-prefix') ?? '';
  return relativePath(`${Buffer.from(prefix, 'latin1').toString()}/`);
}

/** Resolves `.` and `..`, which cannot lead above the root. */
export function relativePath(path: string): string {
  return posix.normalize(`/${path}`).slice(1);
}

export const isOn = ({ headers }: Pick<RequestHead, 'headers'>, name: string): boolean =>
  headers.get(name)?.trim().toLowerCase() === 'true';

const isOff = ({ headers }: Pick<RequestHead, 'headers'>, name: string): boolean =>
  headers.get(name)?.trim().toLowerCase() === 'false';

const startsObject = (operation: string): boolean =>
  creations.has(operation) || operation === 'PostObject';

function isReplica({ headers }: Pick<RequestHead, 'headers'>): boolean {
  return (
    headers.get('x-amz-replication-status') === 'REPLICA' ||
    headers.has('x-minio-source-replication-request')
  );
}

export function notImplemented(feature: string, remedy: string): S3Failure {
  return new S3Failure('NotImplemented', {
    message: `MinIO's ${feature} is not implemented. ${remedy}.`,
  });
}
