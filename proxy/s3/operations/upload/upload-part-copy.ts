/** UploadPartCopy. */
import type { ByteRange } from '#common';
import { fallbackAlgorithm } from '../../body/checksum-algorithms.ts';
import { computeChecksum } from '../../body/compute-checksum.ts';
import { checksumPlanOf } from '../../body/multipart-checksum.ts';
import { bodyBytesMax } from '../../body/open-body.ts';
import type { Operation } from '../../context.ts';
import type { Copy } from '../../dispatch/copy-source.ts';
import { checksumElements } from '../../reply/checksum-headers.ts';
import { keepingAlive } from '../../reply/keep-alive.ts';
import { xmlReply } from '../../reply/reply.ts';
import { invalidArgument, S3Failure } from '../../reply/s3-failure.ts';
import { listingDate } from '../../request/http-date.ts';
import { partNumber, uploadRef } from '../../request/upload-id.ts';
import { customerKeyOf, encryptionHeaders } from '../../sse.ts';
import { element, s3Document } from '../../xml/write.ts';

export const uploadPartCopy: Operation<Copy> = async (request, services, { container, source }) => {
  const number = partNumber(request);
  const { object } = source;
  const customerKey = customerKeyOf(request.head);
  const header = request.head.headers.get('x-amz-copy-source-range');
  const range = copyRange(header, object.info.size);
  const ref = uploadRef(request, container);
  const { system } = (await services.objects.uploads.get(ref)).fields;
  const plan = checksumPlanOf(system);
  const fallback = fallbackAlgorithm(services.settings.defaultChecksum);
  const summed = await computeChecksum(
    request.ticket.paced(object.read(range.offset, range.length)),
    plan?.algorithm ?? fallback,
  );
  const storing = services.objects.uploads.putPart({
    ...ref,
    number,
    body: summed.body,
    length: range.length,
    onBodyEnd: () => ({ checksums: summed.checksums() }),
    ...(customerKey === undefined ? {} : { customerKey }),
  });
  const { versionId } = object.info;
  const headers = {
    ...(versionId === undefined ? {} : { 'x-amz-copy-source-version-id': versionId }),
    ...encryptionHeaders(system),
  };
  const reply = storing.then((part) => {
    const inner =
      element('LastModified', listingDate(part.modifiedUs)) +
      element('ETag', `"${part.etag}"`) +
      checksumElements(plan === undefined ? {} : part.checksums, false);
    return xmlReply(200, s3Document('CopyPartResult', inner), headers);
  });
  return await keepingAlive(request, services, headers, reply);
};

/** `bytes=first-last`, both within the object: stricter than a GET's range. */
export function copyRange(header: string | undefined, size: number): ByteRange {
  const range = header === undefined ? { offset: 0, length: size } : parseCopyRange(header, size);
  if (range.length > bodyBytesMax)
    throw new S3Failure('EntityTooLarge', { details: { MaxSizeAllowed: String(bodyBytesMax) } });
  return range;
}

function parseCopyRange(header: string, size: number): ByteRange {
  const name = 'x-amz-copy-source-range';
  const match = /^bytes=(\d+)-(\d+)$/.exec(header);
  const first = Number(match?.[1]);
  const last = Number(match?.[2]);
  if (match === null || first > last)
    throw invalidArgument(
      name,
      header,
      'The x-amz-copy-source-range value must be of the form bytes=first-last where first and last are the zero-based offsets of the first and last bytes to copy',
    );
  if (last >= size)
    throw invalidArgument(
      name,
      header,
      `Range specified is not valid for source object of size: ${size}`,
    );
  return { offset: first, length: last - first + 1 };
}
