/** Parses an S3 source's responses. An unexpected document throws instead of seeming empty. */
import { type ListingKind, type ListingPage, parseListingPage } from '#common/http/s3-listing';
import { all, child, rootOf, text } from '#common/http/store-documents';
import type { SourceEntry, Versioning } from '#objects';
import { etagOf, wholeNumber } from './source-fields.ts';

export type { ListingKind };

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

export interface S3Page extends Pick<ListingPage, 'misplaced' | 'next'> {
  readonly entries: readonly SourceEntry[];
}

export function parseListing(body: Buffer, listing: ListingKind, isMinio = false): S3Page {
  const { entries, misplaced, next } = parseListingPage(body, listing, isMinio);
  const sourceEntries = entries.map((one): SourceEntry => {
    if (one.name === undefined) return { prefix: one.prefix };
    const { prefix: _, ...object } = one;
    const modifiedUs = wholeNumber(one.modifiedUs, 'time');
    return {
      ...object,
      etag: etagOf(one.etag),
      modifiedUs,
      contentType: 'application/octet-stream',
    };
  });
  return { entries: sourceEntries, misplaced, next };
}
