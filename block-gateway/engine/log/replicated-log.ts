/** The replicated write log of a segment: a journal on its devices, or legacy tail blobs. */
import type { Blobs } from '#quorum';
import type { VolumeHead } from '../head/head.ts';
import { type SegmentId, segmentBlobId } from '../segments/blob-names.ts';
import { deleteTail, readTail } from './tail-blobs.ts';

/** All batches that may have been acknowledged. The epoch of `head` fences the writer. */
export async function readReplicatedLog(
  blobs: Blobs,
  head: VolumeHead,
  segment: SegmentId,
): Promise<{ readonly batches: Buffer; readonly isCut: boolean }> {
  const fence = { scope: head.id, epoch: head.epoch };
  const { records, isCut } = await blobs.fenced.readJournal(segmentBlobId(segment), fence);
  const batches =
    records.length > 0 ? Buffer.concat(records) : await readTail(blobs, segment, fence);
  return { batches, isCut };
}

export async function deleteReplicatedLog(blobs: Blobs, segment: SegmentId): Promise<void> {
  await Promise.all([blobs.fenced.trim(segmentBlobId(segment)), deleteTail(blobs, segment)]);
}
