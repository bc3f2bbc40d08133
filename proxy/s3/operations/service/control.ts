/** S3 Control's bucket tagging, which Terraform's AWS provider prefers to S3's own. */

import type { Container, TagList } from '#objects';
import { readDocument } from '../../body/read-document.ts';
import { documentOf, withChanges } from '../../config/bucket-document.ts';
import { taggingDocument } from '../../config/simple-documents.ts';
import { bucketTagsMax, checkTags, parseTags, renderTag } from '../../config/tags.ts';
import type { Operation, S3Services } from '../../context.ts';
import type { RenderedError } from '../../reply/render-error.ts';
import { emptyReply, xmlReply } from '../../reply/reply.ts';
import { invalidArgument, S3Failure } from '../../reply/s3-failure.ts';
import type { S3Address } from '../../request/address.ts';
import { decodePercent } from '../../request/query.ts';
import type { S3Reply } from '../../request/request.ts';
import type { RequestHead } from '../../request/request-head.ts';
import { tagResourceSchema } from '../../xml/documents.ts';
import { parseXml } from '../../xml/parse.ts';
import { element, errorElements, plainDocument, s3Document, wrap } from '../../xml/write.ts';

/** Only S3 Control clients send the header, so a bucket named `v20180820` stays usable. */
export function isControlRequest({ path, headers }: RequestHead): boolean {
  return path.startsWith('/v20180820/') && headers.has('x-amz-account-id');
}

/** The bucket comes from the ARN in the path. The host name, `ACCOUNT.ENDPOINT`, is ignored. */
export function controlAddress({ path }: RequestHead): S3Address {
  const tagsOfBucket = /^\/v20180820\/tags\/arn:aws[a-z-]*:s3:::([^/]+)$/;
  return { bucket: tagsOfBucket.exec(decodePercent(path))?.[1] ?? '', key: '' };
}

export function unknownControlOperation(): S3Failure {
  return new S3Failure('NotImplemented', {
    message:
      'This S3 Control operation is not implemented. Use ListTagsForResource, TagResource or UntagResource with the ARN of a bucket.',
  });
}

export function controlError(error: RenderedError, requestId: string): S3Reply {
  const inner =
    wrap('Error', errorElements(error.code, error.message)) + element('RequestId', requestId);
  return xmlReply(error.status, plainDocument('ErrorResponse', inner), error.headers);
}

export const listTagsForResource: Operation = async (_request, _services, bucket) => {
  const tags = wrap('Tags', (documentOf(taggingDocument, bucket) ?? []).map(renderTag).join(''));
  const namespace = 'http://awss3control.amazonaws.com/doc/2018-08-20/';
  return xmlReply(200, s3Document('ListTagsForResourceResult', tags, namespace));
};

export const tagResource: Operation = async (request, services, bucket) => {
  const body = await readDocument(request, services.settings.documentBytesMax);
  const added = parseTags(parseXml(body, tagResourceSchema).child('Tags'), bucketTagsMax);
  return await changeTags(bucket, services, (tags) => [...new Map([...tags, ...added])]);
};

export const untagResource: Operation = async (request, services, bucket) => {
  const keys = new URLSearchParams(request.head.query).getAll('tagKeys');
  if (keys.length === 0)
    throw invalidArgument('tagKeys', '', 'Specify the tags to remove in the parameter tagKeys.');
  return await changeTags(bucket, services, (tags) => tags.filter(([key]) => !keys.includes(key)));
};

async function changeTags(
  bucket: Container,
  { buckets }: S3Services,
  change: (tags: TagList) => TagList,
): Promise<S3Reply> {
  await buckets.update(bucket, (current) => {
    const tags = change(documentOf(taggingDocument, current) ?? []);
    checkTags(tags, bucketTagsMax);
    const stored = tags.length === 0 ? undefined : taggingDocument.render(tags);
    return { system: withChanges(current.system, { [taggingDocument.field]: stored }) };
  });
  return emptyReply(204);
}
