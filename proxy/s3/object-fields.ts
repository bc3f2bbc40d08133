/** The headers stored with an object: content type, standard headers and user metadata. */

import { headerOfText, textOfHeader, trimBlanks } from '#common/http/header-text';
import type { Fields, ObjectFields, ObjectInfo } from '#objects';
import { problemOfContentType } from '../content-types.ts';
import { invalidRequest, S3Failure } from './reply/s3-failure.ts';
import type { RequestHead } from './request/request-head.ts';

const storedHeaders = [
  'cache-control',
  'content-disposition',
  'content-encoding',
  'content-language',
  'expires',
] as const;

export const defaultContentType = 'binary/octet-stream';
const metadataPrefix = 'x-amz-meta-';
const metadataBytesMax = 2048;

export function parseFields(head: RequestHead): ObjectFields {
  const headers: Record<string, string> = {};
  for (const name of storedHeaders) {
    const value = head.headers.get(name);
    if (value !== undefined && value !== '') headers[name] = textOfHeader(value);
  }
  const encoding = headers['content-encoding'];
  if (encoding !== undefined) {
    const stored = withoutChunked(encoding);
    if (stored === '') delete headers['content-encoding'];
    else headers['content-encoding'] = stored;
  }
  const contentType = head.headers.get('content-type');
  const problem = problemOfContentType(contentType ?? '');
  if (problem !== undefined) throw invalidRequest(problem);
  return {
    contentType:
      contentType === undefined || contentType === ''
        ? defaultContentType
        : textOfHeader(contentType),
    headers,
    metadata: parseMetadata(head),
  };
}

/** `aws-chunked` describes the transfer, not the content. Other encodings are kept. */
function withoutChunked(encoding: string): string {
  if (!/\baws-chunked\b/i.test(encoding)) return encoding;
  const codings = encoding.split(',').map((coding) => coding.trim());
  return codings
    .filter((coding) => coding !== '' && coding.toLowerCase() !== 'aws-chunked')
    .join(', ');
}

function parseMetadata(head: RequestHead): Fields {
  const metadata: Record<string, string> = {};
  let size = 0;
  for (const [header, value] of head.headers) {
    if (!header.startsWith(metadataPrefix)) continue;
    const name = header.slice(metadataPrefix.length);
    if (name === '' || name === '__proto__') continue;
    size += name.length + value.length;
    metadata[name] = textOfHeader(trimBlanks(value));
  }
  if (size > metadataBytesMax)
    throw new S3Failure('MetadataTooLarge', {
      details: { Size: String(size), MaxSizeAllowed: String(metadataBytesMax) },
    });
  return metadata;
}

export function renderFields(info: ObjectInfo): Record<string, string> {
  const headers: Record<string, string> = {
    etag: `"${info.etag}"`,
    'content-type': bytesOf(info.contentType),
  };
  for (const name of storedHeaders) {
    const value = info.headers[name];
    if (value !== undefined) headers[name] = bytesOf(value);
  }
  for (const name in info.metadata)
    headers[metadataPrefix + name] = bytesOf(info.metadata[name] ?? '');
  return headers;
}

const ascii = /^[\x20-\x7e\t]*$/;

/** Text as header bytes; control characters cannot travel in a header and become spaces. */
export function bytesOf(text: string): string {
  if (ascii.test(text)) return text;
  const bytes = headerOfText(text);
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is looked for.
  return bytes.replace(/[\x00-\x08\x0a-\x1f\x7f]/g, ' ');
}
