/** Retention and legal hold of a version. */

import { legalHoldField, lockModeField, lockUntilField } from '#objects';
import { changeObject } from '../../change-object.ts';
import { enumText } from '../../config/document-fields.ts';
import { checkHasLock, untilDate, untilSeconds } from '../../config/object-lock.ts';
import type { Operation } from '../../context.ts';
import type { DocumentFacts, FoundVersion } from '../../dispatch/find-object.ts';
import { emptyReply, xmlReply } from '../../reply/reply.ts';
import { S3Failure } from '../../reply/s3-failure.ts';
import { xmlSchemas } from '../../xml/documents.ts';
import { parseXml } from '../../xml/parse.ts';
import { malformedXml } from '../../xml/schema.ts';
import { element, s3Document } from '../../xml/write.ts';
import { bypassesGovernance } from './delete-object.ts';

export const getObjectRetention: Operation<FoundVersion> = async (request, services, found) => {
  const { container, object } = found;
  checkHasLock(container);
  const { [lockModeField]: mode, [lockUntilField]: until } = object.system;
  if (mode === undefined || until === undefined)
    throw new S3Failure('NoSuchObjectLockConfiguration');
  const subject = { by: request, container, key: request.key };
  await services.notifier.accessed(subject, 'ObjectAccessed:GetRetention', object);
  const inner = element('Mode', mode) + element('RetainUntilDate', untilDate(until));
  return xmlReply(200, s3Document('Retention', inner));
};

const modeHeader = 'x-amz-object-lock-mode';
const untilHeader = 'x-amz-object-lock-retain-until-date';
const holdHeader = 'x-amz-object-lock-legal-hold';

export const putObjectRetention: Operation<FoundVersion> = async (request, services, found) => {
  const { [modeHeader]: mode, [untilHeader]: date } = request.requestLock ?? {};
  const retention = mode === undefined || date === undefined ? undefined : { mode, until: date };
  checkHasLock(found.container);
  const until = retention && untilSeconds(retention.until, request.nowMs);
  const bypass = bypassesGovernance(request);
  await changeObject(
    request,
    services,
    {
      found,
      event: 'ObjectRetention:Put',
      changesLock: true,
      frees: bypass,
      bypassGovernance: bypass,
    },
    () => ({ [lockModeField]: retention?.mode, [lockUntilField]: until }),
  );
  return emptyReply(200);
};

/** An empty document removes the retention. */
export function parseRetention(document: Buffer): DocumentFacts {
  const root = parseXml(document, xmlSchemas.retention);
  const until = root.childText('RetainUntilDate')?.trim();
  if (root.child('Mode') === undefined && until === undefined) return { requestLock: {} };
  const mode = enumText(root, 'Mode', ['GOVERNANCE', 'COMPLIANCE']);
  if (until === undefined) throw malformedXml('Retention has no RetainUntilDate');
  return { requestLock: { [modeHeader]: mode, [untilHeader]: until } };
}

export const getObjectLegalHold: Operation<FoundVersion> = async (request, services, found) => {
  const { container, object } = found;
  checkHasLock(container);
  const hold = object.system[legalHoldField];
  if (hold === undefined) throw new S3Failure('NoSuchObjectLockConfiguration');
  const subject = { by: request, container, key: request.key };
  await services.notifier.accessed(subject, 'ObjectAccessed:GetLegalHold', object);
  return xmlReply(200, s3Document('LegalHold', element('Status', hold)));
};

export const putObjectLegalHold: Operation<FoundVersion> = async (request, services, found) => {
  const status = request.requestLock?.[holdHeader];
  checkHasLock(found.container);
  await changeObject(
    request,
    services,
    { found, event: 'ObjectLegalHold:Put', changesLock: true, frees: status === 'OFF' },
    () => ({ [legalHoldField]: status }),
  );
  return emptyReply(200);
};

export function parseLegalHold(document: Buffer): DocumentFacts {
  const status = enumText(parseXml(document, xmlSchemas.legalHold), 'Status', ['ON', 'OFF']);
  return { requestLock: { [holdHeader]: status } };
}
