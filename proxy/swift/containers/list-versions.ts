/** `GET container?versions`: all object versions and delete markers, as JSON. */

import { compareUtf8, pageEntriesMax } from '#common';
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
import type { ContainerRequest, OperationServices } from '../swift-request.ts';
import { isoTime, jsonText } from '../text.ts';
import { jsonFrame, type ListingRange, negotiateType } from './listing.ts';
import { pagedListing } from './paged-listing.ts';

/** Each page of a reversed listing is read forward, and is rejected beyond this many entries. */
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
  const read = async (limit: number, after: Partial<VersionRange> | undefined) => {
    const part = { ...range, versionMarker, ...after, limit };
    const entries = await readEntries(services, container, part);
    const last = entries[limit - 1];
    const next = last && {
      marker: nameOf(last),
      versionMarker: last.name === undefined ? undefined : last.position,
    };
    return { entries, next };
  };
  const style = { frame: jsonFrame, render: versionJson };
  const body = await pagedListing(services.clock, { limit: range.limit, read }, style);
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
  // Only the entries just before the marker are kept.
  const before: VersionListEntry[] = [];
  const ofMarker: VersionListEntry[] = [];
  let count = 0;
  for await (const entry of listForward(services, container, {
    ...(prefix === undefined ? {} : { prefix }),
    ...(delimiter === undefined ? {} : { delimiter }),
    limit: pageEntriesMax,
  })) {
    if (++count > reversedMax)
      throw refusal(
        'bad-request',
        'Too many versions to list in reverse order. Narrow the listing with a prefix, or omit reverse.',
        htmlHeaders,
      );
    const order = marker === undefined ? -1 : compareUtf8(nameOf(entry), marker);
    if (order > 0) break;
    if (endMarker !== undefined && compareUtf8(nameOf(entry), endMarker) <= 0) continue;
    if (order === 0 && isVersion(entry, versionMarker)) {
      before.push(...ofMarker);
      break;
    }
    const kept = order === 0 ? ofMarker : before;
    if (kept.push(entry) > limit) kept.shift();
  }
  return before.reverse().slice(0, limit);
}

const nameOf = (entry: VersionListEntry): string => entry.name ?? entry.prefix;

const isVersion = (entry: VersionListEntry, marker: string | undefined): boolean =>
  entry.name !== undefined && (entry.versionId === marker || entry.position === marker);

function versionJson(entry: VersionListEntry): string {
  if (entry.name === undefined) return `{"subdir": ${jsonText(entry.prefix)}}`;
  const type = entry.isDeleteMarker ? deleteMarkerType : entry.contentType;
  const hash = entry.isDeleteMarker ? 'd41d8cd98f00b204e9800998ecf8427e' : entry.etag;
  const slo = entry.sloEtag === undefined ? '' : `, "slo_etag": "\\"${entry.sloEtag}\\""`;
  return `{"bytes": ${entry.size}, "hash": "${hash}", "name": ${jsonText(entry.name)}, "content_type": ${jsonText(type)}, "last_modified": "${isoTime(entry.modifiedUs)}"${slo}, "version_id": "${entry.versionId}", "is_latest": ${entry.isLatest}}`;
}
