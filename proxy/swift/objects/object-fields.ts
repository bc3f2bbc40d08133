/** Parses the object metadata of requests, and builds the response to a PUT. */

import type { Clock } from '#common';
import type { Fields, ObjectFields, ObjectInfo, ObjectKind, PutObject } from '#objects';
import { guessContentType, problemOfContentType } from '../../content-types.ts';
import type { Exchange, Reply } from '../../exchange.ts';
import { writtenUs } from '../containers/synced-writes.ts';
import { readMetadata, toFields } from '../metadata.ts';
import { htmlType, refusal } from '../refusal.ts';
import { headerOf, type SwiftRequest } from '../swift-request.ts';
import { decodePercent, fromHeader, httpDate, isTrue } from '../text.ts';

const nameBytesMax = 1024;
const storedHeaders = [
  'content-disposition',
  'content-encoding',
  'content-language',
  'cache-control',
  'expires',
  'x-robots-tag',
] as const;

export function created(
  info: ObjectInfo,
  etag: string,
  more: Readonly<Record<string, string | number>> = {},
): Reply {
  return {
    status: 201,
    headers: {
      'Content-Type': htmlType,
      Etag: etag,
      'Last-Modified': httpDate(info.modifiedUs),
      ...(info.versionId === undefined || info.versionId === 'null'
        ? {}
        : { 'X-Object-Version-Id': info.versionId }),
      ...more,
    },
    body: '',
  };
}

export function checkObjectName(name: string): void {
  const length = Buffer.byteLength(name);
  if (length > nameBytesMax)
    throw refusal('bad-request', `Object name length of ${length} longer than ${nameBytesMax}`);
}

export function requireLength(exchange: Exchange, bytesMax: number): void {
  const coding = headerOf(exchange, 'transfer-encoding');
  if (coding !== undefined) {
    if (coding.toLowerCase() !== 'chunked')
      throw refusal(
        'not-implemented',
        'Unsupported Transfer-Coding header value specified in Transfer-Encoding header',
      );
  } else if (headerOf(exchange, 'content-length') === undefined)
    throw refusal('length-required', 'Missing Content-Length header.');
  if ((exchange.body.length ?? 0) > bytesMax)
    throw refusal('too-large', 'Your request is too large.');
}

/** Swift writes support only `If-None-Match: *`. Container sync never replaces a newer object. */
export function readPutConditions(request: SwiftRequest): PutObject['conditions'] {
  const timeUs = writtenUs(request);
  const noneMatch = headerOf(request.exchange, 'if-none-match');
  if (noneMatch === undefined)
    return timeUs === undefined ? undefined : { ifUnmodifiedSinceUs: timeUs };
  if (noneMatch.trim() !== '*') throw refusal('bad-request', 'If-None-Match only supports *');
  return { ifNoneMatch: ['*'] };
}

export function kindOf(exchange: Exchange): ObjectKind {
  return headerOf(exchange, 'x-object-manifest') ? 'dlo' : 'plain';
}

export function readFields(exchange: Exchange, name: string, clock: Clock): ObjectFields {
  const metadata = readMetadata(exchange, 'object');
  const manifest = readManifest(exchange);
  const deleteAtS = readDeleteAt(exchange, clock);
  return {
    contentType: readContentType(exchange, name),
    metadata: toFields(metadata.set),
    headers: readStoredHeaders(exchange),
    ...(manifest === undefined ? {} : { system: manifest }),
    ...(deleteAtS === undefined ? {} : { deleteAtS }),
  };
}

export function readStoredHeaders(exchange: Exchange): Readonly<Record<string, string>> {
  let stored: Record<string, string> | undefined;
  for (const name of storedHeaders) {
    const value = headerOf(exchange, name);
    if (value === undefined || value === '') continue;
    stored ??= {};
    stored[name] = fromHeader(value) ?? value;
  }
  return stored ?? noHeaders;
}

const noHeaders: Readonly<Record<string, string>> = Object.freeze({});

function readContentType(exchange: Exchange, name: string): string {
  const header = headerOf(exchange, 'content-type');
  if (!header || isTrue(headerOf(exchange, 'x-detect-content-type'))) return guessContentType(name);
  const problem = problemOfContentType(header);
  if (problem !== undefined) throw refusal('bad-request', problem);
  const type = fromHeader(header);
  if (type === undefined) throw refusal('bad-request', 'Invalid Content-Type');
  return type;
}

export function readManifest(exchange: Exchange): Fields | undefined {
  const manifest = headerOf(exchange, 'x-object-manifest');
  return manifest ? { 'x-object-manifest': checkDynamic(manifest) } : undefined;
}

// The largest ten-digit time.
const deleteAtMax = 9_999_999_999;
const integerForm = /^\s*[-+]?\d+\s*$/;

/** Seconds since 1970. `X-Delete-After` takes precedence over `X-Delete-At`. */
export function readDeleteAt(exchange: Exchange, clock: Clock): number | undefined {
  const after = headerOf(exchange, 'x-delete-after');
  if (after !== undefined && after !== '') {
    if (!integerForm.test(after)) throw refusal('bad-request', 'Non-integer X-Delete-After');
    const nowS = clock.latestUs() / 1_000_000;
    const at = Math.min(deleteAtMax, Math.floor(nowS + Number(after)));
    if (at <= nowS) throw refusal('bad-request', 'X-Delete-After in past');
    return at;
  }
  const at = headerOf(exchange, 'x-delete-at');
  if (at === undefined || at === '') return undefined;
  if (!integerForm.test(at)) throw refusal('bad-request', 'Non-integer X-Delete-At');
  if (Number(at) * 1_000_000 <= clock.earliestUs())
    throw refusal('bad-request', 'X-Delete-At in past');
  return Math.min(deleteAtMax, Number(at));
}

function checkDynamic(manifest: string): string {
  const text = decodePercent(manifest) ?? '';
  const cut = text.replace(/^\/+/, '').indexOf('/');
  if (cut <= 0 || /[?&]/.test(text))
    throw refusal('bad-request', 'X-Object-Manifest must be in the format container/prefix');
  return (fromHeader(manifest) ?? text).replace(/^\/+/, '');
}
