/**
 * Checkpoints: the segment table and the map as they are at the border between two segments.
 *   1. At the border, at once: take a snapshot (leaves are copied on write from then on); segments without live data died here.
 *   2. Wait until every segment that the snapshot points to is durable. On a full store, dead segments at the end are left out.
 *   3. Write the parts; point the head row to them, with what comes after as its tail. What it was before becomes the past, or is retired.
 *   4. Delete the retired checkpoints and the dead segments that no pin and no instant of the retained past refers to.
 * The parts may use the reserve of full devices, since they replace the previous checkpoint.
 * A crash between two steps leaves blobs that the next opening finds by their derived ids, or by the head's `retired`.
 */
import { assert, Failure, isFailure, reportFailure, reportSuccess } from '#common';
import { type EngineContext, uploadWindow } from '../context.ts';
import type { CheckpointRef, VolumeHead } from '../head/head.ts';
import type { HeadKeeper } from '../head/head-keeper.ts';
import { rebase, runsFrom } from '../points/past.ts';
import { headNeeds, type PinSet, sameCheckpoint } from '../points/pin-set.ts';
import type { VolumeState } from '../reading/reader.ts';
import { checkpointBlobId } from '../segments/blob-names.ts';
import type { SegmentListener, SegmentQueue } from '../segments/segment-queue.ts';
import { type CheckpointContent, encodeCheckpoint, type SegmentRow } from './checkpoint-format.ts';

export interface CheckpointerOptions {
  readonly context: EngineContext;
  readonly state: VolumeState;
  readonly volumeId: string;
  readonly epoch: number;
  readonly keeper: HeadKeeper;
  readonly pins: PinSet;
  readonly queue: SegmentQueue;
  /** Names this opening's run in a head that recovery could not change yet. */
  readonly withNewRun: (head: VolumeHead) => VolumeHead;
}

interface Snapshot extends CheckpointContent {
  readonly next: number;
  readonly takenUs: number;
  /** The segments after this one are dead, and need not be stored. */
  readonly storeThrough: number;
}

/** A head with more runs than this is checkpointed at the next border, however little was written. */
const runsBeforeCheckpoint = 64;

export class Checkpointer implements SegmentListener {
  private readonly options: CheckpointerOptions;
  private serial: number;
  private running: Promise<void> | undefined;
  /** The first segment that is not in the last checkpoint. */
  next: number;
  /** The size of the last checkpoint. */
  bytes: number;
  /** The border that is being made gets its checkpoint from the caller. */
  private isBordering = false;
  count = 0;

  constructor(options: CheckpointerOptions) {
    this.options = options;
    const { checkpoint } = options.keeper.now;
    this.serial = checkpoint?.serial ?? 0;
    this.next = checkpoint?.next ?? 1;
    this.bytes = checkpoint?.bytes ?? 0;
    options.queue.listen(this);
    options.queue.signal.addEventListener('abort', () =>
      reportSuccess(options.context.log, checkpointOf(options.volumeId)),
    );
  }

  /** Begins a checkpoint when enough was written since the last. */
  onBorder(number: number): void {
    // One that waits for a full store would only stand in the way of one that frees space.
    if (this.running !== undefined || this.isBordering || this.options.queue.isRefused) return;
    const { context, keeper } = this.options;
    const { settings } = context;
    // Writing the map again costs at most an eighth of what was written meanwhile.
    const due = Math.max(
      settings.checkpointSegments,
      Math.ceil((8 * this.bytes) / settings.segmentBytes),
    );
    const crowded = keeper.now.tail.length > runsBeforeCheckpoint;
    const fresh = number + 1 - this.next;
    if (!crowded && fresh < due) return;
    // Data in memory can be overwritten in place only until it is part of a checkpoint.
    if (this.options.queue.behind > 2 * uploadWindow && fresh < 4 * due) return;
    this.run(number).catch((error: unknown) => this.noteFailure(error));
  }

  /** A checkpoint of all that was written. The border is made in the turn of the snapshot: a volume may take writes, or end, while this waits. */
  async finish(): Promise<void> {
    const { queue } = this.options;
    while (this.running !== undefined) await this.idle();
    if (queue.failure !== undefined) throw queue.failure;
    const next = queue.border();
    // The border itself may have begun one.
    if (next > this.next) await (this.running ?? this.run(next - 1));
  }

  get isRunning(): boolean {
    return this.running !== undefined;
  }

  /** A checkpoint in this turn; none may be running. The segments after `storeThrough` must be dead. */
  async now(storeThrough: number): Promise<void> {
    const { queue } = this.options;
    if (queue.failure !== undefined) throw queue.failure;
    assert(this.running === undefined, 'checkpoints are written one at a time');
    this.isBordering = true;
    const next = queue.border();
    this.isBordering = false;
    if (next > this.next) await this.run(next - 1, storeThrough);
  }

  async idle(): Promise<void> {
    await this.running?.catch(() => undefined);
  }

  private noteFailure(error: unknown): void {
    if (!isFailure(error) || error.kind === 'bug') throw error;
    const { context, volumeId } = this.options;
    // The next border tries again; until then recovery has more segments to look at, and nothing is lost.
    context.log.warn({ err: error, volumeId }, 'volume checkpoint failed');
    reportFailure(context.log, checkpointOf(volumeId), error);
  }

  private run(number: number, storeThrough = number): Promise<void> {
    const { queue } = this.options;
    assert(number === queue.newest, 'a checkpoint is taken before the next segment begins');
    queue.freeze();
    const snapshot = { ...this.take(number + 1), storeThrough };
    const run = this.write(snapshot).finally(() => {
      this.running = undefined;
    });
    this.running = run;
    return run;
  }

  private take(next: number): Omit<Snapshot, 'storeThrough'> {
    const { state, context } = this.options;
    const { map, segments } = state;
    const rows: SegmentRow[] = [];
    for (const segment of segments.all()) {
      if (segment.liveSectors === 0 && segment.death === 0) segment.death = next;
      const { slot, number, epoch, blobId, headerBytes, dataBytes, packed, death, owner, raw } =
        segment;
      const kind = raw === true ? { raw } : { owner };
      rows.push({ slot, number, epoch, blobId, headerBytes, dataBytes, packed, death, ...kind });
    }
    return { segments: rows, map: map.snapshot(), next, takenUs: context.clock.nowUs() };
  }

  private async write(snapshot: Snapshot): Promise<void> {
    const { pins, queue } = this.options;
    await queue.durable(snapshot.storeThrough);
    const checkpoint = await this.store(snapshot);
    reportSuccess(this.options.context.log, checkpointOf(this.options.volumeId));
    await pins.exclusive(async () => {
      await this.point(checkpoint, snapshot);
      queue.drop(snapshot.next);
      this.next = checkpoint.next;
      this.bytes = checkpoint.bytes;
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
      await context.blobs.put(chunks, { id, fence: { scope: volumeId, epoch }, frees: true });
      bytes += chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    }
    return { epoch, serial, parts, bytes, next: snapshot.next };
  }

  private async point(
    checkpoint: CheckpointRef,
    { takenUs: nowUs, storeThrough }: Snapshot,
  ): Promise<void> {
    const { next } = checkpoint;
    const { keeper, withNewRun, volumeId } = this.options;
    await keeper.change((row) => {
      const present = withNewRun(row);
      const { checkpoint: now } = present;
      // Asked again after an answer was lost, the head may hold this checkpoint already.
      if (now !== undefined && sameCheckpoint(now, checkpoint)) return present;
      if (storeThrough < next - 1 && (present.retentionS ?? 0) > 0) {
        const message =
          'The checkpoint cannot skip segments, because retention was enabled on the volume';
        throw new Failure('conflict', 'retention-begun', message, { facts: { volumeId } });
      }
      const manifest = { checkpoint, tail: runsFrom(present.tail, next) };
      return rebase(present, { manifest, next, nowUs });
    });
  }

  /** Deletes what nothing needs. Called where pins don't change meanwhile. */
  async sweep(): Promise<void> {
    await this.deleteRetired();
    const { context, state, pins } = this.options;
    for (const segment of state.segments.all()) {
      const { death, number, readers, durable, liveSectors } = segment;
      // What died after the stored checkpoint still lives there.
      if (death === 0 || death > this.next || liveSectors > 0) continue;
      // One that is being read stays for the next time.
      if (readers > 0 || !durable) continue;
      if (segment.owner === undefined) {
        if (pins.needsSegment(number, death)) continue;
        await context.blobs.delete(segment.blobId);
      }
      context.buffers.forget(segment);
      state.segments.remove(segment, (cacheId) => context.cache.drop(cacheId));
    }
  }

  private async deleteRetired(): Promise<void> {
    const { context, volumeId, keeper, pins } = this.options;
    const { retired = [] } = keeper.now;
    if (retired.length === 0) return;
    for (const checkpoint of retired) {
      // The last pin that needs it deletes it. A revert to such a pin may have made it the head's again.
      if (pins.needsCheckpoint(checkpoint) || headNeeds(keeper.now, checkpoint)) continue;
      await deleteCheckpoint(context, volumeId, checkpoint);
    }
    await keeper.change(({ retired: _deleted, ...rest }) => rest);
  }
}

export async function deleteCheckpoint(
  context: EngineContext,
  volumeId: string,
  checkpoint: CheckpointRef,
): Promise<void> {
  for (let part = checkpoint.parts - 1; part >= 0; part--)
    await context.blobs.delete(checkpointBlobId(volumeId, checkpoint, part));
}

const checkpointOf = (id: string) => ({ name: 'checkpoint', subject: `volume ${id}` });
