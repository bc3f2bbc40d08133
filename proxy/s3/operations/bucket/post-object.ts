/** PostObject: an upload from a browser form, which also chooses the kind of response. */

import type { ObjectInfo } from '#objects';
import { fallbackAlgorithm } from '../../body/checksum-algorithms.ts';
import { verifyChecksums } from '../../body/open-body.ts';
import type { Operation } from '../../context.ts';
import type { PostedForm } from '../../dispatch/post-form.ts';
import { checksumHeaders } from '../../reply/checksum-headers.ts';
import { objectLocation } from '../../reply/object-location.ts';
import { emptyReply, xmlReply } from '../../reply/reply.ts';
import { writtenVersion } from '../../reply/serve-object.ts';
import { fieldsOfWrite } from '../../reply/write-fields.ts';
import type { S3Reply, S3Request } from '../../request/request.ts';
import { encryptionHeaders, writeKeyOf } from '../../sse.ts';
import { element, plainDocument } from '../../xml/write.ts';

export const postObject: Operation<PostedForm> = async (request, services, form) => {
  const { container, fields, file } = form;
  const object = await fieldsOfWrite(request, container, services);
  const encryption = await writeKeyOf(request, container, services);
  const fallback = fallbackAlgorithm(services.settings.defaultChecksum);
  const summed = await verifyChecksums(request.head, file, fallback);
  const write = () =>
    services.objects.objects.put({
      container,
      name: request.key,
      ...object,
      body: summed.body,
      onBodyEnd: () => ({ checksums: summed.checksums() }),
      ...(summed.md5 === undefined ? {} : { expectedMd5: summed.md5 }),
      ...(encryption === undefined ? {} : { encryption }),
    });
  const subject = { by: request, container, key: request.key };
  const { info } = await services.notifier.creating(subject, 'ObjectCreated:Post', write);
  return answer(request, fields, info);
};

function answer(
  request: S3Request,
  fields: ReadonlyMap<string, string>,
  info: ObjectInfo,
): S3Reply {
  const location = objectLocation(request);
  const headers = {
    etag: `"${info.etag}"`,
    location,
    ...checksumHeaders(info.checksums),
    ...writtenVersion(info),
    ...encryptionHeaders(info.system),
  };
  const redirect = fields.get('success_action_redirect') ?? fields.get('redirect');
  if (redirect !== undefined && URL.canParse(redirect)) {
    const url = new URL(redirect);
    if (url.protocol === 'http:' || url.protocol === 'https:') {
      url.searchParams.set('bucket', request.bucket);
      url.searchParams.set('key', request.key);
      url.searchParams.set('etag', `"${info.etag}"`);
      return emptyReply(303, { ...headers, location: url.href });
    }
  }
  const status = fields.get('success_action_status');
  if (status === '200') return emptyReply(200, headers);
  if (status !== '201') return emptyReply(204, headers);
  const inner =
    element('Location', location) +
    element('Bucket', request.bucket) +
    element('Key', request.key) +
    element('ETag', `"${info.etag}"`);
  return xmlReply(201, plainDocument('PostResponse', inner), headers);
}
