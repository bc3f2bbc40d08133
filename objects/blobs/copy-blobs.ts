/**
 * Lets a copy share its source's blobs, by the steps of `blob-shares.ts`. Wherever that is not
 * possible, the result is undefined and the caller stores the bytes.
 */
import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import { giveBack, isFailure, messageOf } from '#common';
import type { BlobRef } from '#quorum';
import type { ObjectContext } from '../context.ts';
import { discardUnwritten } from '../discard-replaced.ts';
import { encryptionField, type WriteKey } from '../encryption/object-encryption.ts';
import { originField } from '../import/origin.ts';
import type { BlobOrigin, PutObject, StoredObject } from '../object-service.ts';
import { regionsOf } from '../regions/bucket-regions.ts';
import type { BodyBlob } from '../rows/object-row.ts';
import { held } from '../rows/object-value.ts';
import { objectRef } from '../rows/tables.ts';
import { BlobShares, type Holder, linkClaim, newCopyClaim } from './blob-shares.ts';
import { checkBody, noBody, type StoredBody, uploadDeadline } from './body-writer.ts';
import { hasCode } from './coding-policies.ts';
import { probeBlobs } from './probe-blobs.ts';

/** Keeps the source readable throughout `copy`, as a running download does. */
export function whileCopying<T>(
  context: ObjectContext,
  source: StoredObject | undefined,
  copy: () => Promise<T>,
): Promise<T> {
  const origin = source?.origin;
  if (origin === undefined) return copy();
  const release = context.reads.begin(origin.blobs, origin.openedMs);
  return copy().finally(release);
}

export interface SharedBody extends StoredBody {
  readonly claim: string;
  readonly encryption: WriteKey | undefined;
}

export async function shareObject(
  context: ObjectContext,
  request: PutObject,
): Promise<SharedBody | undefined> {
  const { copyOf, container, kind = 'plain' } = request;
  const origin = copyOf && lendable(copyOf.object);
  if (copyOf === undefined || origin === undefined || kind !== 'plain') return undefined;
  // The bucket's home decides such a write, and its row comes back without the claim.
  if (request.conditions !== undefined && regionsOf(container) !== undefined) return undefined;
  const { info } = copyOf.object;
  const code = context.coding.codeFor(container.policy, request.system);
  const isWhole = request.length === info.size && info.size <= context.settings.objectBytesMax;
  if (!isWhole || !origin.blobs.every((blob) => hasCode(blob, code))) return undefined;
  const encryption =
    request.encryption && (await context.encryption.forCopy(info.system, request.encryption));
  if (encryption === undefined && (request.encryption || encryptionField in info.system))
    return undefined;
  await request.quota?.cover(info.size);
  const checkDeadline = uploadDeadline(context.clock, context.settings);
  const copy = { ...objectRef(container, request.name), claim: newCopyClaim(context.random) };
  const giveUp = () => discardUnwritten(context, copy, origin.blobs, copy.claim);
  try {
    const blobs = await borrow(context, origin, origin.blobs, copy);
    if (blobs === undefined) {
      giveUp();
      return undefined;
    }
    // The ETag of a multipart or imported object need not be its MD5.
    const isKnown = info.kind === 'plain' && !(originField in info.system) && !copyOf.needsReading;
    const md5 = isKnown ? info.etag : await md5Of(request.body);
    const stored = { size: info.size, md5, blobs, inline: noBody };
    checkBody(request, stored);
    checkDeadline();
    return { ...stored, claim: copy.claim, encryption };
  } catch (error) {
    giveUp();
    throw error;
  }
}

function lendable({ origin, info }: StoredObject): BlobOrigin | undefined {
  const hasBytes = info.kind === 'plain' || info.kind === 'multipart';
  return hasBytes && origin?.claim !== linkClaim ? origin : undefined;
}

/** Steps 1 and 2. Undefined if the source is gone or lost, or if a share row cannot be written. */
export async function borrow(
  { tables, blobs: store, referenceClock, log }: ObjectContext,
  origin: BlobOrigin,
  blobs: readonly BlobRef[],
  holder: Holder,
): Promise<BodyBlob[] | undefined> {
  const sinceUs = referenceClock.heldSinceUs();
  try {
    // Otherwise a client would be told that it has a good copy of a lost object.
    await probeBlobs(store, blobs);
    await new BlobShares(tables).noteCopy(blobs, { ...origin.row, claim: origin.claim }, holder);
    return (await origin.isUnchanged()) ? held(blobs, sinceUs) : undefined;
  } catch (error) {
    if (!isFailure(error)) throw error;
    log.debug({ reason: messageOf(error) }, 'a copy gets blobs of its own');
    return undefined;
  }
}

async function md5Of(body: Buffer | AsyncIterable<Buffer>): Promise<string> {
  const md5 = createHash('md5');
  if (Buffer.isBuffer(body)) return md5.update(body).digest('hex');
  for await (const chunk of body) {
    md5.update(chunk);
    giveBack(chunk);
  }
  return md5.digest('hex');
}
