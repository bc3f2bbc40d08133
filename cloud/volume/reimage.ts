/** A volume that is there gets the content of an image, by reference, and loses its own. */
import type { ImageSource, ReimageOptions } from '#cloud/api';
import { Failure } from '#common';
import type { Tx, VolumeCore } from './core.ts';
import { volumeFailure } from './failures.ts';
import { refuseCopied } from './resources/volumes.ts';
import { findRow } from './rows.ts';
import { failureMessage } from './status/operation-failure.ts';
import { take } from './status/operations.ts';
import type { VolumeRow } from './tables.ts';

/** What a volume remembers of its image. */
export function imageMetadata(image: ImageSource): Record<string, string> {
  return {
    ...image.properties,
    image_id: image.id,
    image_name: image.name,
    checksum: image.checksum ?? '',
    container_format: image.containerFormat,
    disk_format: image.diskFormat,
    min_disk: String(image.minDiskGib),
    min_ram: String(image.minRamMib),
    size: String(image.sizeBytes),
  };
}

/** Fails `invalid` when the volume cannot become the image's. */
export async function refuseReimage(
  transaction: Pick<Tx, 'selectFrom'>,
  volume: VolumeRow,
  image: ImageSource,
): Promise<void> {
  const snapshot = await transaction
    .selectFrom('volume_snapshot')
    .select('id')
    .where('volume_id', '=', volume.id)
    .executeTakeFirst();
  if (snapshot !== undefined)
    throw volumeFailure('invalid-volume', {
      why: `Volume ${volume.id} has snapshots. Delete them before reimaging the volume.`,
    });
  await refuseCopied(transaction, 'source_volid', volume.id);
  if (Math.max(Math.ceil(image.virtualBytes / 2 ** 30), image.minDiskGib) > volume.size_gib)
    throw volumeFailure('refused', {
      why: `Image ${image.id} does not fit into volume ${volume.id}. Extend the volume first.`,
    });
}

export const reimageInput = (volumeId: string, image: ImageSource) => ({
  volumeId,
  imageId: image.id,
  imageMetadata: imageMetadata(image),
});

/** For a server that has the volume and does not run: resolves when the image is in it. Begun again, it waits for what is at work already. */
export async function reimageForServer(
  core: VolumeCore,
  { volumeId, image }: { readonly volumeId: string; readonly image: ImageSource },
  { signal, check }: ReimageOptions,
): Promise<void> {
  const id = await core.change(async (transaction) => {
    await check(transaction);
    const volume = await findRow(transaction, 'volume', volumeId);
    if (volume === undefined) throw volumeFailure('not-found', { what: 'Volume', id: volumeId });
    if (volume.operation_id !== null && volume.operation_kind === 'volume.reimage')
      return volume.operation_id;
    await refuseReimage(transaction, volume, image);
    const operation = await core.operations.start(
      {
        workflow: 'volume.reimage',
        input: reimageInput(volumeId, image),
        projectId: volume.project_id,
        resource: { type: 'volume', id: volumeId },
      },
      transaction,
    );
    await take(transaction, 'volume', volumeId, operation.id, 'volume.reimage');
    return operation.id;
  });
  const operation = await core.operations.outcome(id, signal);
  if (operation.state !== 'succeeded')
    throw new Failure('conflict', 'not-reimaged', failureMessage(operation), {
      facts: { volumeId },
    });
}
