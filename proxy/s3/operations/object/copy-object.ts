/** CopyObject. Metadata and tags are copied or replaced; all else comes from the request. */
import { type ObjectFields, type PutObject, tagsField, withoutEncryption } from '#objects';
import { fallbackAlgorithm } from '../../body/checksum-algorithms.ts';
import { computeChecksum } from '../../body/compute-checksum.ts';
import { namedAlgorithm } from '../../body/declared-checksum.ts';
import { bodyBytesMax } from '../../body/open-body.ts';
import type { Operation } from '../../context.ts';
import type { Copy, OpenedSource } from '../../dispatch/copy-source.ts';
import { expirationHeaders } from '../../lifecycle/expiration-header.ts';
import { parseFields } from '../../object-fields.ts';
import { checksumElements, storedAlgorithm } from '../../reply/checksum-headers.ts';
import { keepingAlive } from '../../reply/keep-alive.ts';
import { xmlReply } from '../../reply/reply.ts';
import { invalidArgument, invalidRequest } from '../../reply/s3-failure.ts';
import { writtenVersion } from '../../reply/serve-object.ts';
import { systemOfWrite } from '../../reply/write-fields.ts';
import { conditionally, writeConditions } from '../../request/conditions.ts';
import { listingDate } from '../../request/http-date.ts';
import type { S3Request } from '../../request/request.ts';
import { encryptionHeaders, writeKeyOf } from '../../sse.ts';
import { element, s3Document } from '../../xml/write.ts';

export const copyObject: Operation<Copy> = async (request, services, { container, source }) => {
  const { head, key } = request;
  checkSource(request, source);
  const encryption = await writeKeyOf(request, container, services);
  const own = await systemOfWrite(request, container, services);
  const fields = copiedFields(request, source, own);
  const { info } = source.object;
  const algorithm =
    namedAlgorithm(head.headers.get('x-amz-checksum-algorithm')) ??
    storedAlgorithm(info.checksums) ??
    fallbackAlgorithm(services.settings.defaultChecksum);
  // The copy has no parts, so a multipart source's checksum is computed again over all bytes.
  const stored = info.kind === 'multipart' ? {} : info.checksums;
  const needed = algorithm !== undefined && stored[algorithm] === undefined ? algorithm : undefined;
  const summed = await computeChecksum(
    request.ticket.paced(source.object.read(0, info.size)),
    needed,
  );
  const conditions = writeConditions(head);
  const put: PutObject = {
    container,
    name: key,
    ...fields,
    checksums: needed === undefined ? stored : {},
    body: needed === undefined ? (source.object.inline ?? summed.body) : summed.body,
    length: info.size,
    copyOf: { object: source.object, needsReading: needed !== undefined },
    onBodyEnd: () => ({ checksums: summed.checksums() }),
    ...(conditions === undefined ? {} : { conditions }),
    ...(encryption === undefined ? {} : { encryption }),
  };
  const write = () =>
    services.notifier.creating({ by: request, container, key }, 'ObjectCreated:Copy', () =>
      services.objects.objects.put(put),
    );
  const from =
    info.versionId === undefined ? {} : { 'x-amz-copy-source-version-id': info.versionId };
  const reply = conditionally(write, conditions).then((created) => {
    const inner =
      element('LastModified', listingDate(created.info.modifiedUs)) +
      element('ETag', `"${created.info.etag}"`) +
      checksumElements(created.info.checksums, true);
    return xmlReply(200, s3Document('CopyObjectResult', inner), {
      ...from,
      ...writtenVersion(created.info),
      ...encryptionHeaders(created.info.system),
      ...expirationHeaders(container, created.info, request),
    });
  });
  const known = { ...from, ...encryptionHeaders(encryption?.fields ?? {}) };
  return await keepingAlive(request, services, known, reply);
};

function directiveOf(request: S3Request, name: string): 'COPY' | 'REPLACE' {
  const directive = request.head.headers.get(name) ?? 'COPY';
  if (directive === 'COPY' || directive === 'REPLACE') return directive;
  throw invalidArgument(
    name,
    directive,
    `Unknown ${name.replace(/^x-amz-|-directive$/g, '')} directive.`,
  );
}

/** Swift's system fields of a plain object are copied. S3's come from the request. */
function copiedFields(
  request: S3Request,
  { object }: OpenedSource,
  own: Readonly<Record<string, string>>,
): ObjectFields {
  const { info } = object;
  const metadata = directiveOf(request, 'x-amz-metadata-directive');
  const tags = info.system[tagsField];
  const keepTags = directiveOf(request, 'x-amz-tagging-directive') === 'COPY' && tags !== undefined;
  const system = withoutEncryption({ ...own, ...(keepTags ? { [tagsField]: tags } : {}) });
  if (metadata === 'REPLACE') return { ...parseFields(request.head), system };
  const { contentType, headers, metadata: stored } = info;
  return { contentType, headers, metadata: stored, system };
}

const changing = [
  'x-amz-storage-class',
  'x-amz-website-redirect-location',
  'x-amz-server-side-encryption',
  'x-amz-server-side-encryption-customer-algorithm',
  'x-amz-copy-source-server-side-encryption-customer-algorithm',
  'x-amz-acl',
  'x-amz-checksum-algorithm',
];

function checkSource(request: S3Request, source: OpenedSource): void {
  const { head } = request;
  const isSame = source.bucket === request.bucket && source.key === request.key;
  const changes =
    source.versionId !== undefined ||
    directiveOf(request, 'x-amz-metadata-directive') === 'REPLACE' ||
    directiveOf(request, 'x-amz-tagging-directive') === 'REPLACE' ||
    changing.some((name) => head.headers.has(name));
  if (isSame && !changes)
    throw invalidRequest(
      "This copy request is illegal because it is trying to copy an object to itself without changing the object's metadata, storage class, website redirect location or encryption attributes.",
    );
  if (source.object.info.size > bodyBytesMax)
    throw invalidRequest(
      `The specified copy source is larger than the maximum allowable size for a copy source: ${bodyBytesMax}`,
    );
}
