/** Object versions and delete markers. */

import { p } from '../../i18n/pages.ts';
import type { Named } from '../../live/collection.ts';
import type { PageRequest } from '../../live/use-loaded.ts';
import { call, headersAt } from '../http.ts';
import type { Stamp } from './listing.ts';
import { copyBytesMax, deleteKey, repeatedHeaders } from './objects.ts';
import { fetchXml, listedKey, objectPath, s3Path, swiftPath, xmlAll, xmlText } from './requests.ts';

export interface Version extends Named {
  readonly key: string;
  readonly versionId: string;
  readonly bytes: number;
  readonly modified: string;
  readonly isLatest: boolean;
  readonly isDeleteMarker: boolean;
  /** Present only for the version `null`, which a write replaces while versioning is suspended. */
  readonly stamp: Stamp | undefined;
}

/** By key, and the newest version of each key first. */
export async function listVersions(
  bucket: string,
  prefix: string,
  { after, limit }: PageRequest<Version>,
): Promise<readonly Version[]> {
  const query = new URLSearchParams({
    prefix,
    'encoding-type': 'url',
    'max-keys': String(limit),
    ...(after && { 'key-marker': after.key, 'version-id-marker': after.versionId }),
  });
  return xmlAll(await fetchXml(`${s3Path(bucket)}?versions&${query}`), 'Version, DeleteMarker').map(
    (entry) => {
      const key = listedKey(entry);
      const versionId = xmlText(entry, 'VersionId');
      const modified = xmlText(entry, 'LastModified');
      const etag = xmlText(entry, 'ETag') || undefined;
      return {
        id: `${versionId} ${key}`,
        name: key,
        key,
        versionId,
        bytes: Number(xmlText(entry, 'Size')),
        modified,
        stamp:
          versionId === 'null' ? { etag, modified: new Date(modified).toUTCString() } : undefined,
        isLatest: xmlText(entry, 'IsLatest') === 'true',
        isDeleteMarker: entry.localName === 'DeleteMarker',
      };
    },
  );
}

/** Makes a noncurrent version current by copying it, or removes a delete marker. */
export async function restoreVersion(bucket: string, version: Version): Promise<void> {
  const { key, versionId, bytes } = version;
  if (version.isDeleteMarker) return deleteKey(bucket, version);
  // While versioning is suspended, the copy would overwrite the null version.
  if (xmlText(await fetchXml(`${s3Path(bucket)}?versioning`), 'Status') !== 'Enabled')
    throw new Error(p.buckets.restoreSuspended);
  // Swift makes a version of any size current, but adds no entry to the history.
  if (bytes > copyBytesMax)
    return call(`${swiftPath(bucket, key)}?version-id=${versionId}`, { method: 'PUT' });
  const source = await headersAt(`${s3Path(bucket, key)}?versionId=${versionId}`);
  await call(s3Path(bucket, key), {
    method: 'PUT',
    headers: {
      ...repeatedHeaders(source),
      'x-amz-copy-source': `${objectPath(bucket, key)}?versionId=${versionId}`,
    },
  });
}
