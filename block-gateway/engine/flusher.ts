/**
 * FLUSH makes all earlier writes durable. Waiting requests share a round:
 *   1. Each unstored segment appends its new data to its log file as one batch.
 *   2. Each batch is synced. With `replicated`, it goes to a journal on a quorum instead,
 *      unless it fills half a segment: then the segment is sealed and uploaded.
 *   3. The requests that were waiting when the round started are completed.
 * If the log cannot be written, the round seals the open segment and waits for its upload.
 */

import { assert, Failure, isFailure } from '#common';
import { isFenced } from './head/head-row.ts';
import { writeBatchSynced } from './log/batch-writer.ts';
import {
  type Batch,
  batchBytes,
  encodeBatchHeader,
  encodeJournalRecord,
} from './log/log-format.ts';
import type { PendingSegment } from './pending-segment.ts';
import type { SegmentCipher } from './segment-cipher.ts';
import { viewsOf } from './segments/segment-buffer.ts';
import type { SegmentListener } from './segments/segment-queue.ts';
import type { UploaderOptions } from './segments/uploader.ts';
import { sectorBytes } from './units.ts';

export interface FlusherOptions extends UploaderOptions {
  readonly cipher: SegmentCipher | undefined;
}

export class Flusher implements SegmentListener {
  private readonly options: FlusherOptions;
  private round: Promise<void> | undefined;
  private next: Promise<void> | undefined;
  private logBroken = false;
  /** The value of `queue.writes` up to which all writes are durable. */
  private safe = 0;
  /** The value that `safe` gets when the running round succeeds. */
  private goal = 0;
  rounds = 0;

  constructor(options: FlusherOptions) {
    this.options = options;
    options.queue.listen(this);
  }

  flush(): Promise<void> {
    if (this.safe === this.options.queue.writes) return Promise.resolve();
    if (this.round !== undefined && this.goal === this.options.queue.writes) return this.round;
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
    const goal = queue.writes;
    this.goal = goal;
    const { isRefusing } = this.options.context.storeSpace;
    const newest = queue.unstored.at(-1);
    if (!isRefusing && newest !== undefined && isCheaperToUpload(newest)) queue.seal();
    else queue.freeze();
    queue.pace.unflushedFrom = queue.newest + 1;
    this.rounds++;
    const logged = await this.writeLog(isRefusing);
    if (!logged) await this.drain();
    this.safe = Math.max(this.safe, goal);
  }

  /** Falls back to uploading. On a full cluster, retries the log, which may have had no file. */
  private async drain(): Promise<void> {
    const { queue } = this.options;
    try {
      await queue.drain();
    } catch (error) {
      if (!isFailure(error, 'busy')) throw error;
      queue.freeze();
      if (!(await this.writeLog(true))) throw error;
    }
  }

  /** False if some data could not be logged. `isPatient` waits for new log files. */
  private async writeLog(isPatient: boolean): Promise<boolean> {
    const dirty = this.options.queue.unstored.filter(
      ({ segment, isLogBroken, loggedEntries, entries }) =>
        !segment.durable && (isLogBroken || loggedEntries < entries.count),
    );
    const outcomes = await Promise.allSettled(
      dirty.map((pending) =>
        !isPatient && isCheaperToUpload(pending)
          ? this.uploaded(pending)
          : this.writeBatch(pending, isPatient),
      ),
    );
    let complete = true;
    for (const outcome of outcomes) {
      if (outcome.status === 'fulfilled') complete &&= outcome.value;
      else complete = this.noteBroken(outcome.reason);
    }
    return complete;
  }

  private async uploaded({ segment }: PendingSegment): Promise<boolean> {
    await this.options.queue.durable(segment.number).catch(failReplication);
    return true;
  }

  private noteBroken(error: unknown): false {
    if (!isFailure(error) || error.kind === 'bug') throw error;
    if (isFenced(error)) {
      this.options.queue.lose(error);
      throw error;
    }
    if (error instanceof ReplicationFailure) return false;
    // After a failed sync the disk's content is unknown, so the log is not used again (Rebello et
    // al., "Can Applications Recover from fsync Failures?", 2020).
    this.logBroken = true;
    const { context, volumeId } = this.options;
    context.log.error(
      { err: error, volumeId },
      'write log failed; FLUSH now waits for segment uploads',
    );
    return false;
  }

  /** False if the segment has no usable log. */
  private async writeBatch(pending: PendingSegment, isPatient: boolean): Promise<boolean> {
    const { context, volumeId, epoch, cipher } = this.options;
    if (pending.isLogBroken) return false;
    pending.logging = true;
    try {
      if (!pending.replicated) {
        if (this.logBroken) return false;
        pending.logFile ??= await context.logFiles.acquire(isPatient);
        if (pending.logFile === undefined) return false;
      }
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
      const position = pending.logPosition;
      pending.logPosition += batchBytes(until - from, pending.usedBytes - dataOffset);
      pending.logBatches++;
      pending.loggedEntries = until;
      pending.loggedBytes = pending.usedBytes;
      const { logFile } = pending;
      if (logFile === undefined) await this.replicate(pending, batch);
      else {
        const chunks = [encodeBatchHeader(batch), ...data];
        const isObsolete = () => pending.segment.durable;
        await writeBatchSynced(logFile, { chunks, position, isObsolete });
      }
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
      failReplication(error);
    }
  }

  onStored(pending: PendingSegment): void {
    this.releaseLog(pending);
  }

  /** Releases the segment's log file or journal once it is stored. */
  private releaseLog(pending: PendingSegment): void {
    if (!pending.segment.durable || pending.logging) return;
    if (pending.replicated) this.deleteBatches(pending);
    if (pending.logFile === undefined) return;
    this.options.context.logFiles.release(pending.logFile);
    pending.logFile = undefined;
  }

  private deleteBatches(pending: PendingSegment): void {
    const { context, volumeId } = this.options;
    const count = pending.logBatches;
    if (count === 0) return;
    pending.logBatches = 0;
    const { number, blobId } = pending.segment;
    context.blobs.fenced.trim(blobId, count).catch((error: unknown) => {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      // The segment is stored, so its journal is unused. Recovery or deletion removes it.
      context.log.warn(
        { err: error, volumeId, number },
        'could not delete replicated write-log batches',
      );
    });
  }
}

/** Journaled data is sent again with its segment. */
function isCheaperToUpload({
  replicated,
  usedBytes,
  loggedBytes,
  capacityBytes,
}: PendingSegment): boolean {
  return replicated && usedBytes - loggedBytes > capacityBytes / 2;
}

function failReplication(error: unknown): never {
  if (!isFailure(error) || error.kind === 'bug' || isFenced(error)) throw error;
  throw new ReplicationFailure(error);
}

/** The storage nodes rejected a batch, so FLUSH waits for the segment's upload instead. */
class ReplicationFailure extends Failure {
  constructor(cause: Failure) {
    super(cause.kind, cause.code, cause.message, { cause });
  }
}
