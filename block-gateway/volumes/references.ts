/**
 * Lists the blobs that a volume's rows refer to, for garbage collection. Heads and pins refer to
 * checkpoints and runs, and checkpoints to segments. Blobs of an open run, or about to be recorded,
 * are included by their derived IDs: listing too many is harmless, but too few loses a volume.
 *
 * The volume changes meanwhile, so it is read in the order in which its references move:
 *
 * 1. The runs of the head. Their segments are found by counting, and a later checkpoint deletes
 *    some segments, which would end the count early. The count is valid if the head is unchanged
 *    after it.
 * 2. The checkpoints of that head. They never change, and reading a deleted checkpoint fails.
 * 3. The pins. A pin is written before the head drops what it needs.
 * 4. The head again. Only a revert moves references from a pin to the head.
 *
 * If a step finds a change, all steps are repeated.
 */

import { Failure } from '#common';
import type { Blobs, Referrers, Tables } from '#quorum';
import { type Manifest, manifestsOf, type Run, type VolumeHead } from '../engine/head/head.ts';
import { findHead } from '../engine/head/head-row.ts';
import { strayWindow } from '../engine/log/recovery.ts';
import { segmentBlobsOf } from '../engine/map/checkpoint-format.ts';
import { readPart } from '../engine/map/checkpoint-parts.ts';
import { findPin, listPins } from '../engine/points/pin-rows.ts';
import {
  checkpointBlobId,
  copyOf,
  type SegmentId,
  segmentBlobId,
  segmentOfRun,
  spareBlobIds,
  tailBlobId,
} from '../engine/segments/blob-names.ts';

type Visit = (blobId: string) => void;

interface Storage {
  readonly tables: Tables;
  readonly blobs: Blobs;
  readonly drain?: (() => Promise<void>) | undefined;
}

/** A volume that changes during so many walks is read again when the pass resumes. */
const attemptsMax = 5;
/** How many future checkpoints of the head count as referenced. */
const serialsAhead = 3;

export function volumeReferrers(store: Storage): Referrers {
  const draining = (drain: Storage['drain']) => ({
    tables: store.tables,
    blobs: store.blobs,
    drain,
  });
  return {
    volume: (row, found, drain) => ofVolume(draining(drain), row.partition, found),
    'volume-pin': async ({ partition: volume, sort }, found, drain) => {
      if ((await findHead(store.tables, volume)) === undefined)
        await walkPin(draining(drain), { volume, found }, sort);
    },
    'volume-pin-user': 'nothing',
    'volume-attach': 'nothing',
    'volume-boot': 'nothing',
    'volume-content': 'nothing',
    'volume-index': 'nothing',
    'volume-reader': 'nothing',
  };
}

interface Walk {
  readonly volume: string;
  readonly epoch: number;
  readonly found: Visit;
  /** Set while a volume or pin is being deleted, or is a draft: checkpoints may be missing. */
  readonly isGoing?: boolean;
}

async function ofVolume(store: Storage, volume: string, found: Visit): Promise<void> {
  const { tables } = store;
  await settled(
    () => findHead(tables, volume),
    async (head) => {
      // A volume over an object records its checkpoint first. That checkpoint names only blobs of
      // its hold.
      const isSharing = head.state === 'creating' && head.hold !== undefined;
      const isGoing = head.state === 'deleting' || isSharing;
      const walk = { volume, epoch: head.epoch, found, isGoing };
      const manifests = manifestsOf(head);
      for (const manifest of manifests) await walkRuns(store, walk, manifest);
      if (positionOf(await findHead(tables, volume)) !== positionOf(head)) return false;
      for (const manifest of manifests) await walkCheckpoint(store, walk, manifest);
      nameOtherCheckpoints(head, found);
      for (const { id } of await listPins(tables, volume)) await walkPin(store, walk, id);
      return (await findHead(tables, volume))?.revertedBy === head.revertedBy;
    },
  );
}

/** The result changes before any segment of the head's runs is deleted. */
const positionOf = (head: VolumeHead | undefined): string =>
  JSON.stringify([head?.createdUs, head?.epoch, head?.checkpoint, head?.tail]);

async function walkPin(
  store: Storage,
  { volume, found }: Pick<Walk, 'volume' | 'found'>,
  id: string,
): Promise<void> {
  await settled(
    () => findPin(store.tables, volume, id),
    async (pin) => {
      const epoch = (await findHead(store.tables, volume))?.epoch ?? 0;
      const isGoing = pin.isDraft === true || pin.state === 'ending';
      const walk = { volume, epoch, found, isGoing };
      await walkRuns(store, walk, pin);
      await walkCheckpoint(store, walk, pin);
      return true;
    },
  );
}

/** Repeats `walk` on the newer row if it returns false, or fails because the row has changed. */
async function settled<T>(
  find: () => Promise<T | undefined>,
  walk: (now: T) => Promise<boolean>,
): Promise<void> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const now = await find();
    if (now === undefined) return;
    const isWalked = await walk(now).catch(async (error: unknown) => {
      if (JSON.stringify(await find()) === JSON.stringify(now)) throw error;
      return false;
    });
    if (isWalked) return;
  }
  const message = 'A volume changed faster than it was read. Garbage collection tries again';
  throw new Failure('busy', 'reclaim-waits', message);
}

function nameOtherCheckpoints(head: VolumeHead, found: Visit): void {
  const { id: volume, epoch } = head;
  // Later checkpoints list their segments, and their own parts may be partly deleted.
  for (const retired of head.retired ?? []) nameParts(volume, retired, retired.parts, found);
  const { serial = 0, parts = 0 } = head.checkpoint ?? {};
  for (let ahead = serial; ahead <= serial + serialsAhead; ahead++)
    nameParts(volume, { epoch, serial: ahead }, 2 * parts + 64, found);
}

async function walkRuns(store: Storage, walk: Walk, { tail }: Manifest): Promise<void> {
  for (const run of tail) await walkRun(store, walk, run);
}

async function walkCheckpoint(store: Storage, walk: Walk, manifest: Manifest): Promise<void> {
  const { checkpoint: ref } = manifest;
  if (ref === undefined) return;
  const volumeId = ref.volume ?? walk.volume;
  const { epoch, serial } = ref;
  nameParts(volumeId, ref, ref.parts, walk.found);
  for (let part = 0; part < ref.parts; part++) {
    const id = checkpointBlobId(volumeId, ref, part);
    // Deletion removes the parts last, in reverse order, and its retry removes the rest.
    if (walk.isGoing === true && (await store.blobs.stat(id)) === undefined) return;
    const source = await readPart(store.blobs, id);
    for (const blobId of segmentBlobsOf(source, { volumeId, epoch, serial }, part))
      walk.found(blobId);
    await store.drain?.();
  }
}

function nameParts(
  volume: string,
  checkpoint: { readonly epoch: number; readonly serial: number },
  parts: number,
  found: Visit,
): void {
  for (let part = 0; part < parts; part++) {
    const id = checkpointBlobId(volume, checkpoint, part);
    found(id);
    for (const spare of spareBlobIds(id)) found(spare);
  }
}

/** Recovery uploads some segments again under its own epoch, so all later epochs count. */
async function walkRun(store: Storage, { volume, epoch, found }: Walk, run: Run): Promise<void> {
  const writer = run.volume ?? volume;
  const lastEpoch = run.volume === undefined ? Math.max(run.epoch, epoch) : run.epoch;
  const end = run.end ?? (await lastStored(store, writer, run, lastEpoch)) + 1;
  for (let number = run.first; number < end + strayWindow; number++)
    for (let one = run.epoch; one <= lastEpoch; one++) {
      const id = segmentBlobId(copyOf(segmentOfRun(writer, run, number), one));
      found(id);
      if (store.blobs.isSingleCopy === true) for (const spare of spareBlobIds(id)) found(spare);
      // Recovery reads only the journals of the open run.
      if (run.end === undefined && one === run.epoch)
        for (const record of await store.blobs.fenced.journalBlobs(id)) found(record);
      await walkTail(store, { volume: writer, number, epoch: one }, found);
    }
}

async function lastStored(
  { blobs }: Storage,
  volume: string,
  run: Run,
  lastEpoch: number,
): Promise<number> {
  let last = run.first - 1;
  for (let number = run.first; number <= last + strayWindow; number++)
    for (let epoch = run.epoch; epoch <= lastEpoch; epoch++) {
      const id = segmentBlobId(copyOf(segmentOfRun(volume, run, number), epoch));
      // A write log is removed after its segment was stored, so the segment is looked up last.
      const isStored =
        (await blobs.fenced.journalBlobs(id)).length > 0 ||
        (await blobs.stat(tailBlobId(volume, number, epoch, 0))) !== undefined ||
        (await blobs.stat(id)) !== undefined;
      if (isStored) last = number;
    }
  return last;
}

/** The batches of a replicated write log that is stored as blobs. */
async function walkTail({ blobs }: Storage, segment: SegmentId, found: Visit): Promise<void> {
  const { volume, number, epoch } = segment;
  for (let index = 0; ; index++) {
    const id = tailBlobId(volume, number, epoch, index);
    found(id);
    if ((await blobs.stat(id)) === undefined) return;
  }
}
