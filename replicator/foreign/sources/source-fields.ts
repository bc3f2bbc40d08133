/** What S3 and Swift sources have in common: URLs, times and the headers of an object. */

import { textOfHeader } from '#common/http/header-text';
import { parseStoreTimeUs } from '#common/http/store-documents';
import { uriEncode } from '#common/http/uri-encode';
import { type Fields, type ObjectInfo, sourceFailure } from '#objects';

export const pageMax = 1_000;

const contentHeaders = [
  'cache-control',
  'content-disposition',
  'content-encoding',
  'content-language',
  'expires',
  'x-robots-tag',
];

export type Query = Readonly<Record<string, string | undefined>>;

export const definedFields = (fields: Query): Fields =>
  Object.fromEntries(
    Object.entries(fields).flatMap(([name, value]) => (value === undefined ? [] : [[name, value]])),
  );

/** The path of the bucket itself if `name` is empty. */
export function pathOf(bucket: string, name: string, query: Query): string {
  const pairs = Object.entries(definedFields(query)).map(
    ([key, value]) => `${key}=${uriEncode(value, false)}`,
  );
  return `/${uriEncode(bucket, false)}${name && `/${uriEncode(name, true)}`}${pairs.length > 0 ? '?' : ''}${pairs.join('&')}`;
}

export const etagOf = (text = ''): string => text.replace(/^W\/|"/g, '').toLowerCase();

export const timeUsOf = (text = ''): number => wholeNumber(parseStoreTimeUs(text), 'time');

export function wholeNumber(input: string | number | undefined, what: string): number {
  const value = Number(input);
  if (Number.isSafeInteger(value) && value >= 0) return value;
  throw sourceFailure(
    `The import source sent an invalid ${what}. Check that its address is an S3 or Swift endpoint`,
  );
}

export const fieldsUnder = (headers: Fields, prefix: string): Fields =>
  Object.fromEntries(
    Object.entries(headers)
      .filter(([name]) => name.startsWith(prefix))
      .map(([name, value]) => [name.slice(prefix.length), textOfHeader(value)]),
  );

/** MinIO's second kind of user metadata. This kind keeps the header's whole name. */
export const minioMetadataOf = (text: Fields): Fields =>
  Object.fromEntries(Object.entries(text).filter(([name]) => name.startsWith('x-minio-meta-')));

export const contentFields = (text: Fields): Pick<ObjectInfo, 'contentType' | 'headers'> => ({
  contentType: text['content-type'] ?? 'application/octet-stream',
  headers: definedFields(Object.fromEntries(contentHeaders.map((name) => [name, text[name]]))),
});

export function plainInfo(name: string, headers: Fields, metadataPrefix: string): ObjectInfo {
  return {
    ...contentFields(fieldsUnder(headers, '')),
    name,
    kind: 'plain',
    size: wholeNumber(headers['content-length'], 'size'),
    etag: etagOf(headers.etag),
    modifiedUs: timeUsOf(headers['last-modified']),
    metadata: fieldsUnder(headers, metadataPrefix),
    system: {},
    checksums: {},
  };
}
