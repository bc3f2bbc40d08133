/** Reads the header or the whole data of a stored segment. */

import { giveBack, isFailure } from '#common';
import type { Blobs } from '#quorum';
import { corruptFormat } from '../encoding.ts';
import type { SegmentCipher } from '../segment-cipher.ts';
import { cacheBlockBytes, storedBlockBytes } from '../units.ts';
import { type SegmentId, segmentBlobId, segmentOfRun } from './blob-names.ts';
import { blobReadMax } from './read-blob.ts';
import {
  decodeBlock,
  decodeSegmentHeader,
  locateBlock,
  type SegmentHeader,
} from './segment-format.ts';
import { readHeaderBytes } from './spare-header.ts';

export async function findSegmentHeader(
  blobs: Blobs,
  segment: SegmentId,
): Promise<SegmentHeader | undefined> {
  const { volume, number, epoch } = segment;
  const id = segmentBlobId(segment);
  try {
    const header = decodeSegmentHeader(await readHeaderBytes(blobs, id), volume);
    if (header.number === number && header.epoch === epoch) return header;
    throw corruptFormat('segment-identity', { number });
  } catch (error) {
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  }
}

export async function readSegmentData(
  blobs: Blobs,
  header: SegmentHeader & Pick<SegmentId, 'slice'>,
  cipher: SegmentCipher | undefined,
): Promise<Buffer> {
  const { number, epoch, volumeId } = header;
  const id = segmentBlobId(segmentOfRun(volumeId, header, number));
  const data = Buffer.alloc(header.dataBytes);
  const perRead = Math.floor(blobReadMax / storedBlockBytes);
  const blocks = Math.ceil(header.dataBytes / cacheBlockBytes);
  for (let block = 0; block < blocks; block += perRead) {
    const until = Math.min(blocks, block + perRead);
    const first = locateBlock(header, block).offset;
    const last = locateBlock(header, until - 1);
    const stored = await blobs.read(id, first, last.offset + last.storedBytes - first);
    for (let at = block; at < until; at++) {
      const location = locateBlock(header, at);
      decodeBlock(
        stored.subarray(location.offset - first),
        location,
        { number, epoch, cipher },
        at,
      ).copy(data, at * cacheBlockBytes);
    }
    giveBack(stored);
  }
  return data;
}
