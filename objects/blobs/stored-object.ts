/** Reads an object's bytes: from its row, or range by range from its blobs. */

import type { Buffer } from 'node:buffer';
import { assert, needMemory } from '#common';
import { noteFailedRead } from '#common/work/failed-reads';
import type { ObjectContext } from '../context.ts';
import { decryptMetadata } from '../encryption/encrypted-metadata.ts';
import { decryptInline, encryptionField, readDecrypted } from '../encryption/object-encryption.ts';
import type { StoredObject } from '../object-service.ts';
import { isCompressed } from '../rows/blob-entries.ts';
import type { BodyBlob, ObjectRow } from '../rows/object-row.ts';
import { noBody } from './body-writer.ts';
import { probeLaterBlobs } from './probe-blobs.ts';

/** The shortest read of a stream, what the socket holds unsent, and the request itself. */
const downloadBytes = 256 * 1024;

/** `customerKey` is needed for an SSE-C object. */
export function openStored(
  context: ObjectContext,
  row: ObjectRow,
  body: Buffer | undefined,
  customerKey?: Buffer,
): StoredObject | Promise<StoredObject> {
  const plain = openPlain(context, row, body);
  if (row.info.system[encryptionField] === undefined && customerKey === undefined) return plain;
  return openEncrypted(context, plain, customerKey);
}

/** `plain` reads the bytes as they are stored. */
export async function openEncrypted(
  context: ObjectContext,
  plain: StoredObject,
  customerKey: Buffer | undefined,
): Promise<StoredObject> {
  const key = await context.encryption.keyOf(plain.info.system, customerKey);
  if (key === undefined) return plain;
  const info = decryptMetadata(plain.info, key);
  const inline = plain.inline && decryptInline(info, key, plain.inline);
  return {
    info,
    inline,
    read: (offset, length) =>
      inline === undefined
        ? readDecrypted(info, key, { offset, length }, plain.read)
        : readInline(inline, offset, length),
  };
}

function openPlain(context: ObjectContext, row: ObjectRow, body: Buffer | undefined): StoredObject {
  const { blobs, info } = row;
  const inline = blobs.length === 0 ? (body ?? noBody) : undefined;
  const openedMs = inline === undefined ? context.clock.monotonicMs() : 0;
  return {
    info,
    inline,
    read: (offset, length) => {
      assert(offset >= 0 && length >= 0 && offset + length <= info.size, 'range within the object');
      if (inline !== undefined) return readInline(inline, offset, length);
      return readBlobs(context, blobs, { offset, length, openedMs });
    },
  };
}

async function* readInline(body: Buffer, offset: number, length: number): AsyncIterable<Buffer> {
  if (length > 0) yield body.subarray(offset, offset + length);
}

export interface BlobRange {
  readonly offset: number;
  readonly length: number;
  /** When the row with these blobs was read, by the monotonic clock. */
  readonly openedMs: number;
}

export async function* readBlobs(
  context: ObjectContext,
  blobs: readonly BodyBlob[],
  { offset, length, openedMs }: BlobRange,
): AsyncIterable<Buffer> {
  const release = context.reads.begin(blobs, openedMs);
  try {
    await needMemory(downloadBytes);
    if (blobs.length > 1) await probeLaterBlobs(context.blobs, blobs, { offset, length });
    let skip = offset;
    let left = length;
    for (const blob of blobs) {
      if (left === 0) return;
      const take = Math.min(blob.length - skip, left);
      if (take > 0) {
        if (isCompressed(blob)) yield* context.frames.stream(blob, skip, take);
        else yield* context.blobs.stream(blob.id, skip, take, blob.length);
        left -= take;
      }
      skip = Math.max(0, skip - blob.length);
    }
  } catch (error) {
    noteFailedRead(error);
    throw error;
  } finally {
    release();
  }
}
