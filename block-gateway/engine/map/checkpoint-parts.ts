/** Stores and reads the blob of a checkpoint's part, with its spares (`../segments/spares.ts`). */
import { isFailure } from '#common';
import type { BlobOptions, Blobs } from '#quorum';
import { readBlob } from '../segments/read-blob.ts';
import { findSpare, putSpares } from '../segments/spares.ts';
import { pageBytes } from '../units.ts';
import { checkpointPartBytesMax } from './checkpoint-format.ts';

export async function putPart(
  blobs: Blobs,
  chunks: readonly Buffer[],
  options: BlobOptions & { readonly id: string },
): Promise<void> {
  await blobs.put(chunks, options);
  await putSpares(blobs, [Buffer.alloc(pageBytes), ...chunks], options);
}

export async function readPart(blobs: Blobs, id: string): Promise<Buffer> {
  try {
    return await readBlob(blobs, id, checkpointPartBytesMax);
  } catch (error) {
    if (!isFailure(error, 'corrupt')) throw error;
    const spare = await findSpare(blobs, id, pageBytes + checkpointPartBytesMax);
    if (spare === undefined) throw error;
    return spare.subarray(pageBytes);
  }
}

/** Stores all copies again, from whichever is intact. */
export async function repairPart(blobs: Blobs, id: string): Promise<void> {
  await putPart(blobs, [await readPart(blobs, id)], { id });
}
