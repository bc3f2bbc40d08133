/**
 * Checkpoints the segment table and the extent map at a segment boundary.
 *   1. Snapshot both synchronously (leaves are copy-on-write). Segments without live data are
 *      marked dead at this boundary.
 *   2. Wait until the snapshot's segments are stored. A full cluster skips trailing dead segments.
 *   3. Write the parts and update the head row. The old base joins the history or is retired.
 *   4. Delete retired checkpoints, and dead segments that neither pins nor retention need.
 * The parts may use the devices' reserve, since they replace the previous checkpoint. After a crash
 * the next open finds leftover blobs by their derived IDs, or in the head's `retired`.
 */

import { assert, Failure, isFailure, reportFailure, reportSuccess } from '#common';
import { type EngineContext, uploadWindow } from '../context.ts';
import type { CheckpointRef, VolumeHead } from '../head/head.ts';
import type { HeadWriter } from '../head/head-writer.ts';
import type { PendingSegment } from '../pending-segment.ts';
import { rebase, runsFrom, withRunClosed } from '../points/history.ts';
import { headNeeds, type PinSet, sameCheckpoint } from '../points/pin-set.ts';
import type { VolumeState } from '../reading/reader.ts';
import { checkpointBlobId } from '../segments/blob-names.ts';
import type { SegmentListener } from '../segments/segment-queue.ts';
import type { Segment } from '../segments/segments.ts';
import { deleteWithSpares } from '../segments/spares.ts';
import type { UploaderOptions } from '../segments/uploader.ts';
import {
  type CheckpointContent,
  checkpointBytesOf,
  encodeCheckpoint,
  type SegmentRow,
} from './checkpoint-format.ts';
import { putPart } from './checkpoint-parts.ts';

export interface CheckpointerOptions extends UploaderOptions {
  readonly state: VolumeState;
  readonly headWriter: HeadWriter;
  readonly pins: PinSet;
  /** Adds this epoch's run to a head that recovery could not update yet (`backlog.ts`). */
  readonly withNewRun: (head: VolumeHead) => VolumeHead;
}

interface Snapshot extends CheckpointContent {
  readonly next: number;
  readonly takenUs: number;
  readonly tailBytes: number;
  /** The segments after this number are dead, and need not be stored. */
  readonly storeThrough: number;
}

/** A head with more runs is checkpointed at the next boundary, however little was written. */
const runsBeforeCheckpoint = 64;
/** The same limit for segments, since opening the volume reads the header of each. */
const segmentsBeforeCheckpoint = 4096;
/** A checkpoint is worth its cost when this many times its size was written, or is freed. */
export const checkpointFactor = 8;
/** A nearly empty segment counts as this share of a full one, for the reads that it costs. */
const segmentShareMin = 1 / 128;
/** Deletions that are sent together share a sync of the device's log. */
const deletionsAtOnce = 32;

export class Checkpointer implements SegmentListener {
  private readonly options: CheckpointerOptions;
  private serial: number;
  private running: Promise<void> | undefined;
  /** The first segment that is not in the last checkpoint. */
  next: number;
  /** The size of the last checkpoint. */
  bytes: number;
  /** The bytes of the sealed segments from `next` on. */
  private tailBytes = 0;
  /** What the short segments since the last snapshot lack to be full, in segments. */
  private shortfall = 0;
  /** Suppresses `onBorder` while `now` seals the segment that it will checkpoint. */
  private isBordering = false;
  count = 0;

  constructor(options: CheckpointerOptions) {
    this.options = options;
    const { checkpoint } = options.headWriter.now;
    this.serial = checkpoint?.serial ?? 0;
    this.next = checkpoint?.next ?? 1;
    this.bytes = checkpoint?.bytes ?? 0;
    for (const segment of options.state.segments.all())
      if (segment.number >= this.next) this.tailBytes += this.weightOf(segment);
    options.queue.listen(this);
    options.queue.signal.addEventListener('abort', () =>
      reportSuccess(options.context.observers, checkpointOf(options.volumeId)),
    );
  }

  /** The size that a checkpoint would have now. */
  get nextBytes(): number {
    const { segments, map } = this.options.state;
    return checkpointBytesOf({ segments: segments.count, extents: map.extents });
  }

  private weightOf({ headerBytes, dataBytes }: Segment): number {
    const { segmentBytes } = this.options.context.settings;
    return Math.max(headerBytes + dataBytes, segmentBytes * segmentShareMin);
  }

  /** Starts a checkpoint if enough was written since the last checkpoint. */
  onBorder({ segment: sealed, isShort, usedBytes, capacityBytes }: PendingSegment): void {
    const { context, queue } = this.options;
    this.tailBytes += this.weightOf(sealed);
    if (isShort) this.shortfall += 1 - usedBytes / capacityBytes;
    // A checkpoint that waits for a full cluster would block a checkpoint that frees space.
    if (this.running !== undefined || this.isBordering || queue.isRefused) return;
    const fresh = sealed.number + 1 - this.next;
    const filled = (fresh - this.shortfall) / context.settings.checkpointSegments;
    const dueness = Math.min(filled, this.worth());
    // A checkpoint ends in-place overwrites, so defer the checkpoint while much data is in memory.
    const duenessMin = queue.behind > 2 * uploadWindow ? 4 : 1;
    if (dueness < duenessMin && !this.isTailLong(fresh)) return;
    this.run(sealed.number).catch((error: unknown) => this.noteFailure(error));
  }

  /** From 1 on, enough was written to pay for a checkpoint. */
  private worth(): number {
    return this.tailBytes / (checkpointFactor * this.nextBytes);
  }

  private isTailLong(segments: number): boolean {
    const { tail } = this.options.headWriter.now;
    return tail.length > runsBeforeCheckpoint || segments >= segmentsBeforeCheckpoint;
  }

  /**
   * Makes the head row name all writes: by a checkpoint, or by closing its run if the map is large
   * for the change. It seals only after waiting, since writes may arrive meanwhile.
   */
  async finish(): Promise<void> {
    const { queue, headWriter } = this.options;
    while (this.running !== undefined) await this.idle();
    if (queue.failure !== undefined) throw queue.failure;
    const next = queue.border();
    if (next <= this.next) return;
    // Sealing may have started a checkpoint.
    if (this.running !== undefined || this.paysAtClose(next))
      return await (this.running ?? this.run(next - 1));
    await queue.durable(next - 1);
    if (withRunClosed(headWriter.now, next) !== headWriter.now)
      await headWriter.change((head) => withRunClosed(head, next));
  }

  private paysAtClose(next: number): boolean {
    const { state, headWriter, context } = this.options;
    const { abandoned, retired } = headWriter.now;
    if (abandoned !== undefined || retired !== undefined) return true;
    // Opening needs every later header, and a lost blob file takes both its copies.
    if (context.blobs.isSingleCopy === true) return true;
    let deadBytes = 0;
    for (const { liveSectors, death, dataBytes } of state.segments.all())
      if (liveSectors === 0 && (death === 0 || death > this.next)) deadBytes += dataBytes;
    return this.worth() >= 1 || this.isTailLong(next - this.next) || deadBytes >= this.nextBytes;
  }

  /** Checkpoints all writes, or waits for the running checkpoint. False after a failure. */
  async attempt(): Promise<boolean> {
    try {
      await (this.running ?? this.now(Number.POSITIVE_INFINITY));
      return true;
    } catch (error) {
      this.noteFailure(error);
      return false;
    }
  }

  get isRunning(): boolean {
    return this.running !== undefined;
  }

  /**
   * Snapshots synchronously. No checkpoint may be running; segments after `storeThrough` must be
   * dead.
   */
  async now(storeThrough: number): Promise<void> {
    const { queue } = this.options;
    if (queue.failure !== undefined) throw queue.failure;
    assert(this.running === undefined, 'checkpoints are written one at a time');
    this.isBordering = true;
    const next = queue.border();
    this.isBordering = false;
    if (next > this.next) await this.run(next - 1, Math.min(storeThrough, next - 1));
  }

  async idle(): Promise<void> {
    await this.running?.catch(() => undefined);
  }

  private noteFailure(error: unknown): void {
    if (!isFailure(error) || error.kind === 'bug') throw error;
    const { context, volumeId, queue } = this.options;
    if (queue.failure !== undefined) return;
    // The next boundary retries. Until then, recovery only has more segments to replay.
    context.log.warn({ err: error, volumeId }, 'volume checkpoint failed');
    reportFailure(context.observers, checkpointOf(volumeId), error);
  }

  private run(number: number, storeThrough = number): Promise<void> {
    const { queue, state } = this.options;
    // Invariant: a checkpoint is the state at a segment boundary, and so a prefix of the writes.
    assert(number === queue.newest, 'a checkpoint is taken before the next segment begins');
    queue.freeze();
    this.shortfall = 0;
    const snapshot = { ...this.take(number + 1), storeThrough, tailBytes: this.tailBytes };
    // Invariant: the checkpoint maps nothing to a segment that will never be stored.
    for (const { number: own, durable, liveSectors } of state.segments.all())
      assert(own <= storeThrough || durable || liveSectors === 0, 'only dead segments are skipped');
    const run = this.write(snapshot).finally(() => {
      this.running = undefined;
    });
    this.running = run;
    return run;
  }

  private take(next: number): Omit<Snapshot, 'storeThrough' | 'tailBytes'> {
    const { state, context, pins, headWriter } = this.options;
    const { map, segments } = state;
    const rows: SegmentRow[] = [];
    for (const segment of segments.all()) {
      if (segment.liveSectors === 0 && segment.death === 0) segment.death = next;
      const { slot, number, epoch, blobId, headerBytes, dataBytes, packed, death, owner, raw } =
        segment;
      const kind = raw === true ? { raw } : { owner };
      rows.push({ slot, number, epoch, blobId, headerBytes, dataBytes, packed, death, ...kind });
    }
    // Dated at the last write, the checkpoint replaces an expired base without adding that base to
    // the history.
    const takenUs = pins.isBaseExpired
      ? pins.unchangedSinceUs(headWriter.now)
      : context.clock.latestUs();
    return { segments: rows, map: map.snapshot(), next, takenUs };
  }

  private async write(snapshot: Snapshot): Promise<void> {
    const { pins, queue } = this.options;
    await queue.durable(snapshot.storeThrough);
    const { referenceClock } = this.options.context;
    const heldSinceUs = referenceClock.heldSinceUs();
    const checkpoint = await this.store(snapshot);
    reportSuccess(this.options.context.observers, checkpointOf(this.options.volumeId));
    await pins.exclusive(async () => {
      await this.point(checkpoint, snapshot, heldSinceUs).catch(referenceClock.observe);
      queue.drop(snapshot.next);
      this.next = checkpoint.next;
      this.bytes = checkpoint.bytes;
      this.tailBytes -= snapshot.tailBytes;
      this.count++;
      await this.sweep();
    });
  }

  private async store(snapshot: Snapshot): Promise<CheckpointRef> {
    const { context, volumeId, epoch } = this.options;
    const serial = ++this.serial;
    let parts = 0;
    let bytes = 0;
    for (const chunks of encodeCheckpoint({ volumeId, epoch, serial }, snapshot)) {
      const id = checkpointBlobId(volumeId, { epoch, serial }, parts++);
      await putPart(context.blobs, chunks, { id, fence: { scope: volumeId, epoch }, frees: true });
      bytes += chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    }
    return { epoch, serial, parts, bytes, next: snapshot.next };
  }

  private async point(
    checkpoint: CheckpointRef,
    { takenUs: nowUs, storeThrough }: Snapshot,
    heldSinceUs: number,
  ): Promise<void> {
    const { next } = checkpoint;
    const { headWriter, withNewRun, volumeId, context } = this.options;
    const pointed = (row: VolumeHead) => {
      const present = withNewRun(row);
      const { checkpoint: now } = present;
      // A retry after a lost reply may find this checkpoint in the head already.
      if (now !== undefined && sameCheckpoint(now, checkpoint)) return present;
      const manifest = { checkpoint, tail: runsFrom(present.tail, next) };
      const head = rebase(present, { manifest, next, nowUs, passedUs: context.clock.earliestUs() });
      if (storeThrough < next - 1 && head.history !== undefined) {
        const message =
          'The checkpoint cannot skip segments, because retention was enabled on the volume';
        throw new Failure('conflict', 'retention-begun', message, { facts: { volumeId } });
      }
      return head;
    };
    await headWriter.change(pointed, heldSinceUs);
  }

  /** Deletes unreferenced blobs. The caller must be inside `pins.exclusive`. */
  async sweep(): Promise<void> {
    await this.deleteRetired();
    const { state, pins, headWriter } = this.options;
    // Invariant: recovery starts at the head's checkpoint, so only deaths that it records count.
    const recorded = headWriter.now.checkpoint?.next ?? 1;
    assert(this.next <= recorded, 'the head names the checkpoint that a sweep relies on');
    const batch: Segment[] = [];
    for (const segment of state.segments.all()) {
      const { death, number, readers, durable, liveSectors } = segment;
      // A segment that died after the stored checkpoint is still live in that checkpoint.
      if (death === 0 || death > this.next || liveSectors > 0) continue;
      // A segment that is being read is left for the next sweep.
      if (readers > 0 || !durable) continue;
      if (segment.owner === undefined) {
        // Invariant: pins protect a segment by the span between its number and its death.
        assert(number < death, 'a segment dies after it was written');
        if (pins.needsSegment(number, death)) continue;
      }
      if (batch.push(segment) === deletionsAtOnce) await this.deleteAll(batch.splice(0));
    }
    await this.deleteAll(batch);
  }

  /** Fails only when all deletions have ended, so that no deletion outlives `pins.exclusive`. */
  private async deleteAll(segments: readonly Segment[]): Promise<void> {
    const { context, state } = this.options;
    const deletions = segments.map(async (segment) => {
      if (segment.owner === undefined) await deleteWithSpares(context.blobs, segment.blobId);
      context.buffers.forget(segment);
      state.segments.remove(segment, (cacheId) => context.cache.drop(cacheId));
    });
    await Promise.allSettled(deletions);
    await Promise.all(deletions);
  }

  private async deleteRetired(): Promise<void> {
    const { context, volumeId, headWriter, pins } = this.options;
    const { retired = [] } = headWriter.now;
    if (retired.length === 0) return;
    for (const checkpoint of retired) {
      // The release of its last pin deletes the checkpoint. A revert to such a pin may have made
      // the checkpoint current.
      if (pins.needsCheckpoint(checkpoint) || headNeeds(headWriter.now, checkpoint)) continue;
      await deleteCheckpoint(context, volumeId, checkpoint);
    }
    await headWriter.change(({ retired: _deleted, ...rest }) => rest);
  }
}

export async function deleteCheckpoint(
  context: EngineContext,
  volumeId: string,
  checkpoint: CheckpointRef,
): Promise<void> {
  for (let part = checkpoint.parts - 1; part >= 0; part--)
    await deleteWithSpares(context.blobs, checkpointBlobId(volumeId, checkpoint, part));
}

const checkpointOf = (id: string) => ({ name: 'checkpoint', subject: `volume ${id}` });
