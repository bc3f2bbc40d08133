/**
 * A revert first takes an *undo point*: a snapshot that the engine deletes after a day. It has no
 * row, so Cinder neither lists nor counts it. Undoing a revert is a revert to that snapshot.
 */
import { surplusUndoPoints, undoPeriodS } from '#core/api';
import type { VolumeCore } from './core.ts';
import type { EngineSnapshot } from './engine.ts';
import { ignoreMissingResource } from './workflows/missing.ts';
import { refuseHolders, refuseWriters } from './writers.ts';

export type RevertTarget = { readonly snapshot: string } | { readonly atMs: number };

const prefix = 'undo-';

export const isUndoPoint = (snapshotId: string): boolean => snapshotId.startsWith(prefix);

/** Oldest first. */
export const listUndoPoints = async (core: VolumeCore, id: string): Promise<EngineSnapshot[]> =>
  (await core.engine.listSnapshots(id)).filter((one) => isUndoPoint(one.id));

/** The IDs of a revert's undo points begin with this. Only a failed attempt leaves several. */
export const undoPrefixOf = (revertId: string): string => `${prefix}${revertId}-`;

/** Reverts at most once for the same ID. */
export async function revertWithUndo(
  core: VolumeCore,
  volumeId: string,
  to: RevertTarget,
  revertId: string,
): Promise<void> {
  const undo = { prefix: undoPrefixOf(revertId), name: 'before-revert', keepS: undoPeriodS };
  // An attempt that has taken its undo point has passed the checks, and may have reverted.
  if (!(await listUndoPoints(core, volumeId)).some(({ id }) => id.startsWith(undo.prefix))) {
    await refuseHolders(core, volumeId, { change: 'reverted' });
    await refuseWriters(core, volumeId, { change: 'reverted' });
  }
  await core.engine.revert(volumeId, to, revertId, undo);
}

export const limitUndoPoints = (core: VolumeCore, volumeId: string): Promise<void> =>
  deleteUndoPoints(core, volumeId, surplusUndoPoints);

export async function deleteUndoPoints(
  core: VolumeCore,
  volumeId: string,
  select = (all: readonly EngineSnapshot[]) => all,
): Promise<void> {
  for (const { id } of select(await listUndoPoints(core, volumeId)))
    await ignoreMissingResource(() => core.engine.deleteSnapshot(volumeId, id));
}
