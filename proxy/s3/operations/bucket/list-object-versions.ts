/** ListObjectVersions: versions and delete markers by key, newest first. */

import type { ListVersions, Page, VersionListEntry, VersionSummary } from '#objects';
import { renderListing } from '../../../render-listing.ts';
import type { Operation } from '../../context.ts';
import type { Listed } from '../../dispatch/targets.ts';
import { withMetadata } from '../../minio/listed-metadata.ts';
import { listedChecksum } from '../../reply/checksum-headers.ts';
import { listedEtag } from '../../reply/manifest-etag.ts';
import { ownerElementsOf } from '../../reply/owner-element.ts';
import { xmlReply } from '../../reply/reply.ts';
import { invalidArgument } from '../../reply/s3-failure.ts';
import { listingDate } from '../../request/http-date.ts';
import { pageLimit } from '../../request/numbers.ts';
import { standardClass } from '../../storage-class.ts';
import { element, escapeXml, s3Frame, wrap } from '../../xml/write.ts';
import { type NameEncoder, nameEncoder } from './list-entries.ts';

export const listObjectVersions: Operation<Listed> = async (request, services, listed) => {
  const { query } = request;
  const { container } = listed;
  const value = (name: string) => query.get(name) ?? '';
  const [prefix, delimiter] = [value('prefix'), value('delimiter')];
  const [keyMarker, idMarker] = [value('key-marker'), value('version-id-marker')];
  if (!/^(|null|[\w.-]{16,})$/.test(idMarker))
    throw invalidArgument('version-id-marker', idMarker, 'Invalid version id specified');
  if (keyMarker === '' && idMarker !== '')
    throw invalidArgument(
      'version-id-marker',
      idMarker,
      'A version-id marker cannot be specified without a key marker.',
    );
  const limit = pageLimit(query, 'max-keys');
  const encode = nameEncoder(query);
  const options: ListVersions = {
    limit,
    ...(prefix === '' ? {} : { prefix }),
    ...(delimiter === '' ? {} : { delimiter }),
    ...(keyMarker === '' ? {} : { nameMarker: keyMarker }),
    ...(idMarker === '' ? {} : { versionMarker: idMarker }),
  };
  const found: Page<VersionListEntry> =
    limit === 0
      ? { entries: [], more: false }
      : await services.objects.containers.listVersions(container, options);
  const { page, metadata } = await withMetadata(request, services, {
    ...listed,
    page: found,
    isOfVersions: true,
  });
  const owner = await ownerElementsOf(page.entries, container.account, services);
  const last = page.more ? page.entries.at(-1) : undefined;
  const elements =
    element('Name', request.bucket) +
    element('Prefix', encode(prefix)) +
    element('KeyMarker', encode(keyMarker)) +
    element('VersionIdMarker', idMarker) +
    (last === undefined ? '' : nextMarkers(last, encode)) +
    element('MaxKeys', limit) +
    (query.has('delimiter') ? element('Delimiter', encode(delimiter)) : '') +
    (query.has('encoding-type') ? element('EncodingType', 'url') : '') +
    element('IsTruncated', page.more);
  const details = (entry: VersionSummary) => owner(entry) + metadata(entry);
  const render = (entry: VersionListEntry) => renderEntry(entry, encode, details);
  const frame = s3Frame('ListVersionsResult', elements);
  return xmlReply(200, await renderListing(services.clock, page.entries, render, frame));
};

function nextMarkers(last: VersionListEntry, encode: NameEncoder): string {
  if (last.prefix !== undefined) return element('NextKeyMarker', encode(last.prefix));
  return (
    element('NextKeyMarker', encode(last.name)) + element('NextVersionIdMarker', last.position)
  );
}

function renderEntry(
  entry: VersionListEntry,
  encode: NameEncoder,
  details: (entry: VersionSummary) => string,
): string {
  if (entry.prefix !== undefined)
    return wrap('CommonPrefixes', element('Prefix', encode(entry.prefix)));
  const head = `<Key>${escapeXml(encode(entry.name))}</Key><VersionId>${escapeXml(entry.versionId)}</VersionId><IsLatest>${entry.isLatest}</IsLatest><LastModified>${listingDate(entry.modifiedUs)}</LastModified>`;
  return entry.isDeleteMarker
    ? `<DeleteMarker>${head}${details(entry)}</DeleteMarker>`
    : `<Version>${head}<ETag>&quot;${escapeXml(listedEtag(entry))}&quot;</ETag>${listedChecksum(entry.checksums)}<Size>${entry.size}</Size><StorageClass>${entry.storageClass ?? standardClass}</StorageClass>${details(entry)}</Version>`;
}
