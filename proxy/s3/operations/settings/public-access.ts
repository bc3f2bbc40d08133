/** A bucket's Block Public Access settings and ownership controls. */

import { publicAccessField } from '#objects';
import { isPublicAcl } from '../../access/acl.ts';
import { ownershipField, rightsOf } from '../../access/bucket-rights.ts';
import { readDocument } from '../../body/read-document.ts';
import { changeSystem } from '../../config/bucket-document.ts';
import {
  parseOwnership,
  parsePublicAccess,
  renderOwnership,
  renderPublicAccess,
} from '../../config/simple-documents.ts';
import type { Operation } from '../../context.ts';
import { emptyReply, xmlReply } from '../../reply/reply.ts';
import { S3Failure } from '../../reply/s3-failure.ts';
import { xmlSchemas } from '../../xml/documents.ts';
import { parseXml } from '../../xml/parse.ts';
import { s3Document } from '../../xml/write.ts';

const { root } = xmlSchemas.publicAccess;

export const getPublicAccessBlock: Operation = async (request, _services, container) => {
  const stored = container.system[publicAccessField];
  if (stored === undefined)
    throw new S3Failure('NoSuchPublicAccessBlockConfiguration', {
      details: { BucketName: request.bucket },
    });
  return xmlReply(200, s3Document(root, renderPublicAccess(stored)));
};

export const putPublicAccessBlock: Operation = async (request, services, container) => {
  const document = await readDocument(request, services.settings.documentBytesMax);
  const stored = parsePublicAccess(parseXml(document, xmlSchemas.publicAccess));
  await changeSystem(container, services, { [publicAccessField]: stored });
  return emptyReply(200);
};

export const deletePublicAccessBlock: Operation = async (_request, services, container) => {
  await changeSystem(container, services, { [publicAccessField]: undefined });
  return emptyReply(204);
};

export const getOwnershipControls: Operation = async (request, _services, container) => {
  const { ownership } = rightsOf(container);
  if (ownership === undefined)
    throw new S3Failure('OwnershipControlsNotFoundError', {
      details: { BucketName: request.bucket },
    });
  return xmlReply(200, s3Document(xmlSchemas.ownership.root, renderOwnership(ownership)));
};

export const putOwnershipControls: Operation = async (request, services, container) => {
  const document = await readDocument(request, services.settings.documentBytesMax);
  const ownership = parseOwnership(parseXml(document, xmlSchemas.ownership));
  await changeSystem(container, services, (present) => {
    if (ownership === 'BucketOwnerEnforced' && isPublicAcl(rightsOf(present).acl))
      throw new S3Failure('InvalidBucketAclWithObjectOwnership');
    return { [ownershipField]: ownership };
  });
  return emptyReply(200);
};

export const deleteOwnershipControls: Operation = async (_request, services, container) => {
  await changeSystem(container, services, { [ownershipField]: undefined });
  return emptyReply(204);
};
