/** Reads, locks and deletes single objects. */

import { p } from '../../i18n/pages.ts';
import { saveUrl } from '../../transfers/save.ts';
import { call, fetchChecked, Problem, unless } from '../http.ts';
import { listObjects, type ObjectEntry, type Stamp } from './listing.ts';
import { baseName, putXml, s3Path, swiftPath, xml } from './requests.ts';

export const headObject = async (bucket: string, key: string): Promise<Headers> =>
  (await fetchChecked(s3Path(bucket, key), { method: 'HEAD', mayBeRefused: true })).headers;

/** By a listing, which also finds objects that cannot be read without a customer key. */
export const findObject = async (bucket: string, key: string): Promise<ObjectEntry | undefined> =>
  (await listObjects(bucket, { prefix: key, limit: '1' })).find((entry) => entry.key === key);

/** Whether `path` would give a key a nameless folder, or a folder that a browser cannot address. */
export const hasBadSegment = (path: string): boolean =>
  path.split('/').some((segment) => /^\.{0,2}$/.test(segment));

export const ifAbsent = { 'If-None-Match': '*' };

export async function createFolder(bucket: string, prefix: string): Promise<void> {
  if ((await listObjects(bucket, { prefix, limit: '1' })).length > 0)
    throw new Problem(p.buckets.keyExists(prefix), { status: 409 });
  await call(s3Path(bucket, prefix), {
    method: 'PUT',
    headers: { ...ifAbsent, 'Content-Type': 'application/x-directory' },
  });
}

interface KeyVersion {
  readonly key: string;
  readonly versionId?: string;
  /**
   * With a stamp, only the object that a listing showed is deleted, and no object that replaced it.
   */
  readonly stamp?: Stamp | undefined;
}

const conditionsOf = ({ stamp }: KeyVersion, timeHeader: string) => ({
  ...(stamp?.etag && { 'If-Match': stamp.etag }),
  ...(stamp && { [timeHeader]: stamp.modified }),
});

/** Fails if the object or version no longer has its stamp. */
export async function deleteKey(bucket: string, one: KeyVersion, keepalive = false): Promise<void> {
  const path = s3Path(bucket, one.key) + (one.versionId ? `?versionId=${one.versionId}` : '');
  const headers = conditionsOf(one, 'x-amz-if-match-last-modified-time');
  const options = { method: 'DELETE', headers, keepalive, mayBeRefused: true } as const;
  if ((await unless(412, fetchChecked(path, options))) === undefined)
    throw new Error(p.buckets.keyReplaced(one.key));
}

/** A Swift large object is deleted with its segments, unless a noncurrent version may need them. */
export async function deleteObject(
  bucket: string,
  entry: ObjectEntry,
  { isVersioned, keepalive }: { readonly isVersioned: boolean; readonly keepalive: boolean },
): Promise<void> {
  if (isVersioned || !entry.isSegmented) return await deleteKey(bucket, entry, keepalive);
  const headers = { Accept: 'application/json', ...conditionsOf(entry, 'If-Unmodified-Since') };
  const {
    Errors: [failure],
  } = await call<{ Errors: readonly string[][] }>(
    `${swiftPath(bucket, entry.key)}?multipart-manifest=delete`,
    { method: 'DELETE', headers, keepalive },
  );
  if (failure?.[1]?.startsWith('412')) throw new Error(p.buckets.keyReplaced(entry.key));
  if (failure) throw new Error(failure.join(': '));
}

export interface ObjectRef {
  readonly bucket: string;
  readonly key: string;
}

/** The headers of a source that CopyObject resets unless the request repeats them. */
export const repeatedHeaders = (source: Headers): Record<string, string> =>
  Object.fromEntries(
    [...source].filter(([name]) =>
      /^x-amz-(storage-class|website-redirect-location|server-side-encryption(-aws-kms-key-id)?)$/.test(
        name,
      ),
    ),
  );

export const copyBytesMax = 5 * 1024 ** 3;

/** Downloads by a single-use address, so that the browser streams the object to disk. */
export async function downloadObject(
  bucket: string,
  key: string,
  versionId?: string,
): Promise<void> {
  const path =
    swiftPath(bucket, key).slice('/api'.length) + (versionId ? `?version-id=${versionId}` : '');
  saveUrl(
    (await call<{ url: string }>('/downloads', { method: 'POST', body: { path } })).url,
    baseName(key),
  );
}

export const setLegalHold = ({ bucket, key }: ObjectRef, isOn: boolean): Promise<void> =>
  putXml(`${s3Path(bucket, key)}?legal-hold`, xml('LegalHold', xml('Status', isOn ? 'ON' : 'OFF')));

export const setRetention = (
  { bucket, key }: ObjectRef,
  { mode, until }: { readonly mode: string; readonly until: string },
): Promise<void> =>
  putXml(
    `${s3Path(bucket, key)}?retention`,
    xml('Retention', xml('Mode', mode), xml('RetainUntilDate', `${until}T00:00:00Z`)),
  );
