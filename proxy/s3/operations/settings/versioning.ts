/** GetBucketVersioning and PutBucketVersioning. */

import { exclusionsField, versioningOf, withVersioning } from '#objects';
import { readDocument } from '../../body/read-document.ts';
import { enumText } from '../../config/document-fields.ts';
import type { Operation } from '../../context.ts';
import { parseExclusions, renderExclusions } from '../../minio/versioning-exclusions.ts';
import { emptyReply, xmlReply } from '../../reply/reply.ts';
import { S3Failure } from '../../reply/s3-failure.ts';
import { xmlSchemas } from '../../xml/documents.ts';
import { parseXml } from '../../xml/parse.ts';
import { element, s3Document } from '../../xml/write.ts';

export const getBucketVersioning: Operation = async (_request, _services, container) => {
  const state = versioningOf(container);
  const status = state === 'enabled' ? 'Enabled' : 'Suspended';
  const inner = state === 'off' ? '' : element('Status', status) + renderExclusions(container);
  return xmlReply(200, s3Document('VersioningConfiguration', inner));
};

export const putBucketVersioning: Operation = async (request, services, container) => {
  const document = await readDocument(request, services.settings.documentBytesMax);
  const root = parseXml(document, xmlSchemas.versioning);
  if (request.head.headers.has('x-amz-mfa'))
    throw new S3Failure('NotImplemented', {
      message: 'MFA delete is not implemented. Send the request without MFA.',
    });
  if (!root.childText('Status')?.trim())
    throw new S3Failure('IllegalVersioningConfigurationException');
  const status = enumText(root, 'Status', ['Enabled', 'Suspended']);
  request.trace.details = { status };
  const state = status === 'Enabled' ? 'enabled' : 'suspended';
  const exclusions = parseExclusions(root);
  if (exclusions !== undefined && state === 'suspended')
    throw new S3Failure('IllegalVersioningConfigurationException', {
      message:
        'Keys can be excluded only while versioning is enabled. Remove ExcludedPrefixes and ExcludeFolders.',
    });
  const excluded = exclusions && { [exclusionsField]: JSON.stringify(exclusions) };
  await services.buckets.update(container, ({ system }) => ({
    system: { ...withVersioning(system, state), ...excluded },
    setsVersioning: true,
  }));
  return emptyReply(200);
};
