/** Reads the bytes of a volume at one point of its history. */
import type { SparseBytes } from '#common/system/sparse';
import { sectorBytes } from '../engine/units.ts';
import type { ReadOptions } from './point-reader.ts';
import type { OpenPoint } from './service.ts';

const readBytes = 1024 * 1024;

export interface ReadPart extends ReadOptions {
  /** Without a snapshot, the volume itself is read, and must be read-only. */
  readonly snapshot?: string;
  readonly offset: number;
  readonly length: number;
}

export async function* readPoint(
  volume: OpenPoint['volume'],
  { offset, length }: Pick<ReadPart, 'offset' | 'length'>,
): SparseBytes {
  const end = offset + length;
  const sectorsEnd = Math.ceil(end / sectorBytes) * sectorBytes;
  for (let from = offset - (offset % sectorBytes); from < end;) {
    let bytes = Math.min(readBytes, sectorsEnd - from);
    if (volume.isHole(from, bytes)) {
      bytes = volume.allocation(from, sectorsEnd - from, 1)[0]?.bytes ?? bytes;
      yield Math.min(from + bytes, end) - Math.max(from, offset);
    } else {
      const chunk = Buffer.alloc(bytes);
      await volume.read(from, bytes, chunk, 0);
      yield chunk.subarray(Math.max(0, offset - from), Math.min(bytes, end - from));
    }
    from += bytes;
  }
}
