/**
 * A segment buffer has the blob's layout, with space for a trailer after each cache block, so it is
 * uploaded without a copy. Offsets and lengths here count data only.
 */
import { blockTrailerBytes, cacheBlockBytes, storedBlockBytes } from '../units.ts';

/** `length` bytes of `buffer`, from `at` on. */
export interface Span {
  readonly buffer: Buffer;
  readonly at: number;
  readonly length: number;
}

export function memoryBytesFor(dataBytes: number): number {
  return dataBytes + Math.ceil(dataBytes / cacheBlockBytes) * blockTrailerBytes;
}

export function capacityOf({ length }: Buffer): number {
  return length - Math.ceil(length / storedBlockBytes) * blockTrailerBytes;
}

/** Views of the data [from, until), one for each cache block. */
export function viewsOf(memory: Buffer, from: number, until: number): Buffer[] {
  const views: Buffer[] = [];
  for (let offset = from; offset < until;) {
    const count = Math.min(restOfBlock(offset), until - offset);
    const position = positionOf(offset);
    views.push(memory.subarray(position, position + count));
    offset += count;
  }
  return views;
}

export function copyToBlocks(memory: Buffer, offset: number, { buffer, at, length }: Span): void {
  for (let done = 0; done < length;) {
    const count = Math.min(restOfBlock(offset + done), length - done);
    buffer.copy(memory, positionOf(offset + done), at + done, at + done + count);
    done += count;
  }
}

export function copyFromBlocks(
  memory: Buffer,
  offset: number,
  { buffer, at, length }: Span,
): number {
  let copiedBytes = 0;
  for (let done = 0; done < length;) {
    const count = Math.min(restOfBlock(offset + done), length - done);
    const position = positionOf(offset + done);
    copiedBytes += memory.copy(buffer, at + done, position, position + count);
    done += count;
  }
  return copiedBytes;
}

/** A new segment buffer that holds exactly this data. */
export function segmentBufferFrom(data: Buffer): Buffer {
  const memory = Buffer.alloc(memoryBytesFor(data.length));
  copyToBlocks(memory, 0, { buffer: data, at: 0, length: data.length });
  return memory;
}

function positionOf(offset: number): number {
  return offset + Math.floor(offset / cacheBlockBytes) * blockTrailerBytes;
}

function restOfBlock(offset: number): number {
  return cacheBlockBytes - (offset % cacheBlockBytes);
}
