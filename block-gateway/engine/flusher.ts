/**
 * FLUSH makes all earlier writes durable. Waiting requests share a round:
 *   1. Long writes seal their segment. The round waits for its upload, and for all earlier uploads.
 *   2. Each later segment appends its new data to its journal as one batch, on a quorum.
 *   3. The requests that were waiting when the round started are completed.
 * If the journal cannot be written, the round seals the open segment and waits for its upload.
 */

import { assert, isFailure } from '#common';
import { isFenced } from './head/head-row.ts';
import { type Batch, encodeJournalRecord } from './log/log-format.ts';
import type { PendingSegment } from './pending-segment.ts';
import type { SegmentCipher } from './segment-cipher.ts';
import { viewsOf } from './segments/segment-buffer.ts';
import type { SegmentListener } from './segments/segment-queue.ts';
import { hasLongData } from './segments/short-segments.ts';
import type { UploaderOptions } from './segments/uploader.ts';
import { sectorBytes } from './units.ts';

export interface FlusherOptions extends UploaderOptions {
  readonly cipher: SegmentCipher | undefined;
}

const arrivalWaitMsMax = 3;

export class Flusher implements SegmentListener {
  private readonly options: FlusherOptions;
  private round: Promise<void> | undefined;
  private next: Promise<void> | undefined;
  /** The value of `queue.writes` up to which all writes are durable. */
  private safe = 0;
  /** The value that `safe` gets when the running round succeeds. Infinite until it is fixed. */
  private goal = 0;
  /** Ends the round's wait for an upload. */
  private giveUp: (() => void) | undefined;
  rounds = 0;

  constructor(options: FlusherOptions) {
    this.options = options;
    options.queue.listen(this);
  }

  flush(): Promise<void> {
    if (this.safe === this.options.queue.writes) return Promise.resolve();
    if (this.round !== undefined && this.goal >= this.options.queue.writes) return this.round;
    if (this.next !== undefined) return this.next;
    if (this.round === undefined) return this.start();
    // The running round started before some of the writes that this FLUSH must cover.
    const next = this.round
      .catch(() => undefined)
      .then(() => {
        this.next = undefined;
        return this.start();
      });
    this.next = next;
    return next;
  }

  async idle(): Promise<void> {
    while (this.round !== undefined) await this.round.catch(() => undefined);
  }

  private start(): Promise<void> {
    const round = this.run().finally(() => {
      if (this.round === round) this.round = undefined;
    });
    this.round = round;
    return round;
  }

  private async run(): Promise<void> {
    const { queue } = this.options;
    // The other requests of the same read from a socket join this round.
    this.goal = Number.POSITIVE_INFINITY;
    await undefined;
    if (queue.isReserved) await this.awaitArrivals();
    const goal = queue.writes;
    this.goal = goal;
    const { isRefusing } = this.options.context.storeSpace;
    if (!isRefusing) queue.sealIfLong();
    queue.freeze();
    queue.pace.unflushedFrom = queue.newest + 1;
    this.rounds++;
    const logged = await this.writeLog(isRefusing);
    if (!logged) await this.drain();
    this.safe = Math.max(this.safe, goal);
  }

  /** Sealing now would make a shorter segment, and the arriving write would be copied twice. */
  private async awaitArrivals(): Promise<void> {
    const { queue, context } = this.options;
    const open = queue.unstored.at(-1);
    if (open === undefined || !hasLongData(open, context.settings.segmentBytes)) return;
    for (let waits = 0; waits < arrivalWaitMsMax && queue.isReserved; waits++) await queue.sleep(1);
  }

  /** Falls back to uploading. On a full cluster, journals what was to be uploaded. */
  private async drain(): Promise<void> {
    const { queue, context } = this.options;
    if (context.storeSpace.isRefusing && (await this.journalAll())) return;
    try {
      await queue.drain();
    } catch (error) {
      if (!isFailure(error, 'busy') || !(await this.journalAll())) throw error;
    }
  }

  private journalAll(): Promise<boolean> {
    this.options.queue.freeze();
    return this.writeLog(true);
  }

  /** False if some data could not be logged. `isFull` journals long batches too. */
  private async writeLog(isFull: boolean): Promise<boolean> {
    const dirty = this.options.queue.unstored.filter(
      ({ segment, isLogBroken, loggedEntries, entries }) =>
        !segment.durable && (isLogBroken || loggedEntries < entries.count),
    );
    const long = isFull ? undefined : dirty.findLast(({ skipsJournal }) => skipsJournal);
    const outcomes = await Promise.allSettled(
      dirty
        .filter(({ segment }) => long === undefined || segment.number >= long.segment.number)
        .map((pending) => (pending === long ? this.uploaded(pending) : this.writeBatch(pending))),
    );
    let complete = true;
    for (const outcome of outcomes) {
      if (outcome.status === 'fulfilled') complete &&= outcome.value;
      else complete = this.noteBroken(outcome.reason);
    }
    return complete;
  }

  /** Waits for all segments up to this segment. False as soon as a full cluster rejects any. */
  private uploaded({ segment }: PendingSegment): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.giveUp = () => resolve(false);
      this.options.queue.durable(segment.number).then(() => resolve(true), reject);
    });
  }

  onFull(): void {
    this.giveUp?.();
  }

  private noteBroken(error: unknown): false {
    if (!isFailure(error) || error.kind === 'bug') throw error;
    if (isFenced(error)) {
      this.options.queue.lose(error);
      throw error;
    }
    return false;
  }

  /** False if the segment has no usable log. */
  private async writeBatch(pending: PendingSegment): Promise<boolean> {
    const { volumeId, epoch, cipher } = this.options;
    if (pending.isLogBroken) return false;
    pending.logging = true;
    try {
      // Invariant: a write group is frozen before any of its segments is logged.
      assert(!pending.segment.isOverwritable, 'logged data is never overwritten in place');
      // Invariant: nothing is logged until the head names this epoch's run (`log/backlog.ts`).
      assert(!pending.isRecovered, 'a recovered segment is never logged again');
      const { entries, previous, together } = pending;
      const from = pending.loggedEntries;
      const until = entries.count;
      const dataOffset = pending.loggedBytes;
      const plain = viewsOf(pending.buffer, dataOffset, pending.usedBytes);
      const { number } = pending.segment;
      const data =
        cipher === undefined
          ? plain
          : [
              cipher.encryptBatch(
                Buffer.concat(plain),
                { number, epoch },
                dataOffset / sectorBytes,
              ),
            ];
      const batch: Batch = {
        volumeId,
        number,
        epoch,
        index: pending.logBatches,
        previous,
        together,
        entries,
        from,
        until,
        dataOffset,
        data,
      };
      pending.logBatches++;
      pending.loggedEntries = until;
      pending.loggedBytes = pending.usedBytes;
      await this.replicate(pending, batch);
      return true;
    } catch (error) {
      pending.isLogBroken = true;
      throw error;
    } finally {
      pending.logging = false;
      this.releaseLog(pending);
    }
  }

  private async replicate({ segment }: PendingSegment, batch: Batch): Promise<void> {
    const { blobs, log } = this.options.context;
    const { volumeId, epoch, index } = batch;
    try {
      const fence = { scope: volumeId, epoch };
      await blobs.fenced.append(segment.blobId, index, encodeJournalRecord(batch), fence);
    } catch (error) {
      log.warn({ err: error, volumeId }, 'could not replicate the write log');
      throw error;
    }
  }

  onStored(pending: PendingSegment): void {
    this.releaseLog(pending);
  }

  /** Releases the segment's journal once the segment is stored. */
  private releaseLog(pending: PendingSegment): void {
    if (pending.segment.durable && !pending.logging) this.deleteBatches(pending);
  }

  private deleteBatches(pending: PendingSegment): void {
    const { context, volumeId } = this.options;
    const count = pending.logBatches;
    if (count === 0) return;
    pending.logBatches = 0;
    const { number, blobId } = pending.segment;
    context.blobs.fenced.trim(blobId, count).catch((error: unknown) => {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      // The segment is stored, so its journal is unused. Recovery or deletion removes the journal.
      context.log.warn(
        { err: error, volumeId, number },
        'could not delete replicated write-log batches',
      );
    });
  }
}
