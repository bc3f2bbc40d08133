/**
 * In a ring with one replica, what a volume needs for opening has two spare blobs. One spare would
 * not do: small blobs follow each other in a device's log, so a bad block can hit two of them. It
 * cannot hit three, because a spare has at least a page.
 */
import { assert, isFailure } from '#common';
import type { BlobOptions, Blobs } from '#quorum';
import { bytesOf, pageBytes } from '../units.ts';
import { spareBlobIds } from './blob-names.ts';
import { readBlob } from './read-blob.ts';
import { isDeviceFull } from './store-space.ts';

/** `options.id` names the original. */
export async function putSpares(
  blobs: Blobs,
  chunks: readonly Buffer[],
  options: BlobOptions & { readonly id: string },
): Promise<void> {
  if (blobs.isSingleCopy !== true) return;
  assert(bytesOf(chunks) >= pageBytes, 'a bad block cannot reach across a spare');
  try {
    for (const id of spareBlobIds(options.id)) await blobs.put(chunks, { ...options, id });
  } catch (error) {
    // The original is stored, and a full disk needs it to free space.
    if (!isDeviceFull(error)) throw error;
  }
}

/** Undefined if no spare is intact. */
export async function findSpare(
  blobs: Blobs,
  id: string,
  bytesMax: number,
): Promise<Buffer | undefined> {
  for (const spare of spareBlobIds(id))
    try {
      return await readBlob(blobs, spare, bytesMax);
    } catch (error) {
      if (!isFailure(error, 'corrupt')) throw error;
    }
  return undefined;
}

/** Spares are written after their original and deleted before it, so the original is then lost. */
export async function hasOnlySpares(blobs: Blobs, id: string): Promise<boolean> {
  const ids = [id, ...spareBlobIds(id)];
  const [original, ...spares] = await Promise.all(ids.map((one) => blobs.fenced.exists(one)));
  return !original && spares.includes(true);
}

/** With more replicas, former spares are left to garbage collection. */
export async function deleteWithSpares(blobs: Blobs, id: string): Promise<void> {
  if (blobs.isSingleCopy === true) for (const spare of spareBlobIds(id)) await blobs.delete(spare);
  await blobs.delete(id);
}
