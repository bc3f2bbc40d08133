/** Recognizes the writes of another cloud's replication, which must not be replicated again. */
import { type Container, type Fields, replicaOfField, versioningOf } from '#objects';
import { mayDo } from '../access/access.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import type { S3Request } from '../request/request.ts';
import { enabledRules } from './selection.ts';

/** Has the version's ID at the source. Other stores ignore it. */
export const replicaHeader = 'x-pileus-replica-of';

/** The version ID at the source, which may be empty. Undefined for an ordinary write. */
export function sourceVersionOf(
  request: S3Request,
  container: Container,
  action: 's3:ReplicateObject' | 's3:ReplicateDelete',
): string | undefined {
  const { headers } = request.head;
  const isMinioReplica = headers.get('x-amz-replication-status') === 'REPLICA';
  const sourceId = headers.get(replicaHeader) ?? (isMinioReplica ? '' : undefined);
  if (sourceId === undefined || versioningOf(container) !== 'enabled') return undefined;
  if (mayDo(request, container, action, { key: request.key })) return sourceId.slice(0, 64);
  // A key that may only write keeps working where its writes cannot be sent back.
  if (enabledRules(container).length === 0) return undefined;
  throw new S3Failure('AccessDenied', {
    message: `${container.name} has replication rules of its own, so writing replicas to it requires ${action}. Allow it for this access key.`,
  });
}

export function withSourceVersion<T extends { readonly system?: Fields }>(
  fields: T,
  request: S3Request,
  container: Container,
): T {
  const sourceId = sourceVersionOf(request, container, 's3:ReplicateObject');
  if (sourceId === undefined) return fields;
  return { ...fields, system: { ...fields.system, [replicaOfField]: sourceId } };
}
