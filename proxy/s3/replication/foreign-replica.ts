/** Replicates a version to an external S3 store. Keeping its parts preserves its ETag. */

import { createHash } from 'node:crypto';
import { type Clock, Failure, isFailure } from '#common';
import { isTransientStatus, parseRetryAfterMs } from '#common/http/retry-after';
import { remedyFor, whyUnreachable } from '#common/http/store-errors';
import { uriEncode } from '#common/http/uri-encode';
import {
  encryptionField,
  importOriginOf,
  legalHoldField,
  lockInForce,
  lockUntilField,
  type ObjectInfo,
  redirectField,
  type StoredObject,
  tagsField,
} from '#objects';
import { untilDate } from '../config/object-lock.ts';
import { renderTagSet, tagsOf } from '../config/tags.ts';
import { renderFields } from '../object-fields.ts';
import { element, s3Document, wrap } from '../xml/write.ts';
import type { ForeignRequest, ForeignResponse, ForeignStore } from './foreign-stores.ts';
import { replicaHeader } from './incoming-replica.ts';
import type { ReplicaSource, ReplicationParts } from './replica-source.ts';

type Headers = Readonly<Record<string, string>>;
/** Fails unless the status is a success, or one of `expected`. */
type Send = (
  query: string,
  request: Omit<ForeignRequest, 'path'>,
  expected?: readonly number[],
) => Promise<ForeignResponse>;

const pauseMs = 2_000;
const abortMs = 5_000;

/** Returns the replica's version ID. */
export async function writeForeignReplica(
  parts: ReplicationParts,
  source: ReplicaSource,
): Promise<string> {
  const { objects, clock } = parts;
  const { ref, replicaId } = source;
  const send = senderTo(await getStore(parts, source), source);
  if (replicaId !== '') {
    await updateReplica(send, source, clock);
    return replicaId;
  }
  const mark = { [replicaHeader]: source.order };
  const upload = async () => {
    const stored = await objects.objects.get(ref, ref);
    const headers = { ...headersOf({ ...source, info: stored.info }, clock), ...mark };
    if (stored.info.parts !== undefined) return await uploadParts(send, stored, headers);
    return await putObject(send, stored, headers);
  };
  const { headers } = source.isDeleteMarker
    ? await send('', { method: 'DELETE', headers: mark })
    : await upload();
  return uriEncode(String(headers['x-amz-version-id'] ?? 'null'), false);
}

/**
 * Whether the store has the version under the same ID, as the source of an import has. Undefined
 * if its key may not read.
 */
export async function hasForeignVersion(
  parts: ReplicationParts,
  source: ReplicaSource,
): Promise<boolean | undefined> {
  const { ref, info, isDeleteMarker } = source;
  const send = senderTo(await getStore(parts, source), source);
  // 400 is the answer to an ID of another store's form, and 405 is the answer for a delete marker.
  const head = (query: string) => send(query, { method: 'HEAD' }, [400, 403, 404, 405]);
  const response = await head(`?versionId=${uriEncode(ref.versionId, false)}`);
  const { status, headers } = response;
  if (status === 403) return undefined;
  const isSameId = (headers['x-amz-version-id'] ?? 'null') === ref.versionId;
  if (isDeleteMarker)
    return status === 405 || (isSameId && headers['x-amz-delete-marker'] === 'true');
  if (ref.versionId !== 'null') return status < 300 && isSameId;
  if (isSameContent(response, info)) return true;
  // An import without versions takes the current version, also if the source has versions by now.
  return importOriginOf(info) !== undefined && isSameContent(await head(''), info);
}

function isSameContent({ status, headers }: ForeignResponse, info: ObjectInfo): boolean {
  if (status >= 300) return false;
  // An import replaces an ETag that is no MD5 sum, and keeps the time.
  const ageMs = info.modifiedUs / 1000 - Date.parse(String(headers['last-modified']));
  const isSameTime = Math.abs(ageMs) < 1000 && Number(headers['content-length']) === info.size;
  const etag = String(headers.etag).replaceAll('"', '');
  return etag === info.etag || (isSameTime && !/^[0-9a-f]{32}(-\d+)?$/.test(etag));
}

export async function getStore(
  { foreignStores }: Pick<ReplicationParts, 'foreignStores'>,
  { ref, rule }: Pick<ReplicaSource, 'ref' | 'rule'>,
): Promise<ForeignStore> {
  const store = await foreignStores?.find(ref.container.account, rule.destination);
  if (store !== undefined) return store;
  throw new Failure(
    'denied',
    'replication-refused',
    `The project may no longer use ${rule.destination.arn}. Check replication-targets.yaml`,
  );
}

const fieldOf = ({ body }: ForeignResponse, name: string): string | undefined =>
  new RegExp(`<${name}>([^<]{1,1024})<`).exec(body.toString('utf8', 0, 16_384))?.[1];

export function senderTo(
  store: ForeignStore,
  {
    ref,
    rule,
    signal,
  }: Pick<ReplicaSource, 'ref' | 'rule'> & Partial<Pick<ReplicaSource, 'signal'>>,
): Send {
  const { target, bucket } = rule.destination;
  return async (query, request, expected = []) => {
    const path = `/${bucket}/${uriEncode(ref.name, true)}${query}`;
    const response = await store({ ...(signal && { signal }), ...request, path }).catch(
      (cause: unknown) => {
        if (isFailure(cause)) throw cause;
        const message = `Cannot reach replication target ${target}: ${whyUnreachable(cause)}`;
        throw new Failure('unreachable', 'replication-target-away', message, {
          cause,
          facts: { retryAfterMs: pauseMs },
        });
      },
    );
    const { status, headers } = response;
    // CompleteMultipartUpload can fail with status 200.
    const code = request.method === 'GET' && status < 300 ? undefined : fieldOf(response, 'Code');
    if (expected.includes(status) || (status < 300 && code === undefined)) return response;
    const isTransient = status < 300 || isTransientStatus(status) || code === 'RequestTimeout';
    const retryAfterMs = [429, 503, 507].includes(status)
      ? (parseRetryAfterMs(headers) ?? pauseMs)
      : undefined;
    const refusal = `Replication target ${target} refused ${request.method} in bucket ${bucket} (${code ?? `HTTP ${status}`})`;
    const remedy = remedyFor({ status, headers, text: response.body.toString('utf8', 0, 4_096) });
    const message = remedy === undefined ? refusal : `${refusal}. ${remedy}`;
    throw new Failure(isTransient ? 'unreachable' : 'denied', 'replication-refused', message, {
      facts: { retryAfterMs, status },
    });
  };
}

function headersOf({ info, rule }: ReplicaSource, clock: Clock): Headers {
  const { etag: _, ...fields } = renderFields(info);
  const { system } = info;
  const mode = lockInForce(info, clock);
  const optional = {
    'x-amz-tagging': system[tagsField],
    'x-amz-storage-class': rule.storageClass,
    'x-amz-website-redirect-location': system[redirectField],
    'x-amz-server-side-encryption': system[encryptionField],
    'x-amz-server-side-encryption-aws-kms-key-id':
      system[encryptionField] === 'aws:kms' ? rule.kmsKey : undefined,
    'x-amz-object-lock-mode': mode,
    'x-amz-object-lock-retain-until-date': mode && untilDate(info.system[lockUntilField] ?? ''),
    'x-amz-object-lock-legal-hold': system[legalHoldField],
  };
  for (const [name, value] of Object.entries(optional)) if (value) fields[name] = value;
  // Stores disagree on signing non-ASCII bytes, so they are encoded as at Amazon (RFC 2047).
  for (const [name, value] of Object.entries(fields))
    if (/[^ -~]/.test(value)) fields[name] = `=?UTF-8?B?${btoa(value)}?=`;
  return fields;
}

/**
 * An imported ETag may only look like an MD5 sum, as under Amazon's SSE-KMS, and nothing records
 * that. The target then answers `BadDigest`, and a second attempt carries the stored bytes' sum.
 */
async function putObject(
  send: Send,
  stored: StoredObject,
  headers: Headers,
): Promise<ForeignResponse> {
  const { size, etag } = stored.info;
  const put = (sum: string) => send('', putRange(stored, { offset: 0, size, etag: sum }, headers));
  try {
    return await put(etag);
  } catch (error) {
    if (!isFailure(error) || error.facts.status !== 400) throw error;
    const md5 = createHash('md5');
    for await (const chunk of stored.read(0, size)) md5.update(chunk);
    const sum = md5.digest('hex');
    if (sum === etag) throw error;
    return await put(sum);
  }
}

function putRange(
  stored: StoredObject,
  { offset, size, etag }: { readonly offset: number; readonly size: number; readonly etag: string },
  headers: Headers = {},
): Omit<ForeignRequest, 'path'> {
  const md5 = Buffer.from(etag, 'hex').toString('base64');
  return {
    method: 'PUT',
    headers: { ...headers, 'content-length': String(size), 'content-md5': md5 },
    stream: stored.read(offset, size),
  };
}

async function uploadParts(
  send: Send,
  stored: StoredObject,
  headers: Headers,
): Promise<ForeignResponse> {
  const created = await send('?uploads=', { method: 'POST', headers });
  const upload = `?uploadId=${uriEncode(fieldOf(created, 'UploadId') ?? '', false)}`;
  try {
    let offset = 0;
    let listed = '';
    for (const part of stored.info.parts ?? []) {
      const sent = await send(
        `${upload}&partNumber=${part.number}`,
        putRange(stored, { ...part, offset }),
      );
      listed += wrap(
        'Part',
        element('PartNumber', part.number) + element('ETag', String(sent.headers.etag)),
      );
      offset += part.size;
    }
    return await send(upload, { method: 'POST', ...xml('CompleteMultipartUpload', listed) });
  } catch (error) {
    // The first failure is reported. If the abort fails too, the store's own rules must clean up.
    await Promise.allSettled([
      send(upload, { method: 'DELETE', signal: AbortSignal.timeout(abortMs) }),
    ]);
    throw error;
  }
}

const xml = (root: string, inner: string) => ({
  headers: { 'content-type': 'application/xml' },
  body: Buffer.from(s3Document(root, inner)),
});

async function updateReplica(
  send: Send,
  { info, replicaId }: ReplicaSource,
  clock: Clock,
): Promise<void> {
  const put = (resource: string, root: string, inner: string) =>
    send(`?${resource}=&versionId=${replicaId}`, { method: 'PUT', ...xml(root, inner) });
  const [mode, hold] = [lockInForce(info, clock), info.system[legalHoldField]];
  try {
    await put('tagging', 'Tagging', renderTagSet(tagsOf(info.system)));
  } catch (error) {
    // The destination's owner has deleted the replica, which must not hold up newer versions.
    if (isFailure(error) && error.facts.status === 404) return;
    throw error;
  }
  if (hold !== undefined) await put('legal-hold', 'LegalHold', element('Status', hold));
  if (mode !== undefined)
    await put(
      'retention',
      'Retention',
      element('Mode', mode) +
        element('RetainUntilDate', untilDate(info.system[lockUntilField] ?? '')),
    );
}
