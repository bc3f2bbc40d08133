/** GetObjectAcl and PutObjectAcl. */

import { aclField, decodeAcl, encodeAcl } from '#objects';
import { aclOfRequest, renderAcl } from '../../access/acl-document.ts';
import { admitObjectAcl } from '../../access/admit-object-acl.ts';
import { areAclsEnabled, rightsOf } from '../../access/bucket-rights.ts';
import { ownerId } from '../../access/owner-id.ts';
import { changeObject } from '../../change-object.ts';
import type { Operation } from '../../context.ts';
import type { FoundVersion } from '../../dispatch/find-object.ts';
import { emptyReply, xmlReply } from '../../reply/reply.ts';
import { S3Failure } from '../../reply/s3-failure.ts';
import { versionHeader } from '../../reply/serve-object.ts';

export const getObjectAcl: Operation<FoundVersion> = async (_request, services, found) => {
  const { container, object } = found;
  const acl = decodeAcl(object.system[aclField], ownerId(container.account));
  return xmlReply(200, await renderAcl(acl, services), versionHeader(object));
};

export const putObjectAcl: Operation<FoundVersion> = async (request, services, found) => {
  const { container, object } = found;
  const rights = rightsOf(container);
  const bucketOwner = ownerId(container.account);
  const { owner } = decodeAcl(object.system[aclField], bucketOwner);
  const acl = await aclOfRequest(request, services, { owner, bucketOwner });
  if (!areAclsEnabled(rights)) throw new S3Failure('AccessControlListNotSupported');
  await admitObjectAcl(services, container, acl);
  const target = { found, event: 'ObjectAcl:Put', sets: [aclField] } as const;
  const changed = await changeObject(request, services, target, () => ({
    [aclField]: encodeAcl(acl),
  }));
  return emptyReply(200, versionHeader(changed));
};
