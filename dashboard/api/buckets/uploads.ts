/**
 * Uploads by S3. A large file is a multipart upload:
 * 1. its upload ID is kept in local storage under the key, size and modification time;
 * 2. parts that the server has are skipped, so choosing the same file again resumes;
 * 3. each request is retried for some minutes, also across a new log-in;
 * 4. a refusal aborts the upload, and so does cancelling it, which frees its parts.
 */

import { backoffMs, sleep } from '../../backoff.ts';
import { report } from '../../components/toasts.tsx';
import { size } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import type { Named } from '../../live/collection.ts';
import type { TransferControl } from '../../transfers/queue.ts';
import { upload } from '../../transfers/upload.ts';
import { call, fetchChecked, hasStatus, isLocked, Problem, unless } from '../http.ts';
import { sessionIdOf } from '../session.ts';
import { findObject, ifAbsent, type ObjectRef } from './objects.ts';
import { fetchXml, listedKey, s3Path, xml, xmlAll, xmlString, xmlText } from './requests.ts';

const mib = 1024 ** 2;
const multipartAboveBytes = 16 * mib;
const partMibMin = 8;
/** One ListParts call returns this many parts. */
const partsMax = 1_000;
const attemptsMax = 30;
const retryBackoff = { firstMs: 500, maxMs: 15_000 };

/** The files that a request may have stored although its response did not arrive. */
const sent = new WeakSet<File>();

/** Fails with status 412 if the object exists and the user has not agreed to replace it. */
export async function uploadObject(
  object: ObjectRef,
  file: File,
  control: TransferControl,
): Promise<void> {
  try {
    await uploadFile(object, file, control);
  } catch (error) {
    // The parts of a conflict are kept for the user's answer.
    if (!(error instanceof Problem) || error.status === 412 || isPassing(error)) throw error;
    await discardUpload(object, file).catch(report);
    throw error.code === 'QuotaExceeded' ? quotaProblemOf(error) : error;
  }
}

function quotaProblemOf(error: Problem): Problem {
  const { bucketname: bucket, quotaunit: unit, quotalimit: amount } = error.facts;
  if (amount === undefined) return error;
  const limit = (unit === 'bytes' ? size : p.buckets.files)(Number(amount));
  return new Problem(p.buckets.quotaExceeded(limit, bucket), { status: error.status });
}

async function uploadFile(object: ObjectRef, file: File, control: TransferControl): Promise<void> {
  const { bucket, key } = object;
  const { signal, progress, overwrite } = control;
  const retried = <T>(request: () => Promise<T>) => withRetries(request, signal);
  const isStored = async () => sent.has(file) && (await hasContent(object, file, signal));
  const path = s3Path(bucket, key);
  if (!overwrite && (await retried(() => findObject(bucket, key)))) {
    if (await retried(isStored)) return;
    throw new Problem(p.buckets.keyExists(key), { status: 412 });
  }
  const type = { 'Content-Type': file.type || 'application/octet-stream' };
  const condition = overwrite ? {} : ifAbsent;
  if (file.size <= multipartAboveBytes)
    return await retried(async () => {
      if (await isStored()) return;
      sent.add(file);
      try {
        await upload(path, file, { signal, progress, headers: { ...type, ...condition } });
      } catch (error) {
        // The browser itself repeats a request whose connection breaks.
        if (!hasStatus(error, 412) || !(await isStored())) throw error;
      }
    });

  const memo = memoOf(object, file);
  running.add(memo);
  try {
    await uploadParts({ path, memo, type, condition }, file, control);
  } finally {
    running.delete(memo);
  }
}

/**
 * Compares the bytes, since a page without HTTPS has no hash function, and a mark would be
 * metadata.
 */
async function hasContent({ bucket, key }: ObjectRef, file: File, signal: AbortSignal) {
  if ((await findObject(bucket, key))?.bytes !== file.size) return false;
  const reading = fetchChecked(s3Path(bucket, key), { signal, mayBeRefused: true });
  // An object that the user cannot read, or that needs a customer's key, is not this upload.
  const answer = await unless(400, unless(403, unless(404, reading)));
  if (answer === undefined) return false;
  const [stored, own] = await Promise.all([answer.bytes(), file.bytes()]);
  return stored.length === own.length && stored.every((byte, at) => byte === own[at]);
}

const memoOf = ({ bucket, key }: ObjectRef, { size, lastModified }: File): string =>
  JSON.stringify(['upload', sessionIdOf('project'), bucket, key, size, lastModified]);

/** The memos of the multipart uploads that are being sent. */
const running = new Set<string>();

/** Frees the parts of an unfinished upload, unless another transfer has resumed it. */
export async function discardUpload(object: ObjectRef, file: File): Promise<void> {
  const memo = memoOf(object, file);
  const uploadId = localStorage.getItem(memo);
  if (uploadId === null || running.has(memo)) return;
  await unless(404, abortUpload(object.bucket, object.key, uploadId));
  localStorage.removeItem(memo);
}

interface Multipart {
  readonly path: string;
  readonly memo: string;
  readonly type: Readonly<Record<string, string>>;
  readonly condition: Readonly<Record<string, string>>;
}

async function uploadParts(
  { path, memo, type, condition }: Multipart,
  file: File,
  { signal, progress }: TransferControl,
): Promise<void> {
  const retried = <T>(request: () => Promise<T>) => withRetries(request, signal);
  const knownId = localStorage.getItem(memo);
  const resumed =
    knownId === null
      ? undefined
      : await retried(() => unless(404, fetchXml(`${path}?uploadId=${knownId}`)));
  const uploadId = xmlText(
    resumed ??
      (await retried(() => fetchXml(`${path}?uploads`, { method: 'POST', headers: type }))),
    'UploadId',
  );
  localStorage.setItem(memo, uploadId);
  const stored = new Map(
    xmlAll(resumed, 'Part').map((part) => [xmlText(part, 'PartNumber'), xmlText(part, 'ETag')]),
  );
  const partBytes = Math.max(partMibMin, Math.ceil(file.size / partsMax / mib)) * mib;
  const manifest = xml('CompleteMultipartUpload');
  for (let offset = 0; offset < file.size; offset += partBytes) {
    const number = String(offset / partBytes + 1);
    const etag =
      stored.get(number) ??
      (await retried(() =>
        upload(
          `${path}?uploadId=${uploadId}&partNumber=${number}`,
          file.slice(offset, offset + partBytes),
          { signal, progress: (bytes) => progress(offset + bytes) },
        ),
      ));
    manifest.append(xml('Part', xml('PartNumber', number), xml('ETag', etag)));
  }
  const result = await retried(() =>
    fetchXml(`${path}?uploadId=${uploadId}`, {
      method: 'POST',
      headers: condition,
      body: xmlString(manifest),
    }),
  );
  if (result.localName === 'Error') throw new Error(xmlText(result, 'Message'));
  localStorage.removeItem(memo);
}

const needsLogIn = ({ status, code }: Problem): boolean =>
  status === 401 || code === 'InvalidToken';

const isPassing = (error: Problem): boolean =>
  needsLogIn(error) || [0, 408, 429, 500, 502, 503, 504].includes(error.status);

async function withRetries<T>(request: () => Promise<T>, signal: AbortSignal): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    signal.throwIfAborted();
    try {
      return await request();
    } catch (error) {
      if (!(error instanceof Problem) || attempt === attemptsMax) throw error;
      if (!isPassing(error)) throw error;
      if (needsLogIn(error)) isLocked.value = true;
      do await sleep(backoffMs(attempt - 1, retryBackoff));
      while (isLocked.value);
    }
  }
}

export interface IncompleteUpload extends Named {
  readonly started: string;
}

/** The first 1,000. */
export const listUploads = async (bucket: string): Promise<readonly IncompleteUpload[]> =>
  xmlAll(await fetchXml(`${s3Path(bucket)}?uploads&encoding-type=url`), 'Upload').map((entry) => ({
    id: xmlText(entry, 'UploadId'),
    name: listedKey(entry),
    started: xmlText(entry, 'Initiated'),
  }));

export const abortUpload = (bucket: string, key: string, uploadId: string): Promise<void> =>
  call(`${s3Path(bucket, key)}?uploadId=${uploadId}`, { method: 'DELETE' });
