/** DeleteObject: removes a version, or adds a delete marker. A missing key is no error. */
import type { Container, DeleteOutcome } from '#objects';
import { mayDo, openBucket } from '../../access/access.ts';
import type { Operation, S3Services } from '../../context.ts';
import { checkVersionIdText } from '../../find-object.ts';
import { sourceVersionOf } from '../../replication/incoming-replica.ts';
import { emptyReply } from '../../reply/reply.ts';
import { conditionally, deleteConditions } from '../../request/conditions.ts';
import type { S3Request } from '../../request/request.ts';

export const deleteObject: Operation = async (request, services) => {
  const { key } = request;
  const versionId = request.query.get('versionId');
  checkVersionIdText(versionId);
  const action = versionId === undefined ? 's3:DeleteObject' : 's3:DeleteObjectVersion';
  const container = await openBucket(request, services, action);
  const conditions = deleteConditions(request.head);
  const replicaOf =
    versionId === undefined ? sourceVersionOf(request, container, 's3:ReplicateDelete') : undefined;
  const remove = () =>
    services.objects.objects.delete(
      { container, name: key },
      {
        mode: 'strict',
        bypassGovernance: bypassesGovernance(request, container, key),
        ...(versionId === undefined ? {} : { versionId }),
        ...(replicaOf === undefined ? {} : { replicaOf }),
        ...(conditions === undefined ? {} : { conditions }),
      },
    );
  const done = await conditionally(remove, conditions);
  notifyDeleted(request, services, { container, key, done });
  return emptyReply(204, {
    ...(done.versionId === undefined ? {} : { 'x-amz-version-id': done.versionId }),
    ...(done.deleteMarker === true ? { 'x-amz-delete-marker': 'true' } : {}),
  });
};

/** Requires both the header and the permission. */
export function bypassesGovernance(request: S3Request, container: Container, key: string): boolean {
  const header = request.head.headers.get('x-amz-bypass-governance-retention');
  return (
    header?.toLowerCase() === 'true' &&
    mayDo(request, container, 's3:BypassGovernanceRetention', { key })
  );
}

export function notifyDeleted(
  request: S3Request,
  services: S3Services,
  {
    container,
    key,
    done,
  }: { readonly container: Container; readonly key: string; readonly done: DeleteOutcome },
): void {
  const created = done.deleteMarker === true && request.query.get('versionId') === undefined;
  services.notifier.notify(request, {
    event: created ? 'ObjectRemoved:DeleteMarkerCreated' : 'ObjectRemoved:Delete',
    container,
    key,
    ...(done.versionId === undefined ? {} : { versionId: done.versionId }),
  });
}
