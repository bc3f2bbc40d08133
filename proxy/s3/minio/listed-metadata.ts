/** `metadata=true` adds each object's metadata and tags to a listing, as `mc find` needs. */

import { inParallel, isFailure } from '#common';
import {
  encryptionField,
  type ObjectInfo,
  type ObjectListEntry,
  type ObjectSummary,
  type Page,
  tagsField,
} from '#objects';
import type { S3Services } from '../context.ts';
import type { Listed } from '../dispatch/targets.ts';
import type { S3Request } from '../request/request.ts';
import { encryptionHeaders } from '../sse.ts';
import { element, wrap } from '../xml/write.ts';
import { minioMetadata } from './user-metadata.ts';

export type ListedMetadata = (entry: ObjectSummary) => string;

interface Listing<Entry> extends Listed {
  readonly isOfVersions?: boolean;
  readonly page: Page<Entry>;
}

const inFlightMax = 32;
/** An object's headers can have tens of KiB, far more than a listing reserves for an entry. */
const pageLengthMax = 2 ** 21;
const none: ListedMetadata = () => '';

/**
 * Reads each object's row, and ends the page early if the metadata is long. The caller sees only
 * what it could read by itself.
 */
export async function withMetadata<Entry extends ObjectListEntry>(
  request: S3Request,
  { objects }: S3Services,
  { container, may, page, isOfVersions = false }: Listing<Entry>,
): Promise<{ readonly page: Page<Entry>; readonly metadata: ListedMetadata }> {
  if (request.query.get('metadata') !== 'true') return { page, metadata: none };
  const rendered = new Map<ObjectSummary, string>();
  let [count, length] = [0, 0];
  // The entries start in order, so the counted entries are the first entries.
  await inParallel<ObjectListEntry>(page.entries, inFlightMax, async (entry) => {
    if (length > pageLengthMax) return;
    count += 1;
    if (entry.prefix !== undefined) return;
    const { name: key, versionId } = entry;
    const choice = isOfVersions && versionId !== undefined ? { versionId } : {};
    let info: ObjectInfo;
    try {
      info = await request.ticket.part(() =>
        objects.objects.head({ container, name: key }, choice),
      );
    } catch (error) {
      // A delete marker, or an object that was deleted after it was listed.
      if (isFailure(error, 'missing')) return;
      throw error;
    }
    const [getObject, getTags] = isOfVersions
      ? (['s3:GetObjectVersion', 's3:GetObjectVersionTagging'] as const)
      : (['s3:GetObject', 's3:GetObjectTagging'] as const);
    const metadata = may(getObject, key, info) ? renderMetadata(info) : '';
    const tags = may(getTags, key, info) ? info.system[tagsField] : undefined;
    const text = metadata + (tags === undefined ? '' : element('UserTags', tags));
    length += text.length;
    rendered.set(entry, text);
  });
  return {
    page: { entries: page.entries.slice(0, count), more: page.more || count < page.entries.length },
    metadata: (entry) => rendered.get(entry) ?? '',
  };
}

function renderMetadata(info: ObjectInfo): string {
  // The metadata of an SSE-C object requires its key.
  if (info.system[encryptionField] === 'SSE-C') return '';
  const fields = { ...minioMetadata(info), ...info.headers, ...encryptionHeaders(info.system) };
  const elements = Object.entries(fields)
    // Other header names cannot be the names of elements.
    .filter(([name]) => /^[A-Za-z][\w.-]*$/.test(name))
    .map(([name, value]) => element(name, value));
  return wrap('UserMetadata', elements.join(''));
}
