/** Streams the bytes of a read-only volume or a snapshot. */

import { Failure } from '#common';
import type { SparseBytes } from '#common/system/sparse';
import { type ReadPart, readPoint } from './volumes/read-point.ts';
import type { StoredBytes } from './volumes/stored-bytes.ts';
import type { VolumesOfGateway } from './volumes/volumes.ts';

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
