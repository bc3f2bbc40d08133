/** The policy of a bucket, and whether it is public. */

import type { Container } from '#objects';
import { bindNames, shownText, storedIn } from '../../../access/names/bind-names.ts';
import { holdersField } from '../../../access/names/holders.ts';
import { policyNames } from '../../../access/names/named-documents.ts';
import { isPublicAcl } from '../../access/acl.ts';
import {
  areAclsEnabled,
  policyConfirmedField,
  policyField,
  rightsOf,
} from '../../access/bucket-rights.ts';
import { checkDeniedPrincipals, checkGrantees } from '../../access/check-principals.ts';
import { ownerId } from '../../access/owner-id.ts';
import { parsePolicy, policyBytesMax } from '../../access/policy-document.ts';
import { isPublicPolicy } from '../../access/public-policy.ts';
import { readDocument, textOf } from '../../body/read-document.ts';
import { changeSystem } from '../../config/bucket-document.ts';
import type { Operation, S3Services } from '../../context.ts';
import { emptyReply, xmlReply } from '../../reply/reply.ts';
import { S3Failure } from '../../reply/s3-failure.ts';
import { element, s3Document } from '../../xml/write.ts';

export const getBucketPolicy: Operation = async (request, services, container) => {
  if (container.system[policyField] === undefined)
    throw new S3Failure('NoSuchBucketPolicy', { details: { BucketName: request.bucket } });
  const body = await shownText(services.nameSources, storedIn(container, policyField));
  return { status: 200, headers: { 'content-type': 'application/json' }, body };
};

export const noPolicy = {
  [policyField]: undefined,
  [holdersField(policyField)]: undefined,
  [policyConfirmedField]: undefined,
};

/** Returns the system fields that store the policy. */
export async function checkBucketPolicy(
  { directory, nameSources }: Pick<S3Services, 'directory' | 'nameSources'>,
  { name, account, system }: Pick<Container, 'name' | 'account' | 'system'>,
  text: string,
) {
  const statements = parsePolicy(text, { bucket: name, isNew: true });
  await checkDeniedPrincipals(statements, ownerId(account), directory);
  await checkGrantees({ text, replaces: system[policyField] ?? '' }, ownerId(account), directory);
  const holders = await bindNames(nameSources, { kind: policyNames, account, text });
  const fields = { ...noPolicy, [policyField]: text, [holdersField(policyField)]: holders };
  return { fields, isPublic: isPublicPolicy(statements) };
}

export const putBucketPolicy: Operation = async (request, services, container) => {
  const document = await readDocument(request, policyBytesMax * 2);
  const text = textOf(document, 'The policy', 'MalformedPolicy');
  const { fields, isPublic } = await checkBucketPolicy(services, container, text);
  request.trace.details = { public: String(isPublic) };
  const confirmed = request.head.headers.get('x-amz-confirm-remove-self-bucket-access') === 'true';
  await changeSystem(container, services, (present) => {
    if (isPublic && rightsOf(present).publicAccess.blockPublicPolicy)
      throw new S3Failure('AccessDenied');
    return { ...fields, [policyConfirmedField]: confirmed ? 'true' : undefined };
  });
  return emptyReply(204);
};

export const deleteBucketPolicy: Operation = async (_request, services, container) => {
  await changeSystem(container, services, noPolicy);
  return emptyReply(204);
};

export const getBucketPolicyStatus: Operation = async (_request, _services, container) => {
  const rights = rightsOf(container);
  const byAcl =
    areAclsEnabled(rights) && !rights.publicAccess.ignorePublicAcls && isPublicAcl(rights.acl);
  const byPolicy = rights.isPolicyPublic && !rights.publicAccess.restrictPublicBuckets;
  const inner = element('IsPublic', byAcl || byPolicy);
  return xmlReply(200, s3Document('PolicyStatus', inner));
};
