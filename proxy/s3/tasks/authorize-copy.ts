/** What a copy keeps of its source, and the rights that CopyObject would need for that. */
import {
  aclField,
  type Container,
  decodeAcl,
  encryptionField,
  type Fields,
  isPublicGrant,
  keepsLocks,
  keyNameField,
  lastingFields,
  legalHoldField,
  lockInForce,
  lockModeField,
  lockUntilField,
  type ObjectInfo,
  ownerField,
  storageClassField,
  withoutBlockedGrants,
} from '#objects';
import { documentOf } from '../config/bucket-document.ts';
import { encryptionDocument } from '../config/simple-documents.ts';
import { tagsOf } from '../config/tags.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import { defaultEncryptionOf } from '../sse.ts';
import { markField, markOf } from './copy-mark.ts';
import type { TaskPage } from './task-page.ts';
import { type Acting, lacking } from './task-requests.ts';

/** A move keeps the lock, and within its bucket the ACL. As in S3, a copy keeps neither. */
export function systemOfCopy(page: TaskPage, info: ObjectInfo, acting: Acting): Fields {
  const { task, source, destination } = page;
  const { [aclField]: acl, [ownerField]: owner, ...lasting } = lastingFields(info.system);
  const isMove = task.action === 'move';
  const isRetained = lockInForce(info, acting.request.clock) !== undefined;
  const locks = [...(isRetained ? [lockModeField, lockUntilField] : []), legalHoldField];
  const kept = [
    ...(isMove && source.id === destination.id ? [aclField, ownerField] : []),
    ...(isMove && keepsLocks(destination.system) ? locks : []),
  ];
  return withoutBlockedGrants(destination, {
    ...lasting,
    ...Object.fromEntries(Object.entries(info.system).filter(([name]) => kept.includes(name))),
    [markField]: markOf(page, info),
  });
}

/** Also checks the deletion of a move, so that a refusal leaves no copy behind. */
export function authorizeCopy(page: TaskPage, info: ObjectInfo, acting: Acting): void {
  const { task, source, destination } = page;
  const system = systemOfCopy(page, info, acting);
  const from = { key: info.name, info };
  const reading = acting.with({ bucket: source.name, key: info.name });
  reading.need('s3:GetObject', source, from);
  if (task.action === 'move') reading.need('s3:DeleteObject', source, { key: info.name });
  const tags = tagsOf(system);
  if (tags.length > 0 && reading.isDenied('s3:GetObjectTagging', source, from))
    throw lacking('s3:GetObjectTagging', source);
  const { head, key } = acting.request;
  const headers = new Map([...head.headers, ...headersOf(page, info.name, system)]);
  const writing = acting.with({ head: { ...head, headers }, requestTags: tags });
  const to = { key, isNew: true };
  writing.need('s3:PutObject', destination, to);
  if (tags.length > 0) writing.need('s3:PutObjectTagging', destination, to);
  if (aclField in system) writing.need('s3:PutObjectAcl', destination, to);
  if (lockUntilField in system) writing.need('s3:PutObjectRetention', destination, to);
  if (legalHoldField in system) writing.need('s3:PutObjectLegalHold', destination, to);
  if (system[encryptionField] === 'SSE-C' && blocksCustomerKeys(destination))
    throw new S3Failure('AccessDenied', {
      message: `The bucket ${destination.name} blocks objects with customer-provided keys (SSE-C).`,
    });
}

const blocksCustomerKeys = (container: Container): boolean =>
  documentOf(encryptionDocument, container)?.blocked.includes('SSE-C') === true;

/** The canned ACL that is nearest to the public grants, if there are any. */
function publicAclOf(system: Fields): string | undefined {
  const grants = decodeAcl(system[aclField], '').grants.filter(isPublicGrant);
  const ofAnyone = grants.filter(({ grantee }) => grantee.group === 'AllUsers');
  if (ofAnyone.length === 0) return grants.length === 0 ? undefined : 'authenticated-read';
  const isReadOnly = ofAnyone.every(({ permission }) => permission === 'READ');
  return isReadOnly ? 'public-read' : 'public-read-write';
}

/** The headers of a CopyObject with this result, for the conditions of policies. */
function headersOf({ source, destination, replaces }: TaskPage, key: string, system: Fields) {
  const sse = 'x-amz-server-side-encryption';
  const fallback = encryptionField in system ? undefined : defaultEncryptionOf(destination);
  const kind = system[encryptionField] ?? fallback?.kind;
  const keyName = fallback && 'keyName' in fallback ? fallback.keyName : system[keyNameField];
  const until = system[lockUntilField];
  return Object.entries({
    'x-amz-copy-source': `${source.name}/${key}`,
    'if-none-match': replaces ? undefined : '*',
    'x-amz-acl': publicAclOf(system),
    'x-amz-storage-class': system[storageClassField],
    [sse]: kind === 'SSE-C' ? undefined : kind,
    [`${sse}-customer-algorithm`]: kind === 'SSE-C' ? 'AES256' : undefined,
    [`${sse}-aws-kms-key-id`]: kind === 'aws:kms' ? keyName : undefined,
    'x-amz-object-lock-mode': system[lockModeField],
    'x-amz-object-lock-retain-until-date': until && new Date(Number(until) * 1000).toISOString(),
    'x-amz-object-lock-legal-hold': system[legalHoldField],
  }).flatMap(([name, value]) => (value === undefined ? [] : [[name, value] as const]));
}
