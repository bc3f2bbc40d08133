/** Parses a page of a foreign bucket's listing, for imports and for backups. */
import assert from 'node:assert/strict';
import * as querystring from 'node:querystring';
import { compareUtf8 } from '../utf8.ts';
import { all, type Element, parseStoreTimeUs, rootOf, text } from './store-documents.ts';

type Query = Readonly<Record<string, string | undefined>>;

interface ListedObject {
  readonly name: string;
  readonly prefix?: undefined;
  readonly size: number;
  /** The ETag as the store sent it. */
  readonly etag: string;
  /** NaN if the store sent no time. Versions always have a time. */
  readonly modifiedUs: number;
  readonly versionId: string;
  readonly isLatest: boolean;
  readonly isDeleteMarker: boolean;
}

export type ListedEntry = ListedObject | { readonly name?: undefined; readonly prefix: string };

export interface ListingPage {
  /** Sorted by name, and for each name the newest first, in whatever order the store sent them. */
  readonly entries: readonly ListedEntry[];
  /** A key that the store listed after a greater key. */
  readonly misplaced: string | undefined;
  /** Requests the next page. */
  readonly next: Query | undefined;
  /** The store has said that no page follows. Some say nothing on their last page. */
  readonly isLast: boolean;
}

/** ListObjectVersions, ListObjects and ListObjectsV2. */
export type ListingKind = 'versions' | 'v1' | 'v2';

/** An unexpected document throws instead of seeming empty. */
export function parseListingPage(body: Buffer, listing: ListingKind, isMinio = false): ListingPage {
  const root = rootOf(body, listing === 'versions' ? 'ListVersionsResult' : 'ListBucketResult');
  const isEncoded = text(root, 'EncodingType') === 'url';
  const key = (parent: Element, name: string) =>
    isEncoded ? decodeURIComponent(text(parent, name).replaceAll('+', ' ')) : text(parent, name);
  const objects = root.flatMap((node) => {
    const entry = node.Contents ?? node.Version ?? node.DeleteMarker;
    if (typeof entry !== 'object') return [];
    const object = {
      name: key(entry, 'Key'),
      size: Number(text(entry, 'Size')),
      etag: text(entry, 'ETag'),
      modifiedUs: parseStoreTimeUs(text(entry, 'LastModified')),
      versionId: text(entry, 'VersionId') || 'null',
      isLatest: text(entry, 'IsLatest') !== 'false',
      isDeleteMarker: node.DeleteMarker !== undefined,
    };
    assert(Number.isSafeInteger(object.size) && object.size >= 0);
    assert(listing !== 'versions' || object.modifiedUs >= 0);
    return object;
  });
  const entries: ListedEntry[] = [
    // Some stores list all delete markers apart from the versions, and have times in seconds.
    ...objects.sort(
      (a, b) => b.modifiedUs - a.modifiedUs || Number(b.isLatest) - Number(a.isLatest),
    ),
    ...all(root, 'CommonPrefixes').map((entry) => ({ prefix: key(entry, 'Prefix') })),
  ];
  entries.sort((a, b) => compareUtf8(a.name ?? a.prefix, b.name ?? b.prefix));
  const misplaced = ['Contents', 'Version', 'DeleteMarker']
    .map((kind) => all(root, kind).map((entry) => key(entry, 'Key')))
    .flatMap((keys) => keys.find((one, at) => compareUtf8(one, keys[at - 1] ?? '') < 0) ?? [])[0];
  const truncated = text(root, 'IsTruncated');
  if (truncated !== 'true')
    return { entries, misplaced, next: undefined, isLast: truncated === 'false' };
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
  return { entries, misplaced, next, isLast: false };
}

const versionMarkers = (root: Element, key: string): Query => ({
  'key-marker': key,
  'version-id-marker': text(root, 'NextVersionIdMarker') || undefined,
});

/**
 * Continues behind an entry of this page, so that a wrong marker cannot skip keys. Ceph 16 encodes
 * the keys but not the marker, which therefore has two readings.
 */
function checkedMarkers(root: Element, entries: readonly ListedEntry[]): Query {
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
