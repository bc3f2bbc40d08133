/** The frames of a compressed blob (docs/formats/compressed-blob.md). */
import { Buffer } from 'node:buffer';
import { constants, zstdDecompressSync } from 'node:zlib';
import { crc32c, Failure, messageOf } from '#common';
import { compress, looksRandom } from './shrink.ts';

/** The original bytes in a frame. The last frame of a blob may have fewer. */
export const frameBytes = 65_536;
export const frameHeaderBytes = 8;
export const indexEntryBytes = 4;
export const blobMagic = Buffer.from('PILEUSZ\x01', 'latin1');

/** What a reader knows of a frame before it reads it. */
export interface FramePlace {
  readonly blobId: string;
  readonly number: number;
  /** The length of the frame's original bytes. */
  readonly length: number;
}

/** A damaged header could otherwise ask for a window of 128 MiB. */
const decompressParams = { [constants.ZSTD_d_windowLogMax]: Math.log2(frameBytes) };
/** A frame that keeps more of its size is not worth decompressing at every read. */
const frameShareMax = 15 / 16;

export const frameCountOf = (length: number): number => Math.ceil(length / frameBytes);

/** The bytes besides the frames' payloads in a compressed blob of this original length. */
export const overheadOf = (length: number): number =>
  blobMagic.length + frameCountOf(length) * (frameHeaderBytes + indexEntryBytes);

/** The header and the payload, in memory of their own. */
export function packFrame(original: Buffer, number: number): Buffer {
  const packed = looksRandom([original]) ? original : compress(original);
  const payload = packed.length <= original.length * frameShareMax ? packed : original;
  const header = Buffer.alloc(frameHeaderBytes);
  header.writeUInt32BE(payload.length, 0);
  header.writeUInt32BE(crc32c(original, number), 4);
  return Buffer.concat([header, payload]);
}

export function decodeFrameHeader(header: Buffer, place: FramePlace) {
  const payloadBytes = header.readUInt32BE(0);
  if (payloadBytes > place.length) throw damaged(place.blobId, `length of frame ${place.number}`);
  return { payloadBytes, sum: header.readUInt32BE(4) };
}

/** The original bytes, in memory of their own. */
export function unpackFrame(payload: Buffer, sum: number, place: FramePlace): Buffer {
  const { blobId, number, length } = place;
  const original = payload.length === length ? Buffer.from(payload) : decompress(payload, place);
  if (original.length !== length || crc32c(original, number) !== sum)
    throw damaged(blobId, `checksum of frame ${number}`);
  return original;
}

function decompress(payload: Buffer, { blobId, number, length }: FramePlace): Buffer {
  try {
    // With room to spare, the output takes one buffer and one call.
    const sizes = { maxOutputLength: length, chunkSize: length + 64 };
    return zstdDecompressSync(payload, { ...sizes, params: decompressParams });
  } catch (error) {
    throw damaged(blobId, `frame ${number}: ${messageOf(error)}`);
  }
}

export function damaged(blobId: string, why: string): Failure {
  const message = 'The compressed data of the object is damaged. Upload the object again';
  return new Failure('corrupt', 'blob-corrupt', message, { facts: { id: blobId, why } });
}
