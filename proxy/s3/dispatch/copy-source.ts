/** The targets of copies: the destination's bucket, and the object in `x-amz-copy-source`. */
import { type Container, type StoredObject, tagsField } from '#objects';
import { tagsOf } from '../config/tags.ts';
import { invalidArgument, S3Failure } from '../reply/s3-failure.ts';
import { pathAddress, type S3Address } from '../request/address.ts';
import {
  evaluateReadConditions,
  failedReadCondition,
  readConditions,
} from '../request/conditions.ts';
import { decodePercent } from '../request/query.ts';
import { customerKeyOf } from '../sse.ts';
import { type Authorizer, findBucket, lacksAction, type Target } from './authorizer.ts';
import { actionOn } from './declaration.ts';
import { openContent, type Reader } from './find-object.ts';
import { onBucket } from './targets.ts';

export interface CopySource extends S3Address {
  readonly versionId: string | undefined;
}

export interface OpenedSource extends CopySource {
  readonly container: Container;
  readonly object: StoredObject;
}

export interface Copy {
  readonly container: Container;
  readonly source: OpenedSource;
}

export const onCopy: Target<Copy> = async (authorizer) => {
  const container = await onBucket(authorizer);
  return { container, source: await openSource(authorizer) };
};

/** A copy that keeps the source's tags reads them, and sets them on the new object. */
export const onCopyWithTags: Target<Copy> = async (authorizer) => {
  const copy = await onCopy(authorizer);
  const { container, source } = copy;
  const { info } = source.object;
  const { head, key } = authorizer.request;
  if (!info.system[tagsField] || head.headers.get('x-amz-tagging-directive') === 'REPLACE')
    return copy;
  const what = 'Copying the tags of the source';
  const read = actionOn('s3:GetObjectTagging', source.versionId);
  if (authorizer.permit.isDenied(read, source.container, { key: source.key, info }))
    throw lacksAction(what, read);
  // The conditions of policies must see the tags that the copy gets.
  authorizer.amend({ requestTags: tagsOf(info.system) });
  authorizer.authorize(container);
  if (!authorizer.permit.may('s3:PutObjectTagging', container, { key, isNew: true }))
    throw lacksAction(what, 's3:PutObjectTagging');
  return copy;
};

/** Authorizes reading the source, and checks its conditions. */
async function openSource(authorizer: Authorizer): Promise<OpenedSource> {
  const { head } = authorizer.request;
  const prefix = 'x-amz-copy-source-';
  const source = parseCopySource(head.headers.get('x-amz-copy-source') ?? '');
  const { bucket, key, versionId } = source;
  const customerKey = customerKeyOf(head, prefix);
  const owner = head.headers.get('x-amz-source-expected-bucket-owner');
  const container = await findBucket(authorizer, bucket, owner);
  const query = new Map(versionId === undefined ? [] : [['versionId', versionId]]);
  const permit = authorizer.permit.with({ bucket, key, query });
  const action = actionOn('s3:GetObject', versionId);
  const authorize: Reader['authorize'] = (_, info) => {
    if (!permit.may(action, container, { key, info })) throw new S3Failure('AccessDenied');
  };
  const reader = { permit, services: authorizer.services, action, authorize };
  const { object } = await openContent(reader, { container, key, versionId, customerKey });
  if (evaluateReadConditions(readConditions(head, prefix), object.info) !== 'go')
    throw failedReadCondition(head, object.info, prefix);
  return { ...source, container, object };
}

/** Parses a percent-encoded `/bucket/key` or `bucket/key`, with an optional `?versionId=`. */
export function parseCopySource(header: string): CopySource {
  const question = header.indexOf('?');
  const path = question < 0 ? header : header.slice(0, question);
  const versionId = question < 0 ? undefined : versionOfQuery(header, question);
  // Some clients encode the slash between bucket and key as well.
  const encodedSlash = /^\/?[^/%]+%2F/i.test(path);
  const plain = encodedSlash ? path.replace(/%2F/i, '/') : path;
  const address = pathAddress(wellEncoded(plain.startsWith('/') ? plain : `/${plain}`));
  if (address.bucket === '') throw malformed(header, 'Invalid copy source bucket name');
  if (address.key === '') throw malformed(header, 'Invalid copy source object key');
  return { ...address, versionId: versionId === '' ? undefined : versionId };
}

function versionOfQuery(header: string, question: number): string {
  const version = /^\?versionId=([^&]*)$/.exec(header.slice(question));
  if (version === null)
    throw invalidArgument('x-amz-copy-source', header, 'Unsupported copy source parameter.');
  return decodePercent(version[1] ?? '');
}

/** As at Amazon, `+` is a space, and a percent sign that starts no escape is literal. */
function wellEncoded(path: string): string {
  return path.replace(/%(?![0-9A-Fa-f]{2})/g, '%25').replaceAll('+', '%20');
}

function malformed(header: string, message: string): S3Failure {
  return invalidArgument('x-amz-copy-source', header, message);
}
