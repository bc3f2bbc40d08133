/** Streams the bytes of a read-only volume or a snapshot. */

import { Failure } from '#common';
import type { SparseBytes } from '#common/system/sparse';
import { sectorBytes } from './engine/units.ts';
import type { ReadOptions } from './volumes/point-reader.ts';
import type { OpenPoint } from './volumes/service.ts';
import type { StoredBytes } from './volumes/stored-bytes.ts';
import type { VolumesOfGateway } from './volumes/volumes.ts';

const readBytes = 1024 * 1024;

export interface ReadPart extends ReadOptions {
  /** Without a snapshot, the volume itself is read, and must be read-only. */
  readonly snapshot?: string;
  readonly offset: number;
  readonly length: number;
}

/** The range need not be aligned. Ending the iteration releases the pin. */
export async function* readVolume(
  volumes: VolumesOfGateway,
  id: string,
  { snapshot, offset, length, ...options }: ReadPart,
): SparseBytes {
  const at = snapshot === undefined ? undefined : { snapshot };
  const { volume, release } = await volumes.openReadOnly(id, at, options);
  try {
    yield* readPoint(volume, { offset, length });
  } finally {
    await release();
  }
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

/** A source that copies the snapshot's data, so that the new volume shares none of it. */
export async function snapshotBytes(
  volumes: VolumesOfGateway,
  id: string,
  snapshot: string,
): Promise<StoredBytes> {
  const found = await volumes.findSnapshot(id, snapshot);
  if (found === undefined)
    throw new Failure(
      'missing',
      'snapshot-missing',
      'There is no such snapshot of this volume. Check the snapshot name',
      {
        facts: { volumeId: id, snapshot },
      },
    );
  const { sizeBytes } = found;
  return {
    sizeBytes,
    hold: async () => undefined,
    read: () => readVolume(volumes, id, { snapshot, offset: 0, length: sizeBytes }),
  };
}
