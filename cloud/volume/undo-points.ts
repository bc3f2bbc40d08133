/**
 * A revert first takes an *undo point*: a snapshot that the engine deletes after a day. It has no
 * row, so Cinder neither lists nor counts it. Undoing a revert is a revert to that snapshot.
 */
import { surplusUndoPoints, undoPeriodS } from '#cloud/api';
import type { VolumeCore } from './core.ts';
import type { EngineSnapshot } from './engine.ts';
import { volumeFailure } from './failures.ts';
import { ignoreMissingResource } from './workflows/missing.ts';

export type RevertTarget = { readonly snapshot: string } | { readonly atMs: number };

const prefix = 'undo-';

export const isUndoPoint = (snapshotId: string): boolean => snapshotId.startsWith(prefix);

/** Oldest first. */
export const listUndoPoints = async (core: VolumeCore, id: string): Promise<EngineSnapshot[]> =>
  (await core.engine.listSnapshots(id)).filter((one) => isUndoPoint(one.id));

/** The IDs of a revert's undo points begin with this. Only a failed attempt leaves several. */
export const undoPrefixOf = (revertId: string): string => `${prefix}${revertId}-`;

/** A suspended guest is no client, but would resume with the former contents in its cache. */
export async function refuseSuspended(core: VolumeCore, volumeId: string): Promise<void> {
  const server = await core.findSuspendedServer?.(volumeId);
  if (server === undefined) return;
  throw volumeFailure('refused-conflict', {
    why: `Volume ${volumeId} cannot be reverted, because server ${server} is suspended. Resume the server, and stop it.`,
  });
}

/** Reverts at most once for the same ID. */
export async function revertWithUndo(
  core: VolumeCore,
  volumeId: string,
  to: RevertTarget,
  revertId: string,
): Promise<void> {
  const undo = { prefix: undoPrefixOf(revertId), name: 'before-revert', keepS: undoPeriodS };
  // Checked again, because the operation may have waited since its request.
  await refuseSuspended(core, volumeId);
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
