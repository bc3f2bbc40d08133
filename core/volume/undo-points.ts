/**
 * A revert first takes an *undo point*: a snapshot that the engine deletes after a day. It has no
 * row, so Cinder neither lists nor counts it. Undoing a revert is a revert to that snapshot.
 *
 * Invariant: before its expiry, an undo point is deleted only on request, or when its owner deletes
 * the volume or gives it away. A change that would have to delete it is refused.
 */
import { undoPeriodS } from '#core/api';
import { unlessMissing } from '#core/operations';
import type { VolumeCore } from './core.ts';
import type { EngineSnapshot } from './engine.ts';
import { volumeFailure } from './failures.ts';
import { ignoreMissingResource } from './workflows/missing.ts';
import { refuseHolders, refuseWriters } from './writers.ts';

export type RevertTarget = { readonly snapshot: string } | { readonly atMs: number };

const prefix = 'undo-';
/**
 * Undo points count against no quota, so their data is limited to this multiple of the volume's
 * size.
 */
const sizesMax = 4;

export const isUndoPoint = (snapshotId: string): boolean => snapshotId.startsWith(prefix);

/** Oldest first. */
export const listUndoPoints = async (core: VolumeCore, id: string): Promise<EngineSnapshot[]> =>
  (await core.engine.listSnapshots(id)).filter((one) => isUndoPoint(one.id));

/**
 * The IDs of a revert's undo points begin with this prefix. Only a failed attempt leaves several
 * undo points.
 */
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

export async function deleteUndoPoints(core: VolumeCore, volumeId: string): Promise<void> {
  for (const { id } of await listUndoPoints(core, volumeId))
    await ignoreMissingResource(() => core.engine.deleteSnapshot(volumeId, id));
}

/** Called before a revert. Other snapshots get one size each, since all are measured together. */
export async function refuseFullUndoSpace(core: VolumeCore, volumeId: string): Promise<void> {
  const all = (await unlessMissing(core.engine.listSnapshots(volumeId))) ?? [];
  const points = all.filter(({ id }) => isUndoPoint(id));
  if (points.length < sizesMax) return;
  const [report] = (await core.engine.report([volumeId])).volumes;
  const sizes = sizesMax + all.length - points.length;
  if (report?.space === undefined || report.space.pinnedBytes < sizes * report.sizeBytes) return;
  throw volumeFailure('refused-conflict', {
    why: `The undo points of volume ${volumeId} hold ${sizesMax} times its size, so a revert has no room for another. ${remedyOf(volumeId, points[0])}`,
    problem: 'undo-points-full',
  });
}

/**
 * Called before a restore, a reimage or a copying retype, which delete the old content's snapshots.
 */
export async function refuseUndoPoints(core: VolumeCore, volumeId: string): Promise<void> {
  const last = (await unlessMissing(listUndoPoints(core, volumeId)))?.at(-1);
  if (last === undefined) return;
  throw volumeFailure('invalid-volume', {
    why: `Volume ${volumeId} has undo points, which would be lost with its content. ${remedyOf(volumeId, last)}`,
    problem: 'has-undo-points',
  });
}

function remedyOf(volumeId: string, point: EngineSnapshot | undefined): string {
  const expiry = new Date((point?.expiresUs ?? 0) / 1000).toISOString();
  return `Retry after ${expiry}, or delete undo points in the dashboard, with pileus volume snapshot-delete, or with DELETE /volumes/${volumeId}/undo-points/ID.`;
}
