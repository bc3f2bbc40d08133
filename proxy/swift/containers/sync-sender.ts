/** Syncs one object. The target keeps the newer timestamp, so two containers can sync both ways. */

import { Readable } from 'node:stream';
import { Failure, isFailure, messageOf, type Random, randomHex, systemCodeOf } from '#common';
import { parseRetryAfterMs } from '#common/http/retry-after';
import { isThrottled, sendToStore } from '#common/http/store-client';
import {
  type Container,
  importOriginOf,
  isDynamic,
  type ObjectInfo,
  publicEtag,
  readSegments,
  type StoredObject,
  withdrawnAtSource,
} from '#objects';
import { readNote, replaceNote } from '../notes.ts';
import { objectHeaders } from '../objects/get-object.ts';
import { rawManifest } from '../objects/slo-manifest.ts';
import type { SwiftServices } from '../swift-request.ts';
import { encodePercent, timestamp } from '../text.ts';
import { type SyncTarget, syncSignature } from './sync-realms.ts';
import { deletionSet } from './synced-writes.ts';

export interface SyncJob extends Pick<SwiftServices, 'objects'> {
  readonly random: Random;
  readonly container: Container;
  readonly target: SyncTarget;
  readonly userKey: string;
  readonly realmKey: string;
  /** The pause after a cluster fails, unless it sends `Retry-After`. */
  readonly pauseMs: number;
  readonly signal: AbortSignal;
}

interface Sending {
  readonly method: 'HEAD' | 'PUT' | 'DELETE';
  readonly timeUs: number;
  readonly query?: string;
  readonly headers?: Record<string, string>;
  readonly body?: Buffer | Readable;
}

interface Answer {
  readonly timestamp: number;
  readonly etag: string;
}

const sendTimeoutMs = 60_000;

export async function syncName(job: SyncJob, name: string): Promise<void> {
  const { objects, container } = job;
  const set = deletionSet(container);
  const stored = await objects.objects.get({ container, name }).catch((error: unknown) => {
    if (isFailure(error) && error.code === 'object-missing') return undefined;
    throw error;
  });
  if (stored !== undefined) return await sendObject(job, stored);
  // A tombstone alone is no reason to delete: an aborted upload leaves a tombstone too.
  const value = await readNote(objects, set, name);
  if (value === undefined || value.endsWith(' sent')) return;
  await send(job, name, { method: 'DELETE', timeUs: Number(value) });
  await replaceNote(objects, set, { key: name, value }, `${value} sent`);
}

async function sendObject(job: SyncJob, stored: StoredObject): Promise<void> {
  const { info } = stored;
  const { name, modifiedUs: timeUs } = info;
  if (await isAtTarget(job, stored)) return;
  const isStatic = info.kind === 'slo';
  const manifest = isStatic ? Buffer.from(rawManifest(await readSegments(stored))) : undefined;
  await send(job, name, {
    method: 'PUT',
    timeUs,
    query: isStatic ? '?multipart-manifest=put' : '',
    headers: { ...sentHeaders(info), 'content-length': String(manifest?.length ?? info.size) },
    body: manifest ?? stored.inline ?? Readable.from(stored.read(0, info.size)),
  });
}

/** A small object is sent without asking, unless the target may be the source of its import. */
async function isAtTarget(job: SyncJob, { info, inline }: StoredObject): Promise<boolean> {
  const { objects, container, target } = job;
  const isImported = importOriginOf(info) !== undefined;
  const hasVersion = async () => {
    const there = await send(job, info.name, { method: 'HEAD', timeUs: info.modifiedUs });
    if (there === undefined) return false;
    // A source's `Last-Modified` is rounded up to a second.
    const slack = isImported && there.etag === publicEtag(info) ? 1 : 0;
    return there.timestamp + slack >= Number(timestamp(info.modifiedUs));
  };
  if (!isImported) return inline === undefined && (await hasVersion());
  const bucket = target.path.slice(target.path.lastIndexOf('/') + 1);
  const found = await objects.findAtDestination({ container, info }, { bucket, hasVersion });
  if (found === 'withdrawn') throw withdrawnAtSource(info.name);
  return found === 'present';
}

async function send(job: SyncJob, name: string, what: Sending): Promise<Answer | undefined> {
  const { target, realmKey, userKey, signal, pauseMs } = job;
  const { method, query = '', body = null } = what;
  const path = `${target.path}/${encodePercent(name)}`;
  const nonce = randomHex(job.random, 16);
  const time = timestamp(what.timeUs);
  const signature = syncSignature({ method, path, timestamp: time, nonce, realmKey, userKey });
  const auth = `${target.realm.toUpperCase()} ${nonce} ${signature}`;
  const failure = (reason: string, retryAfterMs: number | undefined) =>
    new Failure('unreachable', 'sync-failed', `${method} in ${target.url} ${reason}`, {
      facts: { retryAfterMs },
    });
  const url = new URL(`${target.url}/${encodePercent(name)}${query}`);
  const answer = await sendToStore({
    origin: url.origin,
    path: url.pathname + url.search,
    method,
    body,
    signal,
    timeoutMs: sendTimeoutMs,
    headers: { ...what.headers, 'x-timestamp': time, 'x-container-sync-auth': auth },
  }).catch((error: unknown) => {
    throw isFailure(error)
      ? error
      : failure(`failed: ${systemCodeOf(error) ?? messageOf(error)}`, pauseMs);
  });
  await answer.body.dump();
  const { statusCode, headers } = answer;
  if (statusCode < 300)
    return {
      timestamp: Number(headers['x-timestamp']),
      etag: String(headers.etag).replaceAll('"', ''),
    };
  // A newer object at the target (409), or an object that is already deleted (404), counts as
  // success.
  if (statusCode === 409 || (statusCode === 404 && method === 'DELETE')) return undefined;
  if (method === 'HEAD' && !isThrottled(statusCode)) return undefined;
  throw failure(
    `answered ${statusCode}`,
    parseRetryAfterMs(headers) ?? (isThrottled(statusCode) ? pauseMs : undefined),
  );
}

const notSent = new Set(['last-modified', 'x-timestamp', 'accept-ranges', 'x-static-large-object']);

function sentHeaders(info: ObjectInfo): Record<string, string> {
  const headers: Record<string, string> = {};
  for (const [name, value] of Object.entries(objectHeaders(info)))
    if (!notSent.has(name.toLowerCase())) headers[name.toLowerCase()] = String(value);
  if (info.kind !== 'plain' || isDynamic(info)) delete headers.etag;
  return headers;
}
