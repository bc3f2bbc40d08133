/**
 * Stores a request body without creating an object, so that it can be verified before it is used.
 * No row refers to its blobs, so garbage collection frees them after a crash.
 */
import { Buffer } from 'node:buffer';
import { giveBack } from '#common';
import { type StoredBody, storeBody } from './blobs/body-writer.ts';
import { openStored } from './blobs/stored-object.ts';
import type { ObjectContext } from './context.ts';
import { infoOf } from './live-rows.ts';
import type { PutObject } from './object-service.ts';
import { type QuotaService, withClaim } from './quotas/quota-service.ts';

export interface StageBody
  extends Pick<PutObject, 'container' | 'body' | 'length' | 'expectedMd5' | 'encryption'> {
  /** The key of `encryption`, if the client supplied it. */
  readonly customerKey?: Buffer | undefined;
}

export interface StagedBody {
  /** In hexadecimal. */
  readonly md5: string;
  /** Streams the whole body. It may be called more than once. */
  read(): AsyncIterable<Buffer>;
}

export async function withStagedBody<T>(
  context: ObjectContext,
  quotas: QuotaService,
  request: StageBody,
  use: (body: StagedBody) => Promise<T>,
): Promise<T> {
  const { encryption, customerKey } = request;
  const discard = (blobs: StoredBody['blobs']) =>
    context.garbage.add(undefined, blobs, { own: true });
  const claiming = quotas.claim(request.container, { bytes: request.length ?? 0 });
  const stored = await withClaim(claiming, (quota) =>
    storeBody(context, context.settings, { ...request, quota }, discard),
  );
  const { size, md5, blobs } = stored;
  const inline = Buffer.from(stored.inline);
  giveBack(stored.inline);
  try {
    const fields = { system: encryption?.fields ?? {} };
    const info = infoOf('', { size, etag: md5, kind: 'plain' }, fields, 0);
    const object = await openStored(context, { info, blobs }, inline, customerKey);
    return await use({ md5, read: () => object.read(0, size) });
  } finally {
    discard(blobs);
  }
}
