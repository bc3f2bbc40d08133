/** Decides whether a copy can share its source's blobs, and what its body then is. */
import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import { giveBack } from '#common';
import { isRawDiskName } from '../compression/may-compress.ts';
import type { ObjectContext } from '../context.ts';
import { encryptionField } from '../encryption/object-encryption.ts';
import { originField } from '../import/origin.ts';
import type { BlobOrigin, PutObject, WriteKey } from '../object-service.ts';
import { regionsOf } from '../regions/bucket-regions.ts';
import { isCompressed } from '../rows/blob-entries.ts';
import { hasLayout, layoutFor } from './blob-layout.ts';
import { checkBody, noBody, type StoredBody, uploadDeadline } from './body-writer.ts';

export interface SharedCopy {
  readonly origin: BlobOrigin;
  readonly encryption: WriteKey | undefined;
  /** `check` consumes the request's body. */
  readonly readsBody: boolean;
  /** Verifies the body as an upload's body is verified. */
  check(): Promise<StoredBody>;
}

/** Undefined if the bytes must be stored. */
export async function planSharedCopy(
  context: ObjectContext,
  request: PutObject,
): Promise<SharedCopy | undefined> {
  const { copyOf, container, kind = 'plain' } = request;
  if (copyOf?.object.origin === undefined || kind !== 'plain') return undefined;
  const { origin, info } = copyOf.object;
  if (info.kind !== 'plain' && info.kind !== 'multipart') return undefined;
  // The bucket's home region decides such a write, and the row comes back without the claim.
  if (request.conditions !== undefined && regionsOf(container) !== undefined) return undefined;
  if (isRawDiskName(request.name) && origin.blobs.some(isCompressed)) return undefined;
  const layout = layoutFor(context, container, request.system);
  const isWhole = request.length === info.size && info.size <= context.settings.objectBytesMax;
  if (!isWhole || !origin.blobs.every((blob) => hasLayout(context.blobs, blob, layout)))
    return undefined;
  const encryption =
    request.encryption && (await context.encryption.forCopy(info.system, request.encryption));
  if (encryption === undefined && (request.encryption || encryptionField in info.system))
    return undefined;
  await request.quota?.cover(info.size);
  const checkDeadline = uploadDeadline(context.clock, context.settings);
  // The ETag of a multipart or imported object need not be its MD5.
  const isKnown = info.kind === 'plain' && !(originField in info.system) && !copyOf.needsReading;
  const check = async () => {
    const md5 = isKnown ? info.etag : await md5Of(request.body);
    const stored = { size: info.size, md5, blobs: origin.blobs, inline: noBody };
    checkBody(request, stored);
    checkDeadline();
    return stored;
  };
  return { origin, encryption, readsBody: !isKnown, check };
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
