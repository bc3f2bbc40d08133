/** Reimaging: replacing an existing volume's content with an image's, by reference. */

import { Failure } from '#common';
import type { ImageSource, ReimageOptions, ReimageSource } from '#core/api';
import { unlessMissing } from '#core/operations';
import { refuseWhileCloning } from './changes/readiness.ts';
import type { VolumeCore } from './core.ts';
import type { Tx } from './database.ts';
import { volumeFailure } from './failures.ts';
import { findRow, hasSnapshots } from './rows.ts';
import { failureMessage } from './status/operation-failure.ts';
import { lockRowForOperation } from './status/operations.ts';
import type { VolumeRow } from './tables.ts';
import { refuseUndoPoints } from './undo-points.ts';

/** The `volume_image_metadata` of a volume that is created from the image. */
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

/** Fails with `invalid` if the image cannot replace the volume's content. */
export async function refuseReimage(
  core: VolumeCore,
  transaction: Pick<Tx, 'selectFrom'>,
  volume: VolumeRow,
  image: ReimageSource,
): Promise<void> {
  if (await hasSnapshots(transaction, volume.id))
    throw volumeFailure('invalid-volume', {
      why: `Volume ${volume.id} has snapshots. Delete them before reimaging the volume.`,
      problem: 'has-snapshots',
    });
  await refuseUndoPoints(core, volume.id);
  await refuseWhileCloning(transaction, 'source_volid', volume.id);
  if ('copyOf' in image) return;
  if (Math.max(Math.ceil(image.virtualBytes / 2 ** 30), image.minDiskGib) > volume.size_gib)
    throw volumeFailure('refused', {
      why: `Image ${image.id} does not fit into volume ${volume.id}. Extend the volume first.`,
    });
}

export const reimageInput = (volumeId: string, image: ReimageSource) =>
  'copyOf' in image
    ? { volumeId, copyOf: image.copyOf }
    : { volumeId, imageId: image.id, imageMetadata: imageMetadata(image) };

/**
 * A server's snapshots and undo points are unwritten clones of its boot volume, which keeps a pin
 * for each. Reverting to that pin gives the same data as reimaging, and keeps all snapshots.
 */
async function findOwnPin(
  core: VolumeCore,
  volumeId: string,
  image: ReimageSource,
): Promise<string | undefined> {
  const cloneId = 'copyOf' in image ? image.copyOf : image.volumeId;
  if (cloneId === undefined) return undefined;
  const [clone, volume] = await Promise.all(
    [cloneId, volumeId].map((id) => unlessMissing(core.engine.get(id))),
  );
  const isOwn = volume !== undefined && clone?.parent?.volume === (volume.content ?? volumeId);
  return isOwn ? clone?.parent?.snapshot : undefined;
}

/** Fails with `invalid` if the image cannot become the volume's content. */
export async function planServerReimage(
  core: VolumeCore,
  transaction: Pick<Tx, 'selectFrom'>,
  volume: VolumeRow,
  image: ReimageSource,
) {
  const pin = await findOwnPin(core, volume.id, image);
  if (pin === undefined) {
    await refuseReimage(core, transaction, volume, image);
    return { workflow: 'volume.reimage', input: reimageInput(volume.id, image) } as const;
  }
  const input = { volumeId: volume.id, snapshotId: pin, isForServer: true };
  return { workflow: 'volume.revert', input } as const;
}

/** Reimages a stopped server's volume and waits. A retry waits for the running operation. */
export async function reimageForServer(
  core: VolumeCore,
  { volumeId, image }: { readonly volumeId: string; readonly image: ReimageSource },
  { signal, check }: ReimageOptions,
): Promise<void> {
  const id = await core.change(async (transaction) => {
    await check(transaction);
    const volume = await findRow(transaction, 'volume', volumeId);
    if (volume === undefined) throw volumeFailure('not-found', { what: 'Volume', id: volumeId });
    // No other request can revert the volume of a server that is being rebuilt.
    const isBegun = ['volume.reimage', 'volume.revert'].includes(volume.operation_kind ?? '');
    if (volume.operation_id !== null && isBegun) return volume.operation_id;
    const plan = await planServerReimage(core, transaction, volume, image);
    const operation = await core.operations.start(
      {
        ...plan,
        projectId: volume.project_id,
        resource: { type: 'volume', id: volumeId },
      },
      transaction,
    );
    await lockRowForOperation(transaction, 'volume', volumeId, operation.id, plan.workflow);
    return operation.id;
  });
  const operation = await core.operations.outcome(id, signal);
  if (operation.state !== 'succeeded')
    throw new Failure('conflict', 'not-reimaged', failureMessage(operation), {
      facts: { volumeId },
    });
}
