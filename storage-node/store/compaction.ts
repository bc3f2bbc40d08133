/**
 * Reclaims the space of dead records, one log file at a time.
 *
 * 1. The live records of the emptiest sealed file are appended to the log like any other change.
 *    The index decides liveness, except for records in `DeadRecords`.
 * 2. When all copies are durable and indexed, and the ledger shows nothing live in the file, the
 *    index is flushed.
 * 3. The file is removed from the ledger, then unlinked.
 *
 * A crash leaves the file, all the copies, or both, which are equivalent. Blob tombstones and purge
 * records are carried forward while an older file could hold what they deleted.
 */

import { type Clock, isFailure, type Logger, type StepOutcome } from '#common';
import type { IndexStore } from '../index/index-store.ts';
import { type Log, type LogFile, logHeaderBytes } from '../log/log.ts';
import { recordTypes } from '../log/record.ts';
import { type LogItem, walkLog } from '../log/walk-log.ts';
import type { Blobs } from './blobs/blobs.ts';
import type { Committer } from './committer.ts';
import type { Fences } from './fences.ts';
import type { Ledger } from './ledger.ts';
import { partsOf, type WalkedRecord } from './recovery.ts';
import { blobKeyOf, namedOf } from './replay.ts';
import type { RowPurger } from './row-purger.ts';
import type { Rows } from './rows/rows.ts';

/** The components that compaction and the scrub need to read and rewrite log records. */
export interface LogRecordParts {
  readonly log: Log;
  readonly index: IndexStore;
  readonly ledger: Ledger;
  readonly committer: Committer;
  readonly rows: Rows;
  readonly blobs: Blobs;
  readonly fences: Fences;
  readonly seed: number;
  readonly logger: Logger;
}

export interface CompactionOptions extends LogRecordParts {
  readonly purger: RowPurger;
  readonly clock: Clock;
  readonly liveFractionMax: () => number;
  readonly tailDeadBytesMin: () => number;
}

/** Requests wait while a step looks up its records. */
const stepBytes = 256 * 1024;

/** An unreadable file is retried after a second, and then with an eightfold backoff. */
const retryMsMin = 1000;
const retryMsMax = 86_400_000;

interface Walk {
  readonly file: LogFile;
  readonly isOldest: boolean;
  readonly isLive: boolean;
  readonly found: AsyncGenerator<LogItem>;
  /** Bytes of readable tombstones so far. */
  tombstones: number;
}

export class Compaction {
  private readonly options: CompactionOptions;
  private walk: Walk | undefined;
  private stepping: Promise<unknown> = Promise.resolve();
  /** Files that cannot be removed because of damage, with their `whyStuck` state at that time. */
  private readonly stuck = new Map<number, string>();
  /** Files to compact however full: they have harmless damage, or their removal was interrupted. */
  private readonly due = new Set<number>();
  /** Files whose read failed. A bad sector must not block the compaction of other files. */
  private readonly unreadable = new Map<
    number,
    { readonly retryMs: number; readonly untilMs: number }
  >();

  constructor(options: CompactionOptions) {
    this.options = options;
  }

  /**
   * Schedules a file whose damage affects no live record. An index rebuild could not know that, and
   * would treat the device as having lost data.
   */
  renew(file: number): void {
    this.due.add(file);
    this.options.log.leave(file);
  }

  /** Processes up to `stepBytes`, within about `msMax`. Concurrent calls are serialized. */
  step(msMax = Number.POSITIVE_INFINITY): Promise<StepOutcome> {
    const turn = this.stepping.then(() => this.takeStep(msMax));
    this.stepping = turn.catch(() => {});
    return turn;
  }

  private async takeStep(msMax: number): Promise<StepOutcome> {
    this.walk ??= this.begin();
    if (this.walk === undefined) {
      if (!this.isTailWorthEnding()) return 'idle';
      await this.options.committer.roll();
      return 'busy';
    }
    const { walk } = this;
    try {
      if (!(await this.advance(walk, msMax))) return 'busy';
    } catch (error) {
      await this.end(walk);
      throw error;
    }
    await this.end(walk);
    await this.finish(walk);
    return 'busy';
  }

  private async end(walk: Walk): Promise<void> {
    this.walk = undefined;
    await walk.found.return(undefined);
    await this.options.log.unpin(walk.file);
  }

  private begin(): Walk | undefined {
    const { log, ledger, committer, seed } = this.options;
    if (!committer.isIndexed) return undefined;
    const number = this.emptiest();
    const file = number === undefined ? undefined : log.pin(number);
    if (file === undefined) return undefined;
    const isDead = (offset: number) => ledger.dead.has(file.number, offset);
    const range = { from: logHeaderBytes, end: log.endOf(file.number), isDead };
    const isOldest = log.next() === file.number;
    // A file unknown to the ledger is not assumed empty: the index may have lost its entry.
    const isLive = !ledger.files.has(file.number) || this.bytesToCopy(file.number, isOldest) > 0;
    return { file, isOldest, isLive, found: walkLog(file.file, range, seed), tombstones: 0 };
  }

  /** On a full device the tail never fills, so its dead records would never be reclaimed. */
  private isTailWorthEnding(): boolean {
    const { log, committer, liveFractionMax, tailDeadBytesMin } = this.options;
    const { file, offset: bytes } = log.position;
    const liveBytes = this.bytesToCopy(file, file === log.next());
    const isWorth =
      bytes - liveBytes >= tailDeadBytesMin() && liveBytes <= bytes * liveFractionMax();
    return committer.isIndexed && isWorth;
  }

  private bytesToCopy(number: number, isOldest: boolean): number {
    const stats = this.options.ledger.find(number);
    return (stats?.live ?? 0) - (isOldest ? (stats?.tombstones ?? 0) : 0);
  }

  /** Skips only the tail, and stuck or unreadable files. */
  private emptiest(): number | undefined {
    const { log, ledger, clock } = this.options;
    const isEligible = (number: number) =>
      number !== log.tailNumber &&
      log.has(number) &&
      (this.unreadable.get(number)?.untilMs ?? 0) <= clock.monotonicMs() &&
      this.stuck.get(number) !== this.whyStuck(number);
    for (const number of this.due) if (isEligible(number)) return number;
    const liveFractionMax = this.options.liveFractionMax();
    // The tombstones of the oldest file are not copied, so the ledger ranks it too high.
    const oldest = log.next() ?? 0;
    const candidates = [oldest, ledger.files.findEmptiest(liveFractionMax, isEligible) ?? 0];
    const fractionOf = (number: number) =>
      this.bytesToCopy(number, number === oldest) / Math.max(1, log.endOf(number));
    return candidates
      .filter((number) => isEligible(number) && fractionOf(number) <= liveFractionMax)
      .sort((a, b) => fractionOf(a) - fractionOf(b))[0];
  }

  /** Changes when a retry may succeed: the scrub rewrote a record, or no older file is left. */
  private whyStuck(number: number): string {
    const { log, ledger } = this.options;
    return `${ledger.find(number)?.live} ${log.next() === number}`;
  }

  /** Copies the live records of the next range. True at the end of the file. */
  private async advance(walk: Walk, msMax: number): Promise<boolean> {
    if (!walk.isLive) return true;
    const { clock } = this.options;
    let untilMs: number | undefined;
    const copies: Promise<void>[] = [];
    let bytes = 0;
    let atEnd = false;
    while (bytes < stepBytes && (untilMs === undefined || clock.monotonicMs() < untilMs)) {
      const next = await this.next(walk);
      if (next.done === true) {
        atEnd = true;
        break;
      }
      // The time limit starts after the first read, whose wait delayed no request.
      untilMs ??= clock.monotonicMs() + msMax;
      if (next.value.kind === 'gap') continue;
      bytes += next.value.head.length;
      const copy = this.copyIfLive(walk, next.value);
      if (copy === undefined) continue;
      // Awaited below, but it may reject before that, or after the step has failed.
      copy.catch(() => {});
      copies.push(copy);
    }
    await Promise.all(copies);
    return atEnd;
  }

  private async next({ file, found }: Walk): Promise<IteratorResult<LogItem>> {
    try {
      return await found.next();
    } catch (error) {
      if (isFailure(error) && error.code === 'disk-error') {
        const last = this.unreadable.get(file.number);
        const retryMs = last === undefined ? retryMsMin : Math.min(8 * last.retryMs, retryMsMax);
        this.unreadable.set(file.number, {
          retryMs,
          untilMs: this.options.clock.monotonicMs() + retryMs,
        });
      }
      throw error;
    }
  }

  private copyIfLive(walk: Walk, record: WalkedRecord): Promise<void> | undefined {
    const { rows, blobs, fences, purger, committer } = this.options;
    const { head, offset } = record;
    const position = { file: walk.file.number, offset };
    switch (head.type) {
      case recordTypes.accept:
        return rows.copy(namedOf(head).key, position, partsOf(record));
      case recordTypes.promise:
        return rows.copyPromise(namedOf(head).key, position);
      case recordTypes.blobInline:
      case recordTypes.blobFile:
        return blobs.copy(blobKeyOf(head), position, partsOf(record).body);
      case recordTypes.blobDelete:
        walk.tombstones += head.length;
        return walk.isOldest ? undefined : blobs.copyTombstone(blobKeyOf(head));
      case recordTypes.fence:
        return fences.copy(head.partition, position, committer);
      case recordTypes.rowForget:
        walk.tombstones += head.length;
        return walk.isOldest ? undefined : purger.carry(namedOf(head), head);
      default:
        return undefined;
    }
  }

  private async finish(walk: Walk): Promise<void> {
    const { log, index, ledger, committer, logger } = this.options;
    const { number } = walk.file;
    await committer.settled();
    if (!committer.isIndexed) return;
    const stats = ledger.find(number);
    // A file is removed only when nothing refers to it. A rejected copy or an unreadable record
    // shows here. An unreadable tombstone keeps the file too, so that an index rebuild sees the
    // gap.
    const missesTombstones = !walk.isOldest && (stats?.tombstones ?? 0) > walk.tombstones;
    if (stats !== undefined && (stats.live > stats.tombstones || missesTombstones)) {
      this.stuck.set(number, this.whyStuck(number));
      logger.error({ file: number, live: stats.live }, 'a log file cannot be compacted');
      return;
    }
    await index.flush();
    this.due.add(number);
    await committer.note({
      stage: () => ledger.forget(number),
      publish: () => {},
      discard: () => {},
    });
    await log.remove(number);
    this.due.delete(number);
    this.stuck.delete(number);
    this.unreadable.delete(number);
  }
}
