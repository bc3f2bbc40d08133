/** `GET container?versions`: all object versions and delete markers, as JSON. */

import { Buffer } from 'node:buffer';
import {
  type Container,
  type ListVersions,
  type ObjectListEntry,
  type VersionListEntry,
  versioningOf,
} from '#objects';
import type { Reply } from '../../exchange.ts';
import { deleteMarkerType, isVersionId } from '../objects/version-id.ts';
import { htmlHeaders, refusal } from '../refusal.ts';
import { type ContainerRequest, type OperationServices, turnOf } from '../swift-request.ts';
import { isoTime, jsonText } from '../text.ts';
import { type ListingRange, listingMax, negotiateType } from './listing.ts';

/** A reversed listing is read forward first, and is rejected beyond this size. */
const reversedMax = 100_000;

export async function versionsReply(
  request: ContainerRequest,
  services: OperationServices,
  listed: {
    readonly container: Container;
    readonly range: ListingRange;
    readonly headers: Record<string, string | number>;
  },
): Promise<Reply> {
  const { accept } = request.exchange.headers;
  const format = request.query.get('format');
  const isRefused =
    format === undefined
      ? accept !== undefined && negotiateType(accept, ['application/json']) === undefined
      : format.toLowerCase() !== 'json';
  if (isRefused) throw refusal('not-acceptable');
  const { container, range, headers } = listed;
  const versionMarker = request.query.get('version_marker');
  if (versionMarker !== undefined && range.marker === undefined)
    throw refusal('bad-request', 'version_marker param requires marker', htmlHeaders);
  if (versionMarker !== undefined && !isVersionId(versionMarker, container))
    throw refusal('bad-request', 'invalid version_marker param', htmlHeaders);
  if (/[0-9.]/.test(range.delimiter ?? ''))
    throw refusal('bad-request', 'invalid delimiter param', htmlHeaders);
  const entries = await readEntries(services, container, { ...range, versionMarker });
  turnOf(request).listed(entries.length);
  const body = Buffer.from(`[${entries.map(versionJson).join(', ')}]`);
  const type = 'application/json; charset=utf-8';
  return { status: 200, headers: { ...headers, 'Content-Type': type, Vary: 'Accept' }, body };
}

interface VersionRange extends ListingRange {
  readonly versionMarker: string | undefined;
}

async function readEntries(
  services: OperationServices,
  container: Container,
  range: VersionRange,
): Promise<readonly VersionListEntry[]> {
  if (range.limit === 0) return [];
  if (range.reverse === true) return await readReversed(services, container, range);
  const { marker, versionMarker, prefix, delimiter, limit, endMarker } = range;
  const entries: VersionListEntry[] = [];
  for await (const entry of listForward(services, container, {
    ...(prefix === undefined ? {} : { prefix }),
    ...(delimiter === undefined ? {} : { delimiter }),
    ...(marker === undefined ? {} : { nameMarker: marker }),
    ...(versionMarker === undefined ? {} : { versionMarker }),
    limit,
  })) {
    if (endMarker !== undefined && (entry.name ?? entry.prefix) >= endMarker) break;
    entries.push(entry);
    if (entries.length === limit) break;
  }
  return entries;
}

/** `range.limit` is the size of each page that is read. */
async function* listForward(
  { objects }: OperationServices,
  container: Container,
  range: ListVersions,
): AsyncIterable<VersionListEntry> {
  if (versioningOf(container) === 'off') {
    yield* listUnversioned({ objects }, container, range);
    return;
  }
  let at = range;
  for (;;) {
    const page = await objects.containers.listVersions(container, at);
    yield* page.entries;
    const last = page.entries.at(-1);
    if (!page.more || last === undefined) return;
    const { versionMarker: _, ...rest } = at;
    at =
      last.name === undefined
        ? { ...rest, nameMarker: last.prefix }
        : { ...rest, nameMarker: last.name, versionMarker: last.position };
  }
}

/** In a container that was never versioned, each object is its only version. */
async function* listUnversioned(
  { objects }: Pick<OperationServices, 'objects'>,
  container: Container,
  { nameMarker, versionMarker: _, ...range }: ListVersions,
): AsyncIterable<VersionListEntry> {
  let marker = nameMarker;
  for (;;) {
    const page: { entries: readonly ObjectListEntry[]; more: boolean } =
      await objects.containers.list(container, {
        ...range,
        ...(marker === undefined ? {} : { marker }),
      });
    for (const entry of page.entries)
      yield entry.name === undefined
        ? entry
        : { ...entry, versionId: 'null', isLatest: true, isDeleteMarker: false, position: 'null' };
    const last = page.entries.at(-1);
    if (!page.more || last === undefined) return;
    marker = last.name ?? last.prefix;
  }
}

/** Names from the last to the first, each with its oldest version first. */
async function readReversed(
  services: OperationServices,
  container: Container,
  range: VersionRange,
): Promise<readonly VersionListEntry[]> {
  const { prefix, delimiter, marker, versionMarker, endMarker, limit } = range;
  const all: VersionListEntry[] = [];
  for await (const entry of listForward(services, container, {
    ...(prefix === undefined ? {} : { prefix }),
    ...(delimiter === undefined ? {} : { delimiter }),
    limit: listingMax,
  })) {
    all.push(entry);
    if (all.length > reversedMax)
      throw refusal(
        'bad-request',
        'Too many versions to list in reverse order. Narrow the listing with a prefix, or omit reverse.',
        htmlHeaders,
      );
  }
  all.reverse();
  const nameOf = (entry: VersionListEntry) => entry.name ?? entry.prefix;
  let from = 0;
  if (marker !== undefined) {
    from = all.findIndex((entry) => nameOf(entry) < marker);
    if (from < 0) from = all.length;
    const exact = all.findIndex(
      (entry) => entry.name === marker && entry.versionId === versionMarker,
    );
    if (versionMarker !== undefined && exact >= 0) from = exact + 1;
  }
  const rest = all.slice(from);
  const end = endMarker === undefined ? -1 : rest.findIndex((entry) => nameOf(entry) <= endMarker);
  return (end < 0 ? rest : rest.slice(0, end)).slice(0, limit);
}

function versionJson(entry: VersionListEntry): string {
  if (entry.name === undefined) return `{"subdir": ${jsonText(entry.prefix)}}`;
  const type = entry.isDeleteMarker ? deleteMarkerType : entry.contentType;
  const hash = entry.isDeleteMarker ? 'd41d8cd98f00b204e9800998ecf8427e' : entry.etag;
  const slo = entry.sloEtag === undefined ? '' : `, "slo_etag": "\\"${entry.sloEtag}\\""`;
  return `{"bytes": ${entry.size}, "hash": "${hash}", "name": ${jsonText(entry.name)}, "content_type": ${jsonText(type)}, "last_modified": "${isoTime(entry.modifiedUs)}"${slo}, "version_id": "${entry.versionId}", "is_latest": ${entry.isLatest}}`;
}
