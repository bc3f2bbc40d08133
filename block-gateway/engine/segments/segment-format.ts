/** The segment format (docs/formats/volume-segment.md): a header, then checksummed blocks. */

import {
  corruptFormat,
  crc32c,
  headerCrc,
  readU64,
  unknownVersion,
  volumeIdBytes,
  volumeIdText,
  writeU64,
} from '../encoding.ts';
import { EntryList, entriesMax, entryBytes } from '../map/entries.ts';
import type { SegmentCipher } from '../segment-cipher.ts';
import {
  blockTrailerBytes,
  cacheBlockBytes,
  pageBytes,
  roundUp,
  sectorBytes,
  segmentBytesMax,
  storedBlockBytes,
} from '../units.ts';
import { decompressBlock } from './compression.ts';
import { memoryBytesFor } from './segment-buffer.ts';
import type { SegmentName } from './segments.ts';

const magic = 0x47535650; // "PVSG"
const version = 4;
const fixedBytes = 64;
const crcAt = 60;
/** The size of an entry in the header's table of block ends. */
const blockEndBytes = 4;
const blocksMax = segmentBytesMax / cacheBlockBytes;
export const segmentHeaderBytesMax = roundUp(
  fixedBytes + entriesMax * entryBytes + blocksMax * blockEndBytes,
  pageBytes,
);

/** A segment's length. Its successor records it, so that recovery detects truncation. */
export interface SegmentExtent {
  readonly entries: number;
  readonly dataBytes: number;
}

export interface SegmentHeader {
  readonly volumeId: string;
  readonly number: number;
  readonly epoch: number;
  readonly headerBytes: number;
  readonly dataBytes: number;
  readonly previous: SegmentExtent;
  /** The number of later segments in the same write group. */
  readonly together: number;
  readonly entries: EntryList;
  /** In a compressed segment: each block's end, after its trailer, relative to the data. */
  readonly blockEnds?: Uint32Array | undefined;
}

/** `dataBytes` is 0 unless the segment is compressed. */
export function segmentHeaderBytes(entryCount: number, dataBytes = 0): number {
  const blocks = Math.ceil(dataBytes / cacheBlockBytes);
  return roundUp(fixedBytes + entryCount * entryBytes + blocks * blockEndBytes, pageBytes);
}

export function encodeSegmentHeader(header: Omit<SegmentHeader, 'headerBytes'>): Buffer {
  const { blockEnds } = header;
  const packedBytes = blockEnds === undefined ? 0 : header.dataBytes;
  const headerBytes = segmentHeaderBytes(header.entries.count, packedBytes);
  const target = Buffer.alloc(headerBytes);
  target.writeUInt32LE(magic, 0);
  target.writeUInt16LE(version, 4);
  target.writeUInt16LE(header.together, 6);
  target.writeUInt32LE(headerBytes, 8);
  target.writeUInt16LE(header.entries.count, 12);
  target.writeUInt16LE(blockEnds === undefined ? 0 : 1, 14);
  volumeIdBytes(header.volumeId).copy(target, 16);
  writeU64(target, header.number, 32);
  writeU64(target, header.epoch, 40);
  target.writeUInt32LE(header.dataBytes, 48);
  target.writeUInt32LE(header.previous.entries, 52);
  target.writeUInt32LE(header.previous.dataBytes, 56);
  header.entries.encode(target, fixedBytes, 0, header.entries.count);
  const tableAt = fixedBytes + header.entries.count * entryBytes;
  for (const [block, end] of blockEnds?.entries() ?? [])
    target.writeUInt32LE(end, tableAt + block * blockEndBytes);
  target.writeUInt32LE(headerCrc(target, crcAt), crcAt);
  return target;
}

/** `source` needs only the first 64 bytes. */
export function segmentHeaderLength(source: Buffer): number {
  if (source.length < fixedBytes || source.readUInt32LE(0) !== magic)
    throw corruptFormat('segment-magic');
  const its = source.readUInt16LE(4);
  if (its !== version) throw unknownVersion('segment', its);
  const headerBytes = source.readUInt32LE(8);
  if (headerBytes < pageBytes || headerBytes > segmentHeaderBytesMax)
    throw corruptFormat('segment-header-length', { headerBytes });
  return headerBytes;
}

/** With `volumeId`, also verifies the segment's owner. */
export function decodeSegmentHeader(source: Buffer, volumeId?: string): SegmentHeader {
  const headerBytes = segmentHeaderLength(source);
  if (source.length < headerBytes) throw corruptFormat('segment-header-short');
  const header = source.subarray(0, headerBytes);
  if (headerCrc(header, crcAt) !== header.readUInt32LE(crcAt))
    throw corruptFormat('segment-header-checksum');
  const owner = volumeIdText(header.subarray(16, 32));
  if (volumeId !== undefined && owner !== volumeId.toLowerCase())
    throw corruptFormat('segment-of-another-volume');
  const count = header.readUInt16LE(12);
  const packed = header.readUInt16LE(14);
  const dataBytes = header.readUInt32LE(48);
  if (packed > 1 || segmentHeaderBytes(count, packed * dataBytes) !== headerBytes)
    throw corruptFormat('segment-entries', { count, packed });
  const entries = new EntryList();
  const dataSectors = entries.decode(header, fixedBytes, count);
  if (dataSectors * sectorBytes !== dataBytes || dataBytes > segmentBytesMax)
    throw corruptFormat('segment-data-length', { dataBytes });
  return {
    volumeId: owner,
    number: readU64(header, 32),
    epoch: readU64(header, 40),
    headerBytes,
    dataBytes,
    previous: { entries: header.readUInt32LE(52), dataBytes: header.readUInt32LE(56) },
    together: header.readUInt16LE(6),
    entries,
    ...(packed === 0 ? {} : { blockEnds: readBlockEnds(header, count, dataBytes) }),
  };
}

function readBlockEnds(header: Buffer, entryCount: number, dataBytes: number): Uint32Array {
  const tableAt = fixedBytes + entryCount * entryBytes;
  const ends = new Uint32Array(Math.ceil(dataBytes / cacheBlockBytes));
  for (let block = 0, from = 0; block < ends.length; block++) {
    const end = header.readUInt32LE(tableAt + block * blockEndBytes);
    const stored = end - from - blockTrailerBytes;
    if (stored <= 0 || stored > Math.min(cacheBlockBytes, dataBytes - block * cacheBlockBytes))
      throw corruptFormat('segment-line-length', { line: block });
    ends[block] = end;
    from = end;
  }
  return ends;
}

export function splitIntoBlocks(data: Buffer): Buffer[] {
  const blocks: Buffer[] = [];
  for (let at = 0; at < data.length; at += cacheBlockBytes)
    blocks.push(data.subarray(at, at + cacheBlockBytes));
  return blocks;
}

export function blockEndsOf(blocks: readonly Buffer[]): Uint32Array {
  let end = 0;
  return Uint32Array.from(blocks, (block) => {
    end += block.length + blockTrailerBytes;
    return end;
  });
}

/** Cache blocks in stored form, each followed by its trailer. Copies only to encrypt. */
export function encodeBlocks(
  blocks: readonly Buffer[],
  segment: { readonly number: number; readonly epoch: number },
  cipher?: SegmentCipher,
): Buffer[] {
  const { number, epoch } = segment;
  const trailers = Buffer.alloc(blocks.length * blockTrailerBytes);
  const chunks: Buffer[] = [];
  for (const [block, plain] of blocks.entries()) {
    const bytes = cipher === undefined ? plain : cipher.encrypt(plain, { number, epoch, block });
    const trailer = trailers.subarray(block * blockTrailerBytes, (block + 1) * blockTrailerBytes);
    writeTrailer(trailer, bytes, number, block);
    chunks.push(bytes, trailer);
  }
  return chunks;
}

/** Encodes unencrypted, uncompressed blocks by writing trailers into the buffer's gaps. */
export function encodeBlocksInPlace(memory: Buffer, dataBytes: number, number: number): Buffer {
  const stored = memory.subarray(0, memoryBytesFor(dataBytes));
  for (let block = 0, at = 0; at < stored.length; block++, at += storedBlockBytes) {
    const end = Math.min(at + storedBlockBytes, stored.length) - blockTrailerBytes;
    const trailer = stored.subarray(end, end + blockTrailerBytes);
    writeTrailer(trailer, stored.subarray(at, end), number, block);
  }
  return stored;
}

function writeTrailer(trailer: Buffer, bytes: Buffer, number: number, block: number): void {
  trailer.writeUInt32LE(block, 4);
  writeU64(trailer, number, 8);
  trailer.writeUInt32LE(crc32c(trailer.subarray(4), crc32c(bytes)), 0);
}

export interface BlockLocation {
  readonly offset: number;
  readonly dataBytes: number;
  /** The length in the blob, including the trailer. */
  readonly storedBytes: number;
}

type SegmentLayout = Pick<SegmentHeader, 'headerBytes' | 'dataBytes' | 'blockEnds'> & {
  readonly raw?: boolean;
};

/** A cache block's position in its blob. */
export function locateBlock(segment: SegmentLayout, block: number): BlockLocation {
  const dataBytes = Math.min(cacheBlockBytes, segment.dataBytes - block * cacheBlockBytes);
  if (segment.raw === true)
    return {
      offset: segment.headerBytes + block * cacheBlockBytes,
      dataBytes,
      storedBytes: dataBytes,
    };
  const { blockEnds } = segment;
  if (blockEnds !== undefined) {
    const from = blockEnds[block - 1] ?? 0;
    const storedBytes = (blockEnds[block] ?? from) - from;
    return { offset: segment.headerBytes + from, dataBytes, storedBytes };
  }
  const offset = segment.headerBytes + block * storedBlockBytes;
  return { offset, dataBytes, storedBytes: dataBytes + blockTrailerBytes };
}

/** Verifies, decrypts and decompresses a block. Raw segments rely on the devices' checksums. */
export function decodeBlock(
  stored: Buffer,
  location: Omit<BlockLocation, 'offset'>,
  segment: Pick<SegmentName, 'number' | 'epoch' | 'raw' | 'cipher'>,
  block: number,
): Buffer {
  const { number, epoch, cipher } = segment;
  const { dataBytes, storedBytes } = location;
  if (segment.raw === true) {
    // An image may end inside a sector, which is padded with zeros.
    if (stored.length > dataBytes - sectorBytes) return padded(stored, dataBytes);
    throw corruptFormat('raw-line-short', { line: block });
  }
  if (stored.length < storedBytes) throw corruptFormat('line-short', { number, line: block });
  const data = stored.subarray(0, storedBytes - blockTrailerBytes);
  const trailer = stored.subarray(storedBytes - blockTrailerBytes, storedBytes);
  const belongs = trailer.readUInt32LE(4) === block && readU64(trailer, 8) === number;
  if (!belongs || crc32c(trailer.subarray(4), crc32c(data)) !== trailer.readUInt32LE(0))
    throw corruptFormat('line-checksum', { number, line: block });
  const opened = cipher === undefined ? data : cipher.decrypt(data, { number, epoch, block });
  return opened.length < dataBytes ? decompressBlock(opened, dataBytes) : opened;
}

function padded(stored: Buffer, bytes: number): Buffer {
  if (stored.length >= bytes) return stored.subarray(0, bytes);
  return Buffer.concat([stored, Buffer.alloc(bytes - stored.length)]);
}
