/** The units of the volume engine. Addresses inside it are sectors; the outside world speaks bytes. */
import { Failure } from '#common';

export const sectorBytes = 512;
/** A line is what is read from the store, checked and cached as one. */
export const lineBytes = 64 * 1024;
export const lineTrailerBytes = 16;
/** A line as it is stored in the blob. */
export const storedLineBytes = lineBytes + lineTrailerBytes;
export const sectorsPerLine = lineBytes / sectorBytes;
/** Log batches begin on such a boundary, so that no later write touches a page that was promised to be on disk. */
export const pageBytes = 4096;

/** An extent's offset and length are 16 bits each (`extent-map.ts`), hence at most 32 MiB of data in a segment. */
export const segmentBytesMax = 65_536 * sectorBytes;
/** 2^52 sectors would be exact, but nobody has tried that. 1 PiB. */
export const volumeBytesMax = 2 ** 50;

/** A write is appended in pieces of at most this size, each of them whole or not at all after a crash. */
export function pieceBytesOf({ segmentBytes }: { readonly segmentBytes: number }): number {
  return Math.min(1024 * 1024, segmentBytes);
}

export function bytesOf(chunks: readonly Buffer[]): number {
  return chunks.reduce((sum, chunk) => sum + chunk.length, 0);
}

export function roundUp(value: number, unit: number): number {
  return Math.ceil(value / unit) * unit;
}

/** Refuses what is not made of whole sectors inside a volume of `sizeBytes`. */
export function checkRange(offset: number, length: number, sizeBytes: number): void {
  const whole = offset % sectorBytes === 0 && length % sectorBytes === 0;
  if (whole && offset >= 0 && length >= 0 && offset + length <= sizeBytes) return;
  const message = 'The range must be sector-aligned and within the volume';
  throw new Failure('invalid', 'bad-range', message, { facts: { offset, length, sizeBytes } });
}
