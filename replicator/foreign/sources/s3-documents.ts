/** Parses an S3 source's responses. An unexpected document throws instead of seeming empty. */
import assert from 'node:assert/strict';
import * as querystring from 'node:querystring';
import { XMLParser } from 'fast-xml-parser';
import { compareUtf8 } from '#common';
import type { SourceEntry, Versioning } from '#objects';
import { etagOf, type Query, timeUsOf, wholeNumber } from './source-fields.ts';

/** One property: an element's name with its children, or `#text`. */
type Node = { readonly [name: string]: Element | string };
type Element = readonly Node[];

// Versions and delete markers are interleaved, and keys may begin or end with spaces.
const parser = new XMLParser({
  preserveOrder: true,
  trimValues: false,
  parseTagValue: false,
  processEntities: false,
  removeNSPrefix: true,
});
const entities: Query = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

const all = (parent: Element, name: string): Element[] =>
  parent.map((node) => node[name]).filter((child) => typeof child === 'object');
const child = (parent: Element, name: string): Element => all(parent, name)[0] ?? [];

const text = (parent: Element, name: string): string =>
  child(parent, name)
    .map((node) => node['#text'] ?? '')
    .join('')
    .replace(/&(#?)(\w+);/g, (whole, isNumeric: string, entity: string) =>
      isNumeric ? String.fromCodePoint(Number(`0${entity}`)) : (entities[entity] ?? whole),
    );

function rootOf(body: Buffer, name: string): Element {
  const [root] = all(parser.parse(body.toString(), true), name);
  assert(root !== undefined);
  return root;
}

export function parseVersioning(body: Buffer): Versioning {
  const status = text(rootOf(body, 'VersioningConfiguration'), 'Status').toLowerCase();
  return status === 'enabled' || status === 'suspended' ? status : 'off';
}

/** In the form that a bucket stores; undefined without Object Lock. */
export function parseObjectLock(body: Buffer): string | undefined {
  const root = rootOf(body, 'ObjectLockConfiguration');
  if (text(root, 'ObjectLockEnabled') !== 'Enabled') return undefined;
  const retention = child(child(root, 'Rule'), 'DefaultRetention');
  const rule = ['Mode', 'Days', 'Years']
    .filter((name) => /^(GOVERNANCE|COMPLIANCE|[1-9]\d*)$/.test(text(retention, name)))
    .map((name) => `<${name}>${text(retention, name)}</${name}>`)
    .join('');
  return `<ObjectLockEnabled>Enabled</ObjectLockEnabled>${rule && `<Rule><DefaultRetention>${rule}</DefaultRetention></Rule>`}`;
}

/** Sorted, because MinIO's order varies. */
export const parseTags = (body: Buffer): (readonly [string, string])[] =>
  all(child(rootOf(body, 'Tagging'), 'TagSet'), 'Tag')
    .map((tag) => [text(tag, 'Key'), text(tag, 'Value')] as const)
    .sort();

export interface S3Page {
  readonly entries: readonly SourceEntry[];
  /** A key that the source listed after a greater one. */
  readonly misplaced: string | undefined;
  /** Requests the next page. */
  readonly next: Query | undefined;
}

/** ListObjectVersions, ListObjects and ListObjectsV2. */
export type ListingKind = 'versions' | 'v1' | 'v2';

export function parseListing(body: Buffer, listing: ListingKind, isMinio = false): S3Page {
  const root = rootOf(body, listing === 'versions' ? 'ListVersionsResult' : 'ListBucketResult');
  const isEncoded = text(root, 'EncodingType') === 'url';
  const key = (parent: Element, name: string) =>
    isEncoded ? decodeURIComponent(text(parent, name).replaceAll('+', ' ')) : text(parent, name);
  const objects = root.flatMap((node) => {
    const entry = node.Contents ?? node.Version ?? node.DeleteMarker;
    if (typeof entry !== 'object') return [];
    return {
      name: key(entry, 'Key'),
      size: wholeNumber(text(entry, 'Size'), 'size'),
      etag: etagOf(text(entry, 'ETag')),
      contentType: 'application/octet-stream',
      modifiedUs: timeUsOf(text(entry, 'LastModified')),
      versionId: text(entry, 'VersionId') || 'null',
      isLatest: text(entry, 'IsLatest') !== 'false',
      isDeleteMarker: node.DeleteMarker !== undefined,
    };
  });
  const entries: SourceEntry[] = [
    // Some stores list all delete markers apart from the versions.
    ...objects.sort((a, b) => b.modifiedUs - a.modifiedUs),
    ...all(root, 'CommonPrefixes').map((entry) => ({ prefix: key(entry, 'Prefix') })),
  ];
  entries.sort((a, b) => compareUtf8(a.name ?? a.prefix, b.name ?? b.prefix));
  const misplaced = ['Contents', 'Version', 'DeleteMarker']
    .map((kind) => all(root, kind).map((entry) => key(entry, 'Key')))
    .flatMap((keys) => keys.find((one, at) => compareUtf8(one, keys[at - 1] ?? '') < 0) ?? [])[0];
  if (text(root, 'IsTruncated') !== 'true') return { entries, misplaced, next: undefined };
  const last = entries.at(-1);
  // MinIO's markers also name its cache, and may lie behind expired keys that it does not list.
  const afterVersions = (): Query =>
    isMinio ? versionMarkers(root, key(root, 'NextKeyMarker')) : checkedMarkers(root, entries);
  const next: Query = {
    versions: afterVersions,
    v1: () => ({ marker: key(root, 'NextMarker') || (last?.name ?? last?.prefix ?? '') }),
    v2: () => ({ 'continuation-token': text(root, 'NextContinuationToken') }),
  }[listing]();
  assert(!Object.values(next).includes(''));
  return { entries, misplaced, next };
}

const versionMarkers = (root: Element, key: string): Query => ({
  'key-marker': key,
  'version-id-marker': text(root, 'NextVersionIdMarker') || undefined,
});

/**
 * Continues behind an entry of this page, so that a wrong marker cannot skip keys. Ceph 16 encodes
 * the keys but not the marker, which therefore has two readings.
 */
function checkedMarkers(root: Element, entries: readonly SourceEntry[]): Query {
  const raw = text(root, 'NextKeyMarker');
  const isEncoded = text(root, 'EncodingType') === 'url';
  const decoded = isEncoded ? querystring.unescape(raw.replaceAll('+', ' ')) : raw;
  const last = entries.at(-1);
  if (last === undefined)
    return versionMarkers(root, compareUtf8(raw, decoded) < 0 ? raw : decoded);
  const named = entries
    .map((entry) => entry.name ?? entry.prefix)
    .findLast((name) => name === raw || name === decoded);
  if (named !== undefined) return versionMarkers(root, named);
  if (last.name === undefined) return { 'key-marker': last.prefix };
  return { 'key-marker': last.name, 'version-id-marker': last.versionId };
}
