/**
 * Deletes a volume's blobs, in an order that lets a retry find the remainder:
 *   1. Mark the head, and raise the epoch and the fence.
 *   2. Delete the checkpoint's segments, including dead ones, then those of the tail, with the open
 *      run in reverse.
 *   3. Delete the checkpoints, last part first, since the first parts list the segments.
 * While clones use pins, these steps spare what the pins need, and the checkpoints that list those
 * blobs. The release of each pin repeats the steps.
 */

import { assert, isFailure } from '#common';
import type { EngineContext } from '../context.ts';
import { volumeIdBytes } from '../encoding.ts';
import {
  type CheckpointRef,
  type Manifest,
  manifestsOf,
  type Run,
  type VolumeHead,
} from '../head/head.ts';
import { changeThisHead, isDeleted, missingVolume } from '../head/head-row.ts';
import { raiseEpoch } from '../head/raise-epoch.ts';
import { strayWindow } from '../log/recovery.ts';
import { deleteReplicatedLog } from '../log/replicated-log.ts';
import { decodeCheckpointPart } from '../map/checkpoint-format.ts';
import { readPart } from '../map/checkpoint-parts.ts';
import { deleteCheckpoint } from '../map/checkpointer.ts';
import { dropState, newState, sequence } from '../map/manifest-loader.ts';
import { withoutExpired } from '../points/history.ts';
import { listPins, type Pin } from '../points/pin-rows.ts';
import { headNeeds, never, PinSet } from '../points/pin-set.ts';
import { checkpointBlobId, copyOf, segmentBlobId, segmentOfRun } from './blob-names.ts';
import type { Segment } from './segments.ts';
import { deleteWithSpares } from './spares.ts';

type Incarnation = Pick<VolumeHead, 'id' | 'createdUs'>;

/**
 * False, without deleting anything, if there are pins. Fails with `missing` if the ID was reused.
 */
export async function deleteVolumeBlobs(
  context: EngineContext,
  { id: volumeId, createdUs }: Incarnation,
): Promise<boolean> {
  const head = await raiseEpoch(context, volumeId, (present) => {
    if (present.createdUs !== createdUs) throw missingVolume(volumeId);
    return { ...present, state: 'deleting', gateway: '' };
  });
  await context.oldLogs.remove(context.oldLogs.claimsOf(volumeIdBytes(volumeId).toString('hex')));
  await context.openMarkers.remove(volumeId);
  if ((await listPins(context.tables, volumeId)).length > 0) return false;
  await deleteSegments(context, head, await listedSegments(context, head), new PinSet([]));
  const past = manifestsOf(head).map(({ checkpoint }) => checkpoint);
  for (const checkpoint of [...past, ...(head.retired ?? [])].filter(isOwn))
    await deleteCheckpoint(context, volumeId, checkpoint);
  return true;
}

/**
 * Deletes what the pins do not need, after `deleteVolumeBlobs` has found pins. No pin can be added
 * by then. Returns the size of the rest, which the caller records as `keptBytes`.
 */
export async function deleteUnpinnedBlobs(
  context: EngineContext,
  volume: Incarnation,
  rows: readonly Pin[],
): Promise<number> {
  const pins = new PinSet(rows);
  const head = await changeThisHead(context.tables, volume, (now) => withoutExpired(now, never));
  const listed = await listedSegments(context, head);
  const keptBytes = await keptBytesOf(context, head, listed, pins);
  if (keptBytes === head.keptBytes) return keptBytes;
  // The ID may be reused meanwhile, and this call has not fenced the head's later epochs.
  await deleteSegments(context, { ...head, epoch: 0 }, listed, pins);
  for (const checkpoint of head.retired ?? [])
    if (!pins.needsCheckpoint(checkpoint) && !headNeeds(head, checkpoint))
      await deleteCheckpoint(context, head.id, checkpoint);
  return keptBytes;
}

const isOwn = <T extends Run | CheckpointRef>(part: T | undefined): part is T =>
  part !== undefined && part.volume === undefined;

const contentsOf = (head: VolumeHead): readonly Manifest[] => [head, ...(head.abandoned ?? [])];

const ownRunsOf = (head: VolumeHead): Run[] =>
  contentsOf(head).flatMap(({ tail }) => tail.filter(isOwn));

/** Until a checkpoint follows a revert, a recorded death may belong to another lineage. */
function isPinned(head: VolumeHead, pins: PinSet, { number, death }: Segment): boolean {
  return pins.needsSegment(number, head.abandoned === undefined ? death || never : never);
}

async function deleteSegments(
  context: EngineContext,
  head: VolumeHead,
  listed: readonly Segment[],
  pins: PinSet,
): Promise<void> {
  assert(isDeleted(head), 'only a deleted volume loses its live segments');
  assert(
    listed.every(({ owner }) => owner === undefined),
    'a volume deletes no segment of its parent or of an image',
  );
  for (const segment of listed)
    if (!isPinned(head, pins, segment)) await deleteWithSpares(context.blobs, segment.blobId);
  for (const run of ownRunsOf(head)) await deleteRun(context, head, run, pins);
}

async function keptBytesOf(
  { blobs }: EngineContext,
  head: VolumeHead,
  listed: readonly Segment[],
  pins: PinSet,
): Promise<number> {
  const sizes = new Map<string, number>();
  for (const segment of listed)
    if (isPinned(head, pins, segment))
      sizes.set(segment.blobId, segment.headerBytes + segment.dataBytes);
  for (const run of ownRunsOf(head))
    for (const number of sequence(run.first, run.end ?? run.first)) {
      const id = segmentBlobId(segmentOfRun(head.id, run, number));
      if (pins.needsSegment(number, never)) sizes.set(id, (await blobs.stat(id))?.length ?? 0);
    }
  const manifests = [...contentsOf(head), ...pins.where(() => true)];
  for (const checkpoint of manifests.map((one) => one.checkpoint).filter(isOwn))
    sizes.set(checkpointBlobId(head.id, checkpoint, 0), checkpoint.bytes);
  return [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0);
}

/** The volume's own segments in its checkpoints. */
async function listedSegments(context: EngineContext, head: VolumeHead): Promise<Segment[]> {
  const lists: Segment[][] = [];
  for (const { checkpoint } of contentsOf(head))
    if (isOwn(checkpoint)) lists.push(await segmentsIn(context, head, checkpoint));
  return lists.flat();
}

async function segmentsIn(
  context: EngineContext,
  head: VolumeHead,
  checkpoint: CheckpointRef,
): Promise<Segment[]> {
  const state = newState(context);
  const { epoch, serial } = checkpoint;
  const into = { ...state, sizeBytes: head.sizeBytes, volumeId: head.id };
  try {
    for (let part = 0; part < checkpoint.parts; part++) {
      const id = checkpointBlobId(head.id, checkpoint, part);
      // Parts are deleted last to first, after all segments, so no later part exists.
      if (!(await context.blobs.fenced.exists(id))) break;
      try {
        const source = await readPart(context.blobs, id);
        decodeCheckpointPart(source, { volumeId: head.id, epoch, serial }, part, into);
      } catch (error) {
        // Another attempt deleted the part, or the part is corrupt. The replicator reclaims the
        // segments that only a corrupt part lists.
        if (!isFailure(error, 'corrupt') && !isFailure(error, 'missing')) throw error;
        break;
      }
    }
    return [...state.segments.all()].filter(({ owner }) => owner === undefined);
  } finally {
    dropState(context, state);
  }
}

async function deleteRun(
  context: EngineContext,
  head: VolumeHead,
  run: Run,
  pins: PinSet,
): Promise<void> {
  const end = run.end ?? (await lastOf(context, head.id, run)) + strayWindow;
  // A crashed recovery may have uploaded some segments again under its own epoch. The deletion's
  // epoch has no blobs, and is skipped because the next volume with this ID may use it.
  const epochs = run.end === undefined ? Math.max(run.epoch, head.epoch - 1) : run.epoch;
  for (let number = end - 1; number >= run.first && !pins.needsSegment(number, never); number--) {
    const segment = segmentOfRun(head.id, run, number);
    for (let epoch = run.epoch; epoch <= epochs; epoch++)
      await deleteWithSpares(context.blobs, segmentBlobId(copyOf(segment, epoch)));
    if (head.durability === 'replicated') await deleteReplicatedLog(context.blobs, segment);
  }
}

async function lastOf(context: EngineContext, volumeId: string, run: Run): Promise<number> {
  let last = run.first - 1;
  for (let number = run.first; number <= last + strayWindow; number++) {
    if (await context.blobs.fenced.exists(segmentBlobId(segmentOfRun(volumeId, run, number))))
      last = number;
  }
  return last;
}
