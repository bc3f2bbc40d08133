/**
 * Signature Version 2: HMAC-SHA1 over the method, three headers, `x-amz-*` and the resource. boto3
 * still presigns with it by default for us-east-1, and older tools always use it.
 */
import { createHmac } from 'node:crypto';
import { trimBlanks } from '#common/http/header-text';
import { decodePercent } from '../request/query.ts';
import type { RequestHead } from '../request/request-head.ts';

export interface V2Claim {
  readonly accessKey: string;
  /** Seconds since 1970. */
  readonly expiresS: number;
  /** Base64. */
  readonly signature: string;
}

/** Undefined if a parameter is missing or malformed. */
export function parseV2Claim(query: ReadonlyMap<string, string>): V2Claim | undefined {
  const accessKey = query.get('AWSAccessKeyId') ?? '';
  const expires = query.get('Expires') ?? '';
  const signature = query.get('Signature') ?? '';
  const right = accessKey !== '' && /^\d{1,12}$/.test(expires) && signature.length === 28;
  return right ? { accessKey, expiresS: Number(expires), signature } : undefined;
}

export const subresources: ReadonlySet<string> = new Set([
  ...[
    'abac',
    'annotation',
    'annotations',
    'metadataJournalTable',
    'accelerate',
    'acl',
    'analytics',
    'cors',
    'defaultObjectAcl',
    'delete',
    'encryption',
  ],
  ...['intelligent-tiering', 'ownershipControls', 'policyStatus', 'session', 'renameObject'],
  ...['metadataConfiguration', 'metadataTable', 'metadataInventoryTable', 'storageClass'],
  ...['inventory', 'lifecycle', 'location', 'logging', 'metrics', 'notification', 'object-lock'],
  ...['partNumber', 'policy', 'publicAccessBlock', 'replication', 'requestPayment', 'restore'],
  ...['retention', 'legal-hold', 'tagging', 'torrent', 'uploadId', 'uploads', 'versionId'],
  ...['versioning', 'versions', 'website', 'attributes', 'select', 'select-type'],
  ...['response-cache-control', 'response-content-disposition', 'response-content-encoding'],
  ...['response-content-language', 'response-content-type', 'response-expires'],
]);

export interface V2Resource {
  /** A virtual-hosted bucket, which is part of the resource but not of the path. */
  readonly virtualBucket: string | undefined;
  /** Signs `?policy=` as `policy`, like Go clients, instead of `policy=`, like Python clients. */
  readonly bareWhenEmpty?: boolean;
  /** Signs `/bucket` as `/bucket/`, as boto does, or the reverse. */
  readonly otherEnding?: boolean;
}

/** `date` is the `Date` header or a presigned URL's expiry. The result is latin1. */
export function stringToSignV2(head: RequestHead, date: string, target: V2Resource): string {
  const header = (name: string) => head.headers.get(name) ?? '';
  const lines = [head.method, header('content-md5'), header('content-type'), date];
  const amz = [...head.headers.keys()].filter((name) => name.startsWith('x-amz-')).sort();
  for (const name of amz) lines.push(`${name}:${trimBlanks(header(name))}`);
  const bucket = target.virtualBucket === undefined ? '' : `/${target.virtualBucket}`;
  const resource = canonicalSubresources(head.query, target.bareWhenEmpty === true);
  const path = `${bucket}${head.path}`;
  lines.push(`${target.otherEnding === true ? withOtherEnding(path) : path}${resource}`);
  return lines.join('\n');
}

function withOtherEnding(path: string): string {
  return path.endsWith('/') ? path.slice(0, -1) : `${path}/`;
}

export function isBucketPath(path: string, virtualBucket: string | undefined): boolean {
  return virtualBucket === undefined ? /^\/[^/]+\/?$/.test(path) : path === '/';
}

/** Whether a subresource has `=` and no value. Clients disagree on how to sign that. */
export function hasEmptySubresource(rawQuery: string): boolean {
  return rawQuery
    .split('&')
    .some((piece) => piece.endsWith('=') && subresources.has(piece.slice(0, -1)));
}

/** Sorted by name; values decoded. */
function canonicalSubresources(rawQuery: string, bareWhenEmpty: boolean): string {
  const entries: { readonly name: string; readonly text: string }[] = [];
  for (const piece of rawQuery.split('&')) {
    const equals = piece.indexOf('=');
    // Decoded as for routing: `%61cl` is `acl`, and must be signed.
    const name = decodePercent(equals < 0 ? piece : piece.slice(0, equals));
    if (!subresources.has(name)) continue;
    const value = equals < 0 ? '' : decodePercent(piece.slice(equals + 1));
    const bare = equals < 0 || (bareWhenEmpty && value === '');
    const text = bare ? name : `${name}=${Buffer.from(value, 'utf8').toString('latin1')}`;
    entries.push({ name, text });
  }
  if (entries.length === 0) return '';
  entries.sort((one, other) => (one.name < other.name ? -1 : one.name > other.name ? 1 : 0));
  return `?${entries.map(({ text }) => text).join('&')}`;
}

export function signV2(secret: string, text: string): string {
  return createHmac('sha1', secret).update(text, 'latin1').digest('base64');
}
