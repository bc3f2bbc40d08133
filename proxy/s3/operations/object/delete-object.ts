/** DeleteObject: removes a version, or adds a delete marker. A missing key is no error. */
import { type DeleteOptions, type DeleteOutcome, isExcluded, type ObjectRef } from '#objects';
import { deletionOf, traceDeletion } from '../../../request-log/deletions.ts';
import type { Operation, S3Services } from '../../context.ts';
import { sourceVersionOf } from '../../replication/incoming-replica.ts';
import { emptyReply } from '../../reply/reply.ts';
import { conditionally, deleteConditions } from '../../request/conditions.ts';
import type { S3Request } from '../../request/request.ts';

export const deleteObject: Operation = async (request, services, container) => {
  const { key } = request;
  const versionId = request.query.get('versionId');
  const conditions = deleteConditions(request.head);
  const replicaOf = versionId === undefined ? sourceVersionOf(request, container) : undefined;
  const remove = () =>
    removeObject(
      request,
      services,
      { container, name: key },
      {
        ...(versionId === undefined ? {} : { versionId }),
        ...(replicaOf === undefined ? {} : { replicaOf }),
        ...(conditions === undefined ? {} : { conditions }),
      },
    );
  const done = await conditionally(remove, conditions);
  return emptyReply(204, {
    ...(done.versionId === undefined ? {} : { 'x-amz-version-id': done.versionId }),
    ...(done.deleteMarker === true ? { 'x-amz-delete-marker': 'true' } : {}),
  });
};

/** The dispatcher hides the header from a caller who lacks the permission. */
export function bypassesGovernance({ head }: S3Request): boolean {
  return head.headers.get('x-amz-bypass-governance-retention')?.toLowerCase() === 'true';
}

/** Deletes one object or version for an authorized request. */
export async function removeObject(
  request: S3Request,
  services: S3Services,
  ref: ObjectRef,
  options: Pick<DeleteOptions, 'versionId' | 'replicaOf' | 'conditions'>,
): Promise<DeleteOutcome> {
  const { container, name: key } = ref;
  // As in MinIO, a key that is excluded from versioning gets no delete marker.
  const isPlain = options.versionId === undefined && options.replicaOf === undefined;
  const leavesNothing = isPlain && isExcluded(container, key);
  const subject = { by: request, container, key, versionId: options.versionId };
  const outcome = await services.notifier.deleting(subject, 'ObjectRemoved', () =>
    services.objects.objects.delete(ref, {
      ...options,
      ...(leavesNothing && { leaves: 'nothing' }),
      bypassGovernance: bypassesGovernance(request),
    }),
  );
  traceDeletion(request.trace, deletionOf(ref, options.versionId, outcome));
  return outcome;
}
