/**
 * CompleteMultipartUpload: the listed parts become the object, by reference.
 *
 * 1. Parse the list of part numbers, ETags and optional checksums.
 * 2. The object service matches it against the uploaded parts.
 * 3. Before the object is visible, verify the part checksums, then compute and verify the object's
 *    checksum.
 */

import { isFailure } from '#common';
import type { CompleteUpload, UploadRef } from '#objects';
import { checksumAlgorithms, loadChecksum } from '../../body/checksum-algorithms.ts';
import { headerOf } from '../../body/declared-checksum.ts';
import {
  type ChecksumPlan,
  type CompletedPart,
  checksumPlanOf,
  combineParts,
  fallbackPlan,
  partChecksums,
} from '../../body/multipart-checksum.ts';
import { readDocument } from '../../body/read-document.ts';
import type { Operation, S3Services } from '../../context.ts';
import { expirationHeaders } from '../../lifecycle/expiration-header.ts';
import { checksumElements } from '../../reply/checksum-headers.ts';
import { objectLocation } from '../../reply/object-location.ts';
import { xmlReply } from '../../reply/reply.ts';
import { writtenVersion } from '../../reply/serve-object.ts';
import { bareEtag, conditionally, writeConditions } from '../../request/conditions.ts';
import type { S3Request } from '../../request/request.ts';
import { partNumberMax, uploadRef } from '../../request/upload-id.ts';
import { encryptionHeaders } from '../../sse.ts';
import { xmlSchemas } from '../../xml/documents.ts';
import { parseXml, type XmlNode } from '../../xml/parse.ts';
import { malformedXml } from '../../xml/schema.ts';
import { element, s3Document } from '../../xml/write.ts';
import { checkClaims, checkObjectChecksum, checkSize } from './completion-claims.ts';

export const completeMultipartUpload: Operation = async (request, services, container) => {
  const ref = uploadRef(request, container);
  const parts = parseParts(await readCompletion(request, services.settings.documentBytesMax));
  const plan = await findPlan(services, ref);
  const fallback = fallbackPlan(services.settings.defaultChecksum);
  checkClaims(request.head, plan, parts);
  const start = await loadChecksum(plan?.algorithm ?? 'crc32');
  const conditions = writeConditions(request.head);
  const complete: CompleteUpload = {
    ...ref,
    parts: parts.map(({ number, etag }) => ({ number, etag })),
    onParts: (stored) => {
      const size = stored.reduce((sum, part) => sum + part.size, 0);
      checkSize(request.head, size);
      const checksums = combineParts(plan ?? fallback, stored, { declared: parts, start });
      checkObjectChecksum(request.head, plan, checksums);
      return { checksums: { ...checksums, ...partChecksums(plan, stored) } };
    },
    ...(conditions === undefined ? {} : { conditions }),
  };
  const subject = { by: request, container, key: request.key };
  const write = () =>
    services.notifier.creating(subject, 'ObjectCreated:CompleteMultipartUpload', () =>
      services.objects.uploads.complete(complete),
    );
  const { info } = await conditionally(write, conditions);
  const inner =
    element('Location', objectLocation(request)) +
    element('Bucket', request.bucket) +
    element('Key', request.key) +
    element('ETag', `"${info.etag}"`) +
    checksumElements(info.checksums, true);
  return xmlReply(200, s3Document('CompleteMultipartUploadResult', inner), {
    ...writtenVersion(info),
    ...encryptionHeaders(info.system),
    ...expirationHeaders(container, info, request),
  });
};

/** A missing upload may have been completed already. The service then repeats its result. */
async function findPlan(services: S3Services, ref: UploadRef): Promise<ChecksumPlan | undefined> {
  try {
    const upload = await services.objects.uploads.get(ref);
    return checksumPlanOf(upload.fields.system);
  } catch (error) {
    if (isFailure(error, 'missing') && error.code === 'upload-missing') return undefined;
    throw error;
  }
}

/** Here `x-amz-checksum-…` covers the object, so the body is not checked against it. */
function readCompletion(request: S3Request, bytesMax: number): Promise<Buffer> {
  const headers = new Map(request.head.headers);
  for (const algorithm of checksumAlgorithms) headers.delete(headerOf(algorithm));
  return readDocument({ ...request, head: { ...request.head, headers } }, bytesMax);
}

function parseParts(document: Buffer): readonly CompletedPart[] {
  const root = parseXml(document, xmlSchemas.completion);
  const parts = root.children('Part').map(parsePart);
  if (parts.length > partNumberMax)
    throw malformedXml(`a multipart upload can have at most ${partNumberMax} parts`);
  return parts;
}

function parsePart(node: XmlNode): CompletedPart {
  const number = node.childText('PartNumber')?.trim() ?? '';
  const etag = node.childText('ETag') ?? '';
  if (!/^\d{1,9}$/.test(number)) throw malformedXml('PartNumber must be a positive integer');
  const checksums: Record<string, string> = {};
  for (const algorithm of checksumAlgorithms) {
    const value = node.childText(`Checksum${algorithm.toUpperCase()}`);
    if (value !== undefined) checksums[algorithm] = value.trim();
  }
  return { number: Number(number), etag: bareEtag(etag), checksums };
}
