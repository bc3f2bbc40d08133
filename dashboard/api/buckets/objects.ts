/** Reads, copies, tags and deletes objects. */

import { p } from '../../i18n/pages.ts';
import { saveUrl } from '../../transfers/save.ts';
import { call, fetchChecked, hasStatus, Problem, unless } from '../http.ts';
import { expandFolders, listObjects, type ObjectEntry, type Stamp } from './listing.ts';
import {
  baseName,
  fetchXml,
  objectPath,
  putXml,
  s3Path,
  swiftPath,
  xml,
  xmlAll,
  xmlString,
  xmlText,
} from './requests.ts';

export const headObject = async (bucket: string, key: string): Promise<Headers> =>
  (await fetchChecked(s3Path(bucket, key), { method: 'HEAD', mayBeRefused: true })).headers;

/** By a listing, which also finds objects that cannot be read without a customer key. */
export const findObject = async (bucket: string, key: string): Promise<ObjectEntry | undefined> =>
  (await listObjects(bucket, { prefix: key, limit: '1' })).find((entry) => entry.key === key);

/** The objects that now have the keys of these entries, or are in their folders. */
export async function* storedAt(
  bucket: string,
  entries: readonly ObjectEntry[],
): AsyncGenerator<ObjectEntry> {
  for (const entry of entries)
    if (entry.isFolder) for await (const batch of expandFolders(bucket, [entry])) yield* batch;
    else {
      const found = await findObject(bucket, entry.key);
      if (found !== undefined) yield found;
    }
}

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
  /** With it, only the object that a listing showed is deleted, and none that replaced it. */
  readonly stamp?: Stamp | undefined;
}

const conditionsOf = ({ stamp }: KeyVersion, timeHeader: string) => ({
  ...(stamp?.etag && { 'If-Match': stamp.etag }),
  ...(stamp && { [timeHeader]: stamp.modified }),
});

/** For the result of deleting one object. */
export function failIfSpared([key]: readonly string[]): void {
  if (key !== undefined) throw new Error(p.buckets.keyReplaced(key));
}

/** XML cannot carry these, or would normalize them into another key. */
const unsafeInXml = /[\p{C}\u2028]/u;

/** At most 1,000 keys. Returns those that it spared, because they no longer have their stamp. */
export async function deleteKeys(
  bucket: string,
  keys: readonly KeyVersion[],
  keepalive = false,
): Promise<string[]> {
  const spared: string[] = [];
  for (const one of keys.filter(({ key }) => unsafeInXml.test(key))) {
    const path = s3Path(bucket, one.key) + (one.versionId ? `?versionId=${one.versionId}` : '');
    const headers = conditionsOf(one, 'x-amz-if-match-last-modified-time');
    const options = { method: 'DELETE', headers, keepalive, mayBeRefused: true } as const;
    const answer = await unless(412, fetchChecked(path, options));
    if (answer === undefined) spared.push(one.key);
  }
  const objects = keys
    .filter(({ key }) => !unsafeInXml.test(key))
    .map(({ key, versionId, stamp }) =>
      xml(
        'Object',
        xml('Key', key),
        versionId !== undefined && xml('VersionId', versionId),
        stamp?.etag !== undefined && xml('ETag', stamp.etag),
        stamp !== undefined && xml('LastModifiedTime', stamp.modified),
      ),
    );
  if (objects.length === 0) return spared;
  const result = await fetchXml(`${s3Path(bucket)}?delete`, {
    method: 'POST',
    body: xmlString(xml('Delete', xml('Quiet', 'true'), ...objects)),
    keepalive,
  });
  for (const failure of xmlAll(result, 'Error')) {
    const key = xmlText(failure, 'Key');
    if (xmlText(failure, 'Code') === 'PreconditionFailed') spared.push(key);
    else throw new Error(`${key}: ${xmlText(failure, 'Message')}`);
  }
  return spared;
}

/** A Swift large object is deleted with its segments, unless a noncurrent version may need them. */
export async function deleteObjects(
  bucket: string,
  entries: readonly ObjectEntry[],
  {
    isVersioned,
    keepalive = false,
  }: { readonly isVersioned: boolean; readonly keepalive?: boolean },
): Promise<string[]> {
  const spared: string[] = [];
  const segmented = isVersioned ? [] : entries.filter(({ isSegmented }) => isSegmented);
  for (const entry of segmented) {
    const headers = { Accept: 'application/json', ...conditionsOf(entry, 'If-Unmodified-Since') };
    const {
      Errors: [failure],
    } = await call<{ Errors: readonly string[][] }>(
      `${swiftPath(bucket, entry.key)}?multipart-manifest=delete`,
      { method: 'DELETE', headers, keepalive },
    );
    if (failure?.[1]?.startsWith('412')) spared.push(entry.key);
    else if (failure) throw new Error(failure.join(': '));
  }
  const plain = entries.filter((entry) => !segmented.includes(entry));
  return [...spared, ...(await deleteKeys(bucket, plain, keepalive))];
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

/**
 * Never replaces an object, and returns the ETag of what it copied. A repeated call succeeds,
 * since the answer to the first may have been lost.
 */
export async function copyObject(from: ObjectRef, to: ObjectRef): Promise<string> {
  const source = await headObject(from.bucket, from.key);
  const etag = source.get('ETag') ?? '';
  const headers = {
    ...repeatedHeaders(source),
    ...ifAbsent,
    'x-amz-copy-source': objectPath(from.bucket, from.key),
  };
  const copied = await unless(412, fetchXml(s3Path(to.bucket, to.key), { method: 'PUT', headers }));
  if (copied === undefined) {
    if ((await headObject(to.bucket, to.key)).get('ETag') === etag) return etag;
    throw new Problem(p.buckets.keyAppeared(to.key), { status: 409 });
  }
  // S3 may report a failed copy in the body of a 200 response.
  if (copied.localName !== 'CopyObjectResult')
    throw new Error(`${from.key}: ${xmlText(copied, 'Message')}`);
  return etag;
}

/** Deletes the source of a move, only if it is still what was copied. False if it is not. */
export async function deleteCopied({ bucket, key }: ObjectRef, etag: string): Promise<boolean> {
  const options = { method: 'DELETE', headers: { 'If-Match': etag }, mayBeRefused: true } as const;
  try {
    await unless(404, call(s3Path(bucket, key), options));
    return true;
  } catch (error) {
    if (hasStatus(error, 412)) return false;
    throw error;
  }
}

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
