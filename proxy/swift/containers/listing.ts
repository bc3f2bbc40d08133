/** Parses listing parameters, and renders listings as text, JSON or XML. */

import { Buffer } from 'node:buffer';
import {
  type Container,
  type ContainerListEntry,
  type Fields,
  linkBytesField,
  linkEtagField,
  linkTarget,
  type ObjectListEntry,
  type ObjectSummary,
} from '#objects';
import type { Exchange, Reply } from '../../exchange.ts';
import type { ListingFrame } from '../../render-listing.ts';
import { isXmlText } from '../../s3/xml/write.ts';
import { locationOf } from '../objects/object-path.ts';
import { htmlHeaders, refusal } from '../refusal.ts';
import type { Query } from '../swift-path.ts';
import { isoTime, isTrue, jsonText } from '../text.ts';
import type { ListingBody, ListingStyle } from './paged-listing.ts';

export const listingMax = 10_000;

export interface ListingRange {
  readonly prefix?: string;
  readonly delimiter?: string;
  readonly marker?: string;
  readonly endMarker?: string;
  readonly reverse?: boolean;
  readonly limit: number;
}

export type ListingFormat = 'text/plain' | 'application/json' | 'application/xml' | 'text/xml';

export function readRange(query: Query): ListingRange {
  const path = query.get('path');
  const prefix = path === undefined ? query.get('prefix') : path === '' ? '' : `${trimEnd(path)}/`;
  const delimiter = path === undefined ? query.get('delimiter') : '/';
  const marker = query.get('marker');
  const endMarker = query.get('end_marker');
  return {
    limit: readLimit(query.get('limit')),
    ...(prefix ? { prefix } : {}),
    ...(delimiter ? { delimiter } : {}),
    ...(marker ? { marker } : {}),
    ...(endMarker ? { endMarker } : {}),
    ...(isTrue(query.get('reverse')) ? { reverse: true } : {}),
  };
}

function trimEnd(path: string): string {
  let end = path.length;
  while (end > 0 && path[end - 1] === '/') end -= 1;
  return path.slice(0, end);
}

function readLimit(text: string | undefined): number {
  if (text === undefined || !/^\d+$/.test(text)) return listingMax;
  const limit = Number(text);
  if (limit > listingMax)
    throw refusal('precondition-failed', `Maximum limit is ${listingMax}`, htmlHeaders);
  return limit;
}

const formats: Readonly<Record<string, ListingFormat>> = {
  plain: 'text/plain',
  json: 'application/json',
  xml: 'application/xml',
};
export const listingFormats: readonly ListingFormat[] = [
  'text/plain',
  'application/json',
  'application/xml',
  'text/xml',
];

export function readFormat(exchange: Exchange, query: Query): ListingFormat {
  const format = query.get('format');
  if (format !== undefined) return formats[format.toLowerCase()] ?? 'text/plain';
  const { accept } = exchange.headers;
  const best = accept === undefined ? 'text/plain' : negotiateType(accept, listingFormats);
  if (best === undefined) throw refusal('not-acceptable');
  return best;
}

const acceptEntriesMax = 32;

/** The first offer of the highest quality. Linear, since `Accept` is a known ReDoS vector. */
export function negotiateType<T extends string>(
  accept: string,
  offers: readonly T[],
): T | undefined {
  let best: T | undefined;
  let bestQuality = 0;
  const entries = accept.split(',', acceptEntriesMax).map((entry) => {
    const [type = '', ...parameters] = entry.split(';').map((part) => part.trim().toLowerCase());
    const q = parameters.find((parameter) => parameter.startsWith('q='));
    const quality = q === undefined ? 1 : Number(q.slice(2));
    return { type, quality: Number.isFinite(quality) ? quality : 0 };
  });
  for (const offer of offers) {
    const group = `${offer.slice(0, offer.indexOf('/'))}/*`;
    const match =
      entries.find((entry) => entry.type === offer) ??
      entries.find((entry) => entry.type === group) ??
      entries.find((entry) => entry.type === '*/*' || entry.type === '');
    if (match !== undefined && match.quality > bestQuality) {
      best = offer;
      bestQuality = match.quality;
    }
  }
  return best;
}

const entities: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
};

export function xmlText(text: string): string {
  return text.replace(/[&<>"]/g, (mark) => entities[mark] ?? mark);
}

function objectJson(
  entry: ObjectListEntry,
  container: Pick<Container, 'account' | 'name'>,
): string {
  if (entry.name === undefined) return `{"subdir": ${jsonText(entry.prefix)}}`;
  const slo = entry.sloEtag === undefined ? '' : `, "slo_etag": "\\"${entry.sloEtag}\\""`;
  const link = entry.link === undefined ? '' : linkJson(entry.link, container.account);
  const version = entry.versionId === undefined ? '' : versionJson(entry, container);
  return `{"bytes": ${entry.size}, "hash": "${entry.etag}", "name": ${jsonText(entry.name)}, "content_type": ${jsonText(entry.contentType)}, "last_modified": "${isoTime(entry.modifiedUs)}"${slo}${link}${version}}`;
}

/** In a versioned container, an entry describes the newest version. */
function versionJson(
  { name, versionId }: Pick<ObjectSummary, 'name' | 'versionId'>,
  container: Pick<Container, 'account' | 'name'>,
): string {
  const location = locationOf({
    account: container.account,
    container: container.name,
    object: name,
  });
  return `, "symlink_path": ${jsonText(`${location}?version-id=${versionId}`)}, "version_symlink": true`;
}

function linkJson(system: Fields, account: string): string {
  const target = linkTarget(system, account);
  const etag = system[linkEtagField];
  const sloEtag = system['slo-etag'];
  const slo = sloEtag === undefined ? '' : `, "slo_etag": "\\"${sloEtag}\\""`;
  const path = target === undefined ? '' : locationOf(target);
  const fixed =
    etag === undefined
      ? ''
      : `, "symlink_etag": ${jsonText(etag)}, "symlink_bytes": ${Number(system[linkBytesField])}`;
  return `${slo}, "symlink_path": ${jsonText(path)}${fixed}`;
}

function objectXml(entry: ObjectListEntry): string {
  if (entry.name === undefined) {
    const prefix = xmlText(entry.prefix);
    return `<subdir name="${prefix}"><name>${prefix}</name></subdir>`;
  }
  return `<object><name>${xmlText(entry.name)}</name><hash>${entry.etag}</hash><bytes>${entry.size}</bytes><content_type>${xmlText(entry.contentType)}</content_type><last_modified>${isoTime(entry.modifiedUs)}</last_modified></object>`;
}

export const jsonFrame: ListingFrame = { open: '[', separator: ', ', close: ']' };
const textFrame: ListingFrame = { open: '', separator: '', close: '' };

function lineOf(entry: { readonly name?: string; readonly prefix?: string }): string {
  return `${entry.name ?? entry.prefix}\n`;
}

const xmlHead = '<?xml version="1.0" encoding="UTF-8"?>\n';

export function objectStyle(
  format: ListingFormat,
  container: Pick<Container, 'account' | 'name'>,
): ListingStyle<ObjectListEntry> {
  if (format === 'application/json')
    return { frame: jsonFrame, render: (entry) => objectJson(entry, container) };
  if (format === 'text/plain') return { frame: textFrame, render: lineOf };
  const open = `${xmlHead}<container name="${xmlText(container.name)}">`;
  return { frame: { open, separator: '', close: '</container>' }, render: objectXml };
}

function containerJson(entry: ContainerListEntry): string {
  if (entry.name === undefined) return `{"subdir": ${jsonText(entry.prefix)}}`;
  return `{"name": ${jsonText(entry.name)}, "count": ${entry.objects}, "bytes": ${entry.bytes}, "last_modified": "${isoTime(entry.modifiedUs)}", "storage_policy": ${jsonText(entry.policy)}}`;
}

function containerXml(entry: ContainerListEntry): string {
  if (!isXmlText(entry.name ?? entry.prefix)) return '';
  if (entry.name === undefined) return `<subdir name="${xmlText(entry.prefix)}" />\n`;
  return `<container><name>${xmlText(entry.name)}</name><count>${entry.objects}</count><bytes>${entry.bytes}</bytes><last_modified>${isoTime(entry.modifiedUs)}</last_modified><storage_policy>${xmlText(entry.policy)}</storage_policy></container>\n`;
}

export function containerStyle(
  format: ListingFormat,
  account: string,
): ListingStyle<ContainerListEntry> {
  if (format === 'application/json') return { frame: jsonFrame, render: containerJson };
  if (format === 'text/plain') return { frame: textFrame, render: lineOf };
  const open = `${xmlHead}<account name="${xmlText(account)}">\n`;
  return { frame: { open, separator: '', close: '</account>' }, render: containerXml };
}

/** 204 for an empty text listing, 200 otherwise. */
export function listingReply(
  format: ListingFormat,
  body: ListingBody,
  headers: Record<string, string | number>,
): Reply {
  const status = format === 'text/plain' && Buffer.isBuffer(body) && body.length === 0 ? 204 : 200;
  return {
    status,
    headers: { ...headers, 'Content-Type': `${format}; charset=utf-8`, Vary: 'Accept' },
    body,
  };
}
