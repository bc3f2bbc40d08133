/**
 * A manifest cannot be loaded without the headers of its segments. Where the ring has one replica,
 * a segment therefore ends with a second copy of its header (docs/formats/volume-segment.md). In a
 * small segment both copies would share a checksum of the device, so its header has spare blobs.
 */
import { isFailure } from '#common';
import type { BlobOptions, Blobs } from '#quorum';
import { bytesOf, cacheBlockBytes } from '../units.ts';
import { segmentHeaderBytesMax, segmentHeaderLength } from './segment-format.ts';
import { findSpare, putSpares } from './spares.ts';

const magic = 0x48535650; // "PVSH"
/** The last four bytes are unused, because a device refuses the last byte of a corrupt blob. */
const footerBytes = 12;

/** Larger data has a whole block of the device's checksums between the two copies. */
const isSmall = (blocks: readonly Buffer[]): boolean => bytesOf(blocks) < 2 * cacheBlockBytes;

/** The chunks of a segment's blob. */
export function segmentChunks(blobs: Blobs, header: Buffer, blocks: readonly Buffer[]): Buffer[] {
  if (blobs.isSingleCopy !== true || isSmall(blocks)) return [header, ...blocks];
  const footer = Buffer.alloc(footerBytes);
  footer.writeUInt32LE(magic, 0);
  footer.writeUInt32LE(header.length, 4);
  return [header, ...blocks, header, footer];
}

/** Follows the upload of a segment with these `segmentChunks`. */
export async function putSpareHeaders(
  blobs: Blobs,
  [header, ...rest]: readonly Buffer[],
  options: Pick<BlobOptions, 'fence' | 'disks'> & { readonly id: string },
): Promise<void> {
  if (header !== undefined && isSmall(rest)) await putSpares(blobs, [header], options);
}

/** The result begins with the header, which the caller decodes and so verifies. */
export async function readHeaderBytes(blobs: Blobs, id: string): Promise<Buffer> {
  try {
    const source = await blobs.read(id, 0, cacheBlockBytes);
    const length = segmentHeaderLength(source);
    return length > source.length ? await blobs.read(id, 0, length) : source;
  } catch (error) {
    if (!isFailure(error, 'corrupt')) throw error;
    const spare =
      (await findSpare(blobs, id, segmentHeaderBytesMax)) ?? (await findSecondHeader(blobs, id));
    if (spare === undefined) throw error;
    return spare;
  }
}

async function findSecondHeader(blobs: Blobs, id: string): Promise<Buffer | undefined> {
  const end = ((await blobs.stat(id))?.length ?? 0) - footerBytes;
  if (end <= 0) return undefined;
  const footer = await blobs.read(id, end, 8);
  const length = footer.readUInt32LE(4);
  const isThere = footer.readUInt32LE(0) === magic && length <= segmentHeaderBytesMax;
  return isThere && length < end ? await blobs.read(id, end - length, length) : undefined;
}
