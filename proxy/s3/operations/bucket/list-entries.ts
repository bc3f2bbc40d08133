/** Fetches and renders a page for both versions of ListObjects. */

import { afterPrefix, type Clock } from '#common';
import { uriEncode } from '#common/http/uri-encode';
import type { Container, ListObjects, ObjectListEntry, Page } from '#objects';
import { renderListing } from '../../../render-listing.ts';
import type { S3Services } from '../../context.ts';
import type { ListedMetadata } from '../../minio/listed-metadata.ts';
import { listedChecksum } from '../../reply/checksum-headers.ts';
import { listedEtag } from '../../reply/manifest-etag.ts';
import type { OwnerOf } from '../../reply/owner-element.ts';
import { invalidArgument } from '../../reply/s3-failure.ts';
import type { ListPosition } from '../../request/continuation-token.ts';
import { listingDate } from '../../request/http-date.ts';
import { standardClass } from '../../storage-class.ts';
import { element, escapeXml, s3Frame, wrap } from '../../xml/write.ts';

export interface ListPageRequest {
  readonly prefix: string;
  readonly delimiter: string;
  readonly limit: number;
  readonly start: ListPosition | undefined;
}

const emptyPage: Page<ObjectListEntry> = { entries: [], more: false };

export async function fetchListPage(
  services: S3Services,
  container: Container,
  question: ListPageRequest,
): Promise<Page<ObjectListEntry>> {
  const { prefix, delimiter, limit, start } = question;
  const from = start === undefined ? {} : startOf(start);
  if (limit === 0 || from === undefined) return emptyPage;
  const request: ListObjects = {
    limit,
    ...(prefix === '' ? {} : { prefix }),
    ...(delimiter === '' ? {} : { delimiter }),
    ...from,
  };
  return services.objects.containers.list(container, request);
}

/** After a common prefix, skips all keys under it; undefined if nothing can follow. */
function startOf(start: ListPosition): { marker: string } | { from: string } | undefined {
  if (start.collapsed !== true) return { marker: start.after };
  const from = afterPrefix(start.after);
  return from === undefined ? undefined : { from };
}

/** A marker that is a common prefix of this listing covers all keys under it. */
export function positionOf(marker: string, prefix: string, delimiter: string): ListPosition {
  if (delimiter === '' || !marker.startsWith(prefix)) return { after: marker };
  const first = marker.indexOf(delimiter, prefix.length);
  return { after: marker, collapsed: first >= 0 && first + delimiter.length === marker.length };
}

export function positionAfter(entry: ObjectListEntry): ListPosition {
  return entry.prefix === undefined
    ? { after: entry.name }
    : { after: entry.prefix, collapsed: true };
}

export type NameEncoder = (name: string) => string;

export function nameEncoder(query: ReadonlyMap<string, string>): NameEncoder {
  const encoding = query.get('encoding-type');
  if (encoding === undefined) return (name) => name;
  if (encoding !== 'url')
    throw invalidArgument(
      'encoding-type',
      encoding,
      'Invalid Encoding Method specified in Request',
    );
  return (name) => uriEncode(name, true);
}

/** V1 clients do not decode the prefix, so it is encoded only if XML cannot hold it. */
export function plainOrEncoded(text: string, encode: NameEncoder): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is looked for.
  return /[\x00-\x08\x0b\x0c\x0d-\x1f\ufffe\uffff]/.test(text) ? encode(text) : text;
}

/** Ceph's `allow-unordered` permits sorted output, but is invalid with a delimiter. */
export function refuseUnordered(query: ReadonlyMap<string, string>, delimiter: string): void {
  if (query.get('allow-unordered') !== 'true' || delimiter === '') return;
  const why = 'A delimiter cannot be used with allow-unordered.';
  throw invalidArgument('allow-unordered', 'true', why);
}

export interface ListingStyle {
  readonly clock: Clock;
  readonly encode: NameEncoder;
  readonly owner: OwnerOf;
  readonly metadata?: ListedMetadata;
}

export function renderPage(
  elements: string,
  entries: readonly ObjectListEntry[],
  { clock, encode, owner, metadata }: ListingStyle,
): Promise<Buffer> {
  const render = (entry: ObjectListEntry): string =>
    entry.prefix === undefined
      ? `<Contents><Key>${escapeXml(encode(entry.name))}</Key><LastModified>${listingDate(entry.modifiedUs)}</LastModified><ETag>&quot;${escapeXml(listedEtag(entry))}&quot;</ETag>${listedChecksum(entry.checksums)}<Size>${entry.size}</Size>${owner(entry)}<StorageClass>${entry.storageClass ?? standardClass}</StorageClass>${metadata?.(entry) ?? ''}</Contents>`
      : wrap('CommonPrefixes', element('Prefix', encode(entry.prefix)));
  const objects = entries.filter(({ prefix }) => prefix === undefined);
  const prefixes = entries.filter(({ prefix }) => prefix !== undefined);
  return renderListing(
    clock,
    objects.concat(prefixes),
    render,
    s3Frame('ListBucketResult', elements),
  );
}
