/** Deletes a checkpoint whose parts were written but never recorded in the head row. */
import type { EngineContext } from '../context.ts';
import type { VolumeHead } from '../head/head.ts';
import { headNeeds, type PinSet, sameCheckpoint } from '../points/pin-set.ts';
import { checkpointBlobId } from '../segments/blob-names.ts';
import { deleteWithSpares } from '../segments/spares.ts';

interface Recovering {
  readonly context: EngineContext;
  /** The head that the writer of `epoch` has left. */
  readonly before: VolumeHead;
  readonly pins: PinSet;
}

export async function deleteStrayCheckpoint(
  { context, before, pins }: Recovering,
  epoch: number,
): Promise<void> {
  const stray = { epoch, serial: (before.checkpoint?.serial ?? 0) + 1 };
  // After a revert, this name may belong to a checkpoint that is still needed.
  const named = { ...stray, parts: 0, bytes: 0, next: 0 };
  const isRetired = before.retired?.some((one) => sameCheckpoint(one, named)) === true;
  if (isRetired || headNeeds(before, named) || pins.needsCheckpoint(named)) return;
  for (let part = 0; ; part++) {
    const id = checkpointBlobId(before.id, stray, part);
    if (!(await context.blobs.fenced.exists(id))) return;
    await deleteWithSpares(context.blobs, id);
  }
}
