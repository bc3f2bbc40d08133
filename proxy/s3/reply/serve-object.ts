/** Range selection and response headers for GetObject and HeadObject. */

import { type ByteRange, parseSingleRange } from '#common';
import { type Container, type Fields, type ObjectInfo, redirectField } from '#objects';
import { checksumOfPart } from '../body/multipart-checksum.ts';
import { lockHeaders } from '../config/object-lock.ts';
import { tagsOf } from '../config/tags.ts';
import { expirationHeader } from '../lifecycle/expiration-header.ts';
import { bytesOf, renderFields } from '../object-fields.ts';
import {
  evaluateReadConditions,
  failedReadCondition,
  rangeApplies,
  readConditions,
} from '../request/conditions.ts';
import { httpDate } from '../request/http-date.ts';
import { numberParameter } from '../request/numbers.ts';
import type { S3Request } from '../request/request.ts';
import { encryptionHeaders } from '../sse.ts';
import { standardClass, storageClassOf } from '../storage-class.ts';
import { checksumHeaders, checksumType } from './checksum-headers.ts';
import { invalidArgument, invalidRequest, S3Failure } from './s3-failure.ts';

export interface ReadResponsePlan {
  readonly status: 200 | 206 | 304;
  readonly headers: Readonly<Record<string, string>>;
  readonly range: ByteRange;
}

/** A 304 repeats these headers, because caches update from it (RFC 9110 §15.4.5). */
const ofCaches = new Set(['cache-control', 'expires']);

/** Conditions first, then the range, as RFC 9110 §13.2.2 orders them. */
export function planReadResponse(
  request: S3Request,
  container: Container,
  info: ObjectInfo,
): ReadResponsePlan {
  const verdict = evaluateReadConditions(readConditions(request.head), info);
  if (verdict === 'failed') throw failedReadCondition(request.head, info);
  const modified = httpDate(info.modifiedUs);
  if (verdict === 'not-modified') {
    const described = renderFields(info);
    override(described, request);
    const headers = {
      etag: `"${info.etag}"`,
      'last-modified': modified,
      ...Object.fromEntries(Object.entries(described).filter(([name]) => ofCaches.has(name))),
      ...versionHeader(info),
    };
    return { status: 304, headers, range: { offset: 0, length: 0 } };
  }
  const wholeRange = { offset: 0, length: info.size };
  const part = partRange(request, info);
  const requested = rangeApplies(request.head, info)
    ? request.head.headers.get('range')
    : undefined;
  const range = part ?? parseRange(requested, info.size);
  const headers = Object.assign(renderFields(info), ownHeaders(request, container, info));
  headers['last-modified'] = modified;
  headers['accept-ranges'] = 'bytes';
  headers['content-length'] = String((range ?? wholeRange).length);
  if (range !== undefined && info.size > 0)
    headers['content-range'] =
      `bytes ${range.offset}-${range.offset + range.length - 1}/${info.size}`;
  if (part !== undefined && info.parts !== undefined)
    headers['x-amz-mp-parts-count'] = String(info.parts.length);
  if (request.head.headers.get('x-amz-checksum-mode')?.toUpperCase() === 'ENABLED')
    Object.assign(headers, checksumHeaders(checksumOfRange(info, range, part !== undefined)));
  override(headers, request);
  return { status: range === undefined ? 200 : 206, headers, range: range ?? wholeRange };
}

/** Clients verify the bytes received, so only the whole object or one part has a checksum. */
function checksumOfRange(
  info: ObjectInfo,
  range: ByteRange | undefined,
  byPartNumber: boolean,
): Fields {
  const { checksums, parts = [] } = info;
  if (range === undefined) return checksums;
  const isComposite = checksumType(checksums) === 'COMPOSITE';
  if (!isComposite && range.length === info.size) return checksums;
  if (!isComposite && !byPartNumber) return {};
  let offset = 0;
  for (const [index, { size }] of parts.entries()) {
    if (offset === range.offset && size === range.length) return checksumOfPart(checksums, index);
    offset += size;
  }
  return {};
}

export function versionHeader({ versionId }: ObjectInfo): Record<string, string> {
  return versionId === undefined ? {} : { 'x-amz-version-id': versionId };
}

/** A write returns no version ID while versioning is suspended. */
export function writtenVersion(info: ObjectInfo): Record<string, string> {
  return info.versionId === 'null' ? {} : versionHeader(info);
}

function ownHeaders(
  request: S3Request,
  container: Container,
  info: ObjectInfo,
): Record<string, string> {
  const { system } = info;
  const headers: Record<string, string> = versionHeader(info);
  const expiration = expirationHeader(container, info, request);
  if (expiration !== undefined) headers['x-amz-expiration'] = expiration;
  for (const _ in system) {
    Object.assign(headers, encryptionHeaders(system), lockHeaders(system));
    const tags = tagsOf(system).length;
    if (tags > 0) headers['x-amz-tagging-count'] = String(tags);
    const storageClass = storageClassOf(system);
    if (storageClass !== standardClass) headers['x-amz-storage-class'] = storageClass;
    const redirect = system[redirectField];
    if (redirect !== undefined) headers['x-amz-website-redirect-location'] = redirect;
    break;
  }
  return headers;
}

function partRange(request: S3Request, info: ObjectInfo): ByteRange | undefined {
  const number = numberParameter(request.query, { name: 'partNumber', min: 1, max: 10_000 });
  if (number === undefined) return undefined;
  if (request.head.headers.has('range'))
    throw invalidRequest('Cannot specify both Range header and partNumber query parameter');
  const parts = info.parts ?? [{ size: info.size }];
  const part = parts[number - 1];
  if (part === undefined)
    throw new S3Failure('InvalidPartNumber', {
      details: { ActualPartCount: String(parts.length), PartNumberRequested: String(number) },
    });
  const offset = parts.slice(0, number - 1).reduce((sum, before) => sum + before.size, 0);
  return { offset, length: part.size };
}

const overridable = [
  'content-type',
  'content-language',
  'expires',
  'cache-control',
  'content-disposition',
  'content-encoding',
] as const;

/** `response-content-type=…` and the like, which Amazon serves only to signed requests. */
function override(headers: Record<string, string>, request: S3Request): void {
  if (request.query.size === 0) return;
  for (const name of overridable) {
    const value = request.query.get(`response-${name}`);
    if (value === undefined) continue;
    if (request.caller === undefined && request.followsMinio !== true)
      throw invalidRequest(
        'Request specific response headers cannot be used for anonymous GET requests.',
      );
    if (/[\r\n\0]/.test(value))
      throw invalidArgument(`response-${name}`, value, 'Header value cannot contain line breaks.');
    headers[name] = bytesOf(value);
  }
}

/** Undefined for the whole object. */
function parseRange(header: string | undefined, size: number): ByteRange | undefined {
  const range = parseSingleRange(header, size);
  if (range !== 'unsatisfiable') return range === 'whole' ? undefined : range;
  throw new S3Failure('InvalidRange', {
    details: { RangeRequested: header ?? '', ActualObjectSize: String(size) },
    headers: { 'content-range': `bytes */${size}` },
  });
}
