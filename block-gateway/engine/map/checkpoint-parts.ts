/**
 * Stores, reads and deletes the blob of a checkpoint's part. A volume cannot be opened without its
 * map, so a ring with one replica gets a spare copy of each part.
 */
import { isFailure } from '#common';
import type { BlobOptions, Blobs } from '#quorum';
import { spareBlobId } from '../segments/blob-names.ts';
import { readBlob } from '../segments/segment-source.ts';
import { checkpointPartBytesMax } from './checkpoint-format.ts';

export async function putPart(
  blobs: Blobs,
  chunks: readonly Buffer[],
  options: BlobOptions & { readonly id: string },
): Promise<void> {
  await blobs.put(chunks, options);
  if (blobs.isSingleCopy !== true) return;
  await blobs.put([Buffer.alloc(gapBytes), ...chunks], { ...options, id: spareBlobId(options.id) });
}

/** Small blobs follow each other in a device's log, where one bad block must not hit both. */
const gapBytes = 8192;

export async function readPart(blobs: Blobs, id: string): Promise<Buffer> {
  try {
    return await readBlob(blobs, id, checkpointPartBytesMax);
  } catch (error) {
    if (!isFailure(error, 'corrupt') || (await blobs.stat(spareBlobId(id))) === undefined)
      throw error;
    const spare = await readBlob(blobs, spareBlobId(id), gapBytes + checkpointPartBytesMax);
    return spare.subarray(gapBytes);
  }
}

/** Stores both copies again, from whichever is intact. */
export async function repairPart(blobs: Blobs, id: string): Promise<void> {
  await putPart(blobs, [await readPart(blobs, id)], { id });
}

/** With more replicas, a former spare copy is left to garbage collection. */
export async function deletePart(blobs: Blobs, id: string): Promise<void> {
  if (blobs.isSingleCopy === true) await blobs.delete(spareBlobId(id));
  await blobs.delete(id);
}
