/** GetBucketAcl and PutBucketAcl. */

import { aclField, encodeAcl } from '#objects';
import { isPublicAcl } from '../../access/acl.ts';
import { aclOfRequest, renderAcl } from '../../access/acl-document.ts';
import { areAclsEnabled, rightsOf } from '../../access/bucket-rights.ts';
import { ownerId } from '../../access/owner-id.ts';
import { changeSystem } from '../../config/bucket-document.ts';
import type { Operation } from '../../context.ts';
import { emptyReply, xmlReply } from '../../reply/reply.ts';
import { S3Failure } from '../../reply/s3-failure.ts';

export const getBucketAcl: Operation = async (_request, services, container) => {
  return xmlReply(200, await renderAcl(shownAcl(container), services));
};

/** A public Swift read ACL appears as a grant to AllUsers. */
function shownAcl(container: Parameters<typeof rightsOf>[0]) {
  const { acl } = rightsOf(container);
  const readers = (container.system['read-acl'] ?? '').split(',').map((word) => word.trim());
  if (!readers.includes('.r:*') || isPublicAcl(acl)) return acl;
  const everyone = { grantee: { group: 'AllUsers' }, permission: 'READ' } as const;
  return { ...acl, grants: [...acl.grants, everyone] };
}

export const putBucketAcl: Operation = async (request, services, container) => {
  const owner = ownerId(container.account);
  const acl = await aclOfRequest(request, services, { owner, bucketOwner: owner });
  await changeSystem(container, services, (present) => {
    const rights = rightsOf(present);
    if (!areAclsEnabled(rights)) throw new S3Failure('AccessControlListNotSupported');
    if (rights.publicAccess.blockPublicAcls && isPublicAcl(acl))
      throw new S3Failure('AccessDenied');
    return { [aclField]: encodeAcl(acl) };
  });
  return emptyReply(200);
};
