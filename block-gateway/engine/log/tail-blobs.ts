/** Reads the legacy replicated write log, in which each batch is a blob of its own. */

import { isFailure } from '#common';
import type { Blobs } from '#quorum';
import type { Fence } from '#wire';
import { entriesMax, entryBytes } from '../map/entries.ts';
import { type SegmentId, tailBlobId } from '../segments/blob-names.ts';
import { blobReadMax } from '../segments/read-blob.ts';
import { pageBytes, segmentBytesMax } from '../units.ts';

const batchesMax = 65_536;
const batchBytesMax = 2 * pageBytes + entriesMax * entryBytes + segmentBytesMax;

/** All batches of a segment, concatenated as in a log file. */
export async function readTail(blobs: Blobs, segment: SegmentId, fence: Fence): Promise<Buffer> {
  const { volume, number, epoch } = segment;
  const batches: Buffer[] = [];
  for (let index = 0; index < batchesMax; index++) {
    const id = tailBlobId(volume, number, epoch, index);
    const batch = (await blobs.fenced.exists(id, fence)) ? await readBatch(blobs, id) : undefined;
    if (batch === undefined) break;
    batches.push(batch);
  }
  return Buffer.concat(batches);
}

async function readBatch(blobs: Blobs, id: string): Promise<Buffer | undefined> {
  const pieces: Buffer[] = [];
  try {
    for (let at = 0; at < batchBytesMax; at += blobReadMax) {
      const piece = await blobs.read(id, at, blobReadMax);
      pieces.push(piece);
      if (piece.length < blobReadMax) break;
    }
  } catch (error) {
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  }
  return Buffer.concat(pieces);
}

export async function deleteTail(blobs: Blobs, segment: SegmentId): Promise<void> {
  const { volume, number, epoch } = segment;
  for (let index = 0; index < batchesMax; index++) {
    const id = tailBlobId(volume, number, epoch, index);
    if (!(await blobs.fenced.exists(id))) return;
    await blobs.delete(id);
  }
}
