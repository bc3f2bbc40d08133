/**
 * Recovery builds an extent map with a consistent prefix of the writes that includes everything
 * flushed.
 *   1. Raise the epoch in the head row (compare-and-set) and on the storage nodes, which fences the
 *      previous writer.
 *   2. Load the checkpoint, and apply the segments of the tail's closed runs.
 *   3. Look for each segment of the open run in the cluster, then in shared memory (which has all
 *      acknowledged writes), then in its journal. A segment is usable only if its predecessor has
 *      the recorded length and its whole write group is usable. The first unusable segment ends the
 *      prefix. If a bad block of a single replica ended it early, the caller records the loss.
 *   4. Upload under the new epoch the segments from the log and the segments that may lack a quorum
 *      (the last `uploadWindow`). Then close the run in the head row and start a new run. Only now
 *      are the old log and memory obsolete.
 *   5. Delete segments beyond the prefix, and the leftovers of a recovery that crashed in step 4.
 * On a full cluster, step 4 stops at the first rejection, and the open volume finishes 4 and 5
 * later (`backlog.ts`).
 */

import { Failure, isFailure } from '#common';
import { noteFailedRead } from '#common/work/failed-reads';
import { Ciphers } from '../ciphers.ts';
import { type EngineContext, uploadWindow } from '../context.ts';
import { corruptFormat, volumeIdBytes } from '../encoding.ts';
import { durabilityOf, type Manifest, type Run, type VolumeHead } from '../head/head.ts';
import {
  changeOwnHead,
  checkNotTakenOver,
  missingVolume,
  readOnlyVolume,
} from '../head/head-row.ts';
import { raiseEpoch } from '../head/raise-epoch.ts';
import { dropState, headersAtOnce, ManifestLoader, sequence } from '../map/manifest-loader.ts';
import { deleteStrayCheckpoint } from '../map/stray-checkpoint.ts';
import type { RecoveredSegment } from '../pending-segment.ts';
import { listPins } from '../points/pin-rows.ts';
import { PinSet } from '../points/pin-set.ts';
import type { VolumeState } from '../reading/reader.ts';
import { segmentBlobId, segmentOfRun } from '../segments/blob-names.ts';
import { segmentBufferFrom } from '../segments/segment-buffer.ts';
import {
  encodeBlocks,
  encodeSegmentHeader,
  type SegmentExtent,
  type SegmentHeader,
  splitIntoBlocks,
} from '../segments/segment-format.ts';
import { findSegmentHeader, readSegmentData } from '../segments/segment-source.ts';
import type { Segment } from '../segments/segments.ts';
import { putSpareHeaders, segmentChunks } from '../segments/spare-header.ts';
import { deleteWithSpares, hasOnlySpares } from '../segments/spares.ts';
import { decodeLog, type LoggedSegment } from './log-format.ts';
import type { OldLog } from './old-logs.ts';
import type { OpenGuard, OpenOptions } from './open-options.ts';
import { deleteReplicatedLog, readReplicatedLog } from './replicated-log.ts';

export interface RecoveredVolume {
  readonly head: VolumeHead;
  readonly epoch: number;
  /** The slice of the new run. */
  readonly slice: number;
  readonly state: VolumeState;
  readonly pins: PinSet;
  readonly ciphers: Ciphers;
  /** The number of the next segment. */
  readonly next: number;
  /** The length of the segment before `next`. */
  readonly previous: SegmentExtent;
  readonly unfinished?: UnfinishedRecovery;
}

/** The remaining steps of a recovery that a full cluster interrupted. */
export interface UnfinishedRecovery {
  /** The segments just before `next`. The queue removes them, so their memory can be freed. */
  readonly segments: RecoveredSegment[];
  /** Whether some segments came from shared memory, and may hold unflushed writes. */
  readonly isFromMemory: boolean;
  /** Starts this epoch's run, idempotently. The segments must be stored or checkpointed. */
  readonly withNewRun: (head: VolumeHead) => VolumeHead;
  /** Call once the head has the new run. */
  readonly cleanUp: () => Promise<void>;
}

/** The recovered prefix of the open run. The new run starts at `settled`. */
interface Prefix {
  readonly settled: number;
  readonly next: number;
  readonly previous: SegmentExtent;
  /** The last segment found in the cluster, even if it is beyond the prefix. */
  readonly lastStored: number;
}

const noExtent: SegmentExtent = { entries: 0, dataBytes: 0 };

/** Bounds how far beyond the first missing segment uploads may have been in flight. */
export const strayWindow = uploadWindow * 2;

export async function openVolume(
  context: EngineContext,
  volumeId: string,
  mayOpen?: OpenGuard,
  how: OpenOptions = {},
): Promise<RecoveredVolume> {
  let before: VolumeHead | undefined;
  await context.openMarkers.add(volumeId);
  const { epoch } = await raiseEpoch(context, volumeId, (head) => {
    if (head.state === 'deleting' || head.state === 'gone') throw missingVolume(volumeId);
    if (head.sealed === true && head.state !== 'creating') throw readOnlyVolume(volumeId);
    mayOpen?.(head);
    before = head;
    return { ...head, durability: durabilityOf(head), journal: true, gateway: context.gateway };
  });
  if (before === undefined) throw corruptFormat('head-unread');
  const ciphers = await Ciphers.open((how.continuation ?? context).keys, before.encryption);
  const pins = new PinSet(await listPins(context.tables, volumeId));
  try {
    return await new Recovery({ context, before, epoch, ciphers, pins, ...how }).run();
  } catch (error) {
    await checkNotTakenOver(context.tables, { ...before, epoch }, error);
    noteFailedRead(error);
    throw error;
  }
}

interface RecoveryOptions extends OpenOptions {
  readonly context: EngineContext;
  readonly before: VolumeHead;
  readonly epoch: number;
  readonly ciphers: Ciphers;
  readonly pins: PinSet;
}

class Recovery {
  private readonly options: RecoveryOptions;
  private readonly slice: number;
  private readonly loader: ManifestLoader;
  private readonly state: VolumeState;
  /** The segments that the previous process left in shared memory. */
  private left: ReadonlyMap<number, () => LoggedSegment> = new Map();
  /** Dead segments that the previous writer may not have deleted. */
  private dead: Segment[] = [];
  private readonly refused: RecoveredSegment[] = [];
  /** Each segment's entry count when the prefix was chosen. Rereading a journal may differ. */
  private readonly entryCounts = new Map<number, number>();
  /** Usually only one segment comes from a log, and is then read once. */
  private lastLogged: LoggedSegment | undefined;
  private isJournalCut = false;

  constructor(options: RecoveryOptions) {
    this.options = options;
    this.slice = options.continuation?.slice ?? 0;
    const { context, before, ciphers } = options;
    const { id: volumeId, sizeBytes } = before;
    this.loader = new ManifestLoader({ context, volumeId, sizeBytes, ciphers });
    this.state = this.loader.state;
  }

  async run(): Promise<RecoveredVolume> {
    const { before, context, epoch, pins, ciphers } = this.options;
    const { slice } = this;
    const logs = context.oldLogs.claimsOf(volumeIdBytes(before.id).toString('hex'));
    pins.noteHead(before);
    try {
      if (before.checkpoint !== undefined) await this.loader.loadCheckpoint(before.checkpoint);
      this.noteDead(before.checkpoint?.next ?? 0);
      const closed = before.tail.filter((run) => run.end !== undefined);
      for (const run of closed) await this.loader.replay(run);
      const last = before.tail.find((run) => run.end === undefined);
      const first = last?.first ?? closed.at(-1)?.end ?? before.checkpoint?.next ?? 1;
      // Abandoned segments were still live at the revert's boundary, so they die at the next
      // boundary.
      await this.takeOver(before.abandoned ?? [], first + 1);
      const prefix = last === undefined ? emptyPrefix(first) : await this.tail(last, logs);
      const tail = [
        ...closed,
        ...closedRun(last, prefix.settled),
        { epoch, first: prefix.settled, ...(slice > 0 && { slice }) },
      ];
      // Once the old run is closed, no old log is needed, and so nothing prevents a takeover.
      const withNewRun = (head: VolumeHead): VolumeHead =>
        head.tail.some((run) => run.end === undefined && run.epoch === epoch)
          ? { ...head, durability: 'replicated' }
          : { ...head, durability: 'replicated', tail };
      const cleanUp = async () => {
        await context.oldLogs.remove(logs);
        context.sharedSegments.release(volumeIdBytes(before.id).toString('hex'), epoch);
        if (last !== undefined) await this.deleteStrays(last, prefix);
      };
      const segments = this.refused;
      const isDone = segments.length === 0;
      const head = await changeOwnHead(context.tables, { ...before, epoch }, (present) =>
        isDone ? { ...present, durability: 'replicated', tail } : present,
      );
      if (isDone) await cleanUp();
      await this.deleteDead();
      const { next, previous } = prefix;
      const opened = { head, epoch, slice, state: this.state, pins, ciphers, next, previous };
      if (isDone) return opened;
      const isFromMemory = this.left.size > 0;
      return { ...opened, unfinished: { segments, isFromMemory, withNewRun, cleanUp } };
    } catch (error) {
      dropState(context, this.state);
      throw error;
    }
  }

  private noteDead(border: number): void {
    for (const segment of this.state.segments.all()) {
      if (segment.liveSectors > 0) continue;
      if (segment.death === 0) segment.death = border;
      this.dead.push(segment);
    }
  }

  /** Adopts the segments that reverts abandoned, as dead, since pins or history may need them. */
  private async takeOver(abandoned: readonly Manifest[], border: number): Promise<void> {
    const { context, before, ciphers } = this.options;
    const { id: volumeId, sizeBytes } = before;
    const known = new Map<string, Segment>();
    for (const segment of this.state.segments.all()) known.set(segment.blobId, segment);
    for (const manifest of abandoned) {
      const loader = new ManifestLoader({ context, volumeId, sizeBytes, ciphers });
      try {
        await loader.loadRemains(manifest);
        for (const segment of loader.state.segments.all()) {
          if (segment.owner !== undefined) continue;
          const mine = known.get(segment.blobId);
          // The segment is dead in the current content, but part of the abandoned content until the
          // revert.
          if (mine?.liveSectors === 0) mine.death = border;
          if (mine !== undefined) continue;
          const adopted = this.state.segments.adopt(segment, border);
          known.set(segment.blobId, adopted);
          // The abandoned tail is deleted only after the next checkpoint.
          if (segment.number < (manifest.checkpoint?.next ?? 0)) this.dead.push(adopted);
        }
      } finally {
        loader.drop();
      }
    }
  }

  private async tail(run: Run, logs: readonly OldLog[]): Promise<Prefix> {
    const { found, lastStored } = await this.stored(run);
    this.left = this.leftBy(run, found);
    const { end, unusable } = await this.prefixEnd(run, found, logs);
    await this.checkForLoss(run, unusable, lastStored);
    // A single replica is a quorum. Uploading its segments again would fail at a single bad block.
    const doubted = this.options.context.blobs.isSingleCopy === true ? 0 : uploadWindow;
    let settled = run.first;
    let next = run.first;
    let previous: SegmentExtent | undefined;
    for (; next < end; next++) {
      const header = found.get(next);
      const segment = header ?? (await this.logged(run, next, logs));
      if (segment === undefined || segment.entries.count !== this.entryCounts.get(next))
        throw segmentUnreachable(this.options.before.id, next);
      const settles = header !== undefined && next === settled && next <= lastStored - doubted;
      if (header !== undefined && settles) {
        this.loader.apply(header, run);
        settled++;
      } else {
        const data = 'data' in segment ? segment.data : await this.dataOf(segment, run);
        await this.adopt(next, { ...segment, data, replacesBlob: header !== undefined });
      }
      previous = extentOf(segment);
    }
    return { settled, next, previous: previous ?? noExtent, lastStored };
  }

  /**
   * Shared memory is all or nothing: in-place overwrites are not a prefix without the newest
   * segments. A segment can be missing because a device lost it or the shared memory was deleted.
   */
  private leftBy(
    run: Run,
    headers: ReadonlyMap<number, SegmentHeader>,
  ): ReadonlyMap<number, () => LoggedSegment> {
    const { context, before } = this.options;
    const left = context.sharedSegments.leftOf(before.id, run.epoch) ?? new Map();
    const newest = Math.max(...left.keys());
    for (let at = run.first; at < newest; at++) {
      if (headers.has(at) || left.has(at)) continue;
      const fields = { volumeId: before.id, number: at };
      context.log.error(
        fields,
        'the previous process left incomplete shared memory; recovering flushed writes only',
      );
      return new Map();
    }
    return left;
  }

  /** Several replicas mask a bad block. With one, the unusable segment may have been complete. */
  private async checkForLoss(run: Run, unusable: number, lastStored: number): Promise<void> {
    const { context, before, onLostWrites } = this.options;
    if (context.blobs.isSingleCopy !== true) return;
    const id = segmentBlobId(segmentOfRun(before.id, run, unusable));
    const wasStored =
      unusable <= lastStored - uploadWindow || (await hasOnlySpares(context.blobs, id));
    if (!wasStored && !this.isJournalCut) return;
    if (onLostWrites === undefined) throw corruptFormat('flushed-writes-lost');
    await onLostWrites();
  }

  /** `end` follows the last whole write group before the first unusable segment. */
  private async prefixEnd(
    run: Run,
    headers: ReadonlyMap<number, SegmentHeader>,
    logs: readonly OldLog[],
  ): Promise<{ readonly end: number; readonly unusable: number }> {
    let previous: SegmentExtent | undefined;
    let end = run.first;
    let needed = run.first;
    for (let at = run.first; ; at++) {
      const segment = headers.get(at) ?? (await this.logged(run, at, logs));
      if (segment === undefined || !follows(segment.previous, previous))
        return { end, unusable: at };
      previous = extentOf(segment);
      this.entryCounts.set(at, previous.entries);
      if ('data' in segment) this.lastLogged = segment;
      needed = Math.max(needed, at + segment.together);
      if (at >= needed) end = at + 1;
    }
  }

  /** The headers of the open run's stored segments. There may be gaps near the end. */
  private async stored(
    run: Run,
  ): Promise<{ readonly found: ReadonlyMap<number, SegmentHeader>; readonly lastStored: number }> {
    const { blobs } = this.options.context;
    const byNumber = new Map<number, SegmentHeader>();
    const volume = this.options.before.id;
    const fence = { scope: volume, epoch: this.options.epoch };
    const find = async (number: number) => {
      const segment = segmentOfRun(volume, run, number);
      const exists = await blobs.fenced.exists(segmentBlobId(segment), fence);
      return exists ? await findSegmentHeader(blobs, segment) : undefined;
    };
    let lastStored = run.first - 1;
    for (let at = run.first; at <= lastStored + strayWindow; at += headersAtOnce) {
      const numbers = sequence(at, at + headersAtOnce);
      const headers = await Promise.all(numbers.map(find));
      for (const header of headers) {
        if (header === undefined) continue;
        byNumber.set(header.number, header);
        lastStored = header.number;
      }
    }
    return { found: byNumber, lastStored };
  }

  /** A segment from shared memory, or else the longer of its journal and its old log. */
  private async logged(
    run: Run,
    number: number,
    logs: readonly OldLog[],
  ): Promise<LoggedSegment | undefined> {
    const { context, before, ciphers, epoch } = this.options;
    if (this.lastLogged?.label.number === number) return this.lastLogged;
    const left = this.left.get(number)?.();
    if (left !== undefined) return left;
    const file = logs.find(({ label }) => label.number === number && label.epoch === run.epoch);
    const cipher = ciphers.of(before.id);
    const local = file && decodeLog(await context.oldLogs.read(file), cipher);
    const tail = segmentOfRun(before.id, run, number);
    const { batches, isCut } = await readReplicatedLog(context.blobs, { ...before, epoch }, tail);
    this.isJournalCut ||= isCut;
    const remote = decodeLog(batches, cipher);
    const longer = (remote?.entries.count ?? 0) > (local?.entries.count ?? 0);
    return longer ? remote : local;
  }

  /** A segment on a single device may become unreachable. The next open then omits it. */
  private async dataOf(header: SegmentHeader, { slice }: Run): Promise<Buffer> {
    const { context, ciphers } = this.options;
    const { volumeId, number } = header;
    try {
      return await readSegmentData(context.blobs, { ...header, slice }, ciphers.of(volumeId));
    } catch (cause) {
      if (!isFailure(cause, 'missing')) throw cause;
      throw segmentUnreachable(volumeId, number, cause);
    }
  }

  /** Uploads a recovered segment under our epoch, or queues it if the cluster is full. */
  private async adopt(
    number: number,
    {
      previous,
      entries,
      data,
      replacesBlob,
    }: Omit<RecoveredSegment, 'segment' | 'memory'> & { readonly data: Buffer },
  ): Promise<void> {
    const { context, before, epoch, ciphers } = this.options;
    const volumeId = before.id;
    // No write group is recorded: all of its segments are stored before the head names them.
    const header = {
      volumeId,
      number,
      epoch,
      dataBytes: data.length,
      previous,
      together: 0,
      entries,
    };
    const bytes = encodeSegmentHeader(header);
    const segment = this.loader.apply(
      { ...header, headerBytes: bytes.length },
      { slice: this.slice },
    );
    try {
      if (this.refused.length === 0) {
        const blocks = encodeBlocks(splitIntoBlocks(data), { number, epoch }, ciphers.of(volumeId));
        const chunks = segmentChunks(context.blobs, bytes, blocks);
        const options = { id: segment.blobId, fence: { scope: volumeId, epoch } };
        await context.blobs.put(chunks, options);
        await putSpareHeaders(context.blobs, chunks, options);
        return;
      }
    } catch (error) {
      if (!context.storeSpace.noteFailed(error)) throw error;
    }
    segment.durable = false;
    segment.buffer = segmentBufferFrom(data);
    this.refused.push({ segment, previous, entries, memory: segment.buffer, replacesBlob });
  }

  private async deleteStrays(run: Run, prefix: Prefix): Promise<void> {
    const { context, before, epoch: own } = this.options;
    const wasClosed = before.gateway === '' || this.options.continuation !== undefined;
    if (wasClosed && prefix.next === run.first) return;
    // The writer may have ended between the upload of a segment and the deletion of its journal.
    const recent = Math.max(run.first, prefix.lastStored - uploadWindow + 1);
    for (const number of sequence(recent, prefix.settled))
      await deleteReplicatedLog(context.blobs, segmentOfRun(before.id, run, number));
    const until = Math.max(prefix.next, prefix.lastStored + 1) + strayWindow + headersAtOnce;
    for (const number of sequence(prefix.settled, until)) {
      const segment = segmentOfRun(before.id, run, number);
      await deleteWithSpares(context.blobs, segmentBlobId(segment));
      if (before.durability === 'replicated') await deleteReplicatedLog(context.blobs, segment);
    }
    for (let epoch = run.epoch + 1; epoch < own; epoch++) {
      for (const number of sequence(run.first, until))
        await deleteWithSpares(context.blobs, segmentBlobId({ volume: before.id, number, epoch }));
    }
    await deleteStrayCheckpoint(this.options, run.epoch);
  }

  private async deleteDead(): Promise<void> {
    const { state, options } = this;
    const { context, pins } = options;
    for (const segment of this.dead) {
      if (segment.owner === undefined) {
        if (pins.needsSegment(segment.number, segment.death)) continue;
        await deleteWithSpares(context.blobs, segment.blobId);
      }
      state.segments.remove(segment, (cacheId) => context.cache.drop(cacheId));
    }
  }
}

function segmentUnreachable(volumeId: string, number: number, cause?: unknown): Failure {
  const sentence =
    'A segment became unreachable while the volume was being opened. Retry the request';
  return new Failure('unreachable', 'segment-away', sentence, {
    facts: { volumeId, number },
    cause,
  });
}

function emptyPrefix(first: number): Prefix {
  return { settled: first, next: first, previous: noExtent, lastStored: first - 1 };
}

function closedRun(last: Run | undefined, settled: number): Run[] {
  if (last === undefined || last.first === settled) return [];
  return [{ ...last, end: settled }];
}

/** The first segment of a run follows a segment that is known to be complete. */
function follows(claimed: SegmentExtent, seen: SegmentExtent | undefined): boolean {
  if (seen === undefined) return true;
  return claimed.entries === seen.entries && claimed.dataBytes === seen.dataBytes;
}

function extentOf(segment: SegmentHeader | LoggedSegment): SegmentExtent {
  const dataBytes = 'data' in segment ? segment.data.length : segment.dataBytes;
  return { entries: segment.entries.count, dataBytes };
}
