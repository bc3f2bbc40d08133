/**
 * Reclaims the space of dead records, one log file at a time.
 *
 * 1. The space for the live records of the emptiest sealed file is claimed.
 * 2. They are appended to the log like any other change. The index decides liveness, except for
 *    records in `DeadRecords`.
 * 3. When all copies are durable and indexed, and the ledger shows nothing live in the file, the
 *    index is flushed.
 * 4. The file is removed from the ledger, then unlinked.
 *
 * A file whose copies do not fit is compacted in pieces from its end, and truncated after each. It
 * is first read for a plan of the cuts, whose live bytes must agree with the ledger.
 *
 * A crash leaves the records, their copies, or both, which are equivalent. Blob tombstones and
 * purge records are carried forward while an older record could hold what they deleted.
 */

import { type Clock, isFailure, type StepOutcome } from '#common';
import { logHeaderBytes } from '../../log/log.ts';
import { type LogItem, walkLog } from '../../log/walk-log.ts';
import type { CompactionSpace, Space } from '../../space/space.ts';
import { Churn } from './churn.ts';
import { CutPlan, type Stretch } from './cut-plan.ts';
import {
  FileChoice,
  gainBytesMin,
  liveFractionOfFull,
  liveFractionOfTight,
} from './file-choice.ts';
import { copyIfLive, isLive, isTombstone, type LiveRecordParts } from './live-records.ts';

export interface CompactionOptions extends LiveRecordParts {
  readonly clock: Clock;
  readonly space: Space;
  readonly compactBelowFraction: number;
  readonly logFileBytes: number;
}

/** Requests wait while a step looks up its records. */
const stepBytes = 256 * 1024;
/** A step that copies nothing reads more, since large records cost it few lookups. */
const planStepBytes = 4 * 1024 * 1024;
const planStepRecords = 256;
/** Waiting writers get space after each piece. */
const pieceBytesMax = 32 * 1024 * 1024;
/** The tail's records are the youngest, and many that are live would die soon after their copy. */
const tailLiveFractionMax = 1 / 4;

/** A pass over a range of a file, which takes many steps. */
interface Walk {
  readonly file: number;
  readonly from: number;
  /** Absent for a walk that copies nothing. */
  readonly claim?: CompactionSpace;
  /** Absent if the range need not be read. */
  readonly visit: ((item: LogItem) => Promise<void> | undefined) | undefined;
  readonly finish: () => Promise<void>;
}

export class Compaction {
  readonly churn: Churn;
  private readonly options: CompactionOptions;
  private readonly choice: FileChoice;
  private walk: (Walk & { readonly found: AsyncGenerator<LogItem> }) | undefined;
  private plan: CutPlan | undefined;
  /** A file that is cut in the ledger, and not truncated yet. */
  private overlong: number | undefined;
  private stepping: Promise<unknown> = Promise.resolve();
  /** The last step failed, or found no space although no other compaction had claimed any. */
  private isStalled = false;
  /** The tail was mostly dead at the last review. */
  private deadTail: number | undefined;

  constructor(options: CompactionOptions) {
    this.options = options;
    this.choice = new FileChoice(options);
    this.churn = new Churn(options.ledger);
  }

  /** Called once a minute, which also limits how often a tail is sealed early. */
  review(): void {
    const { choice } = this;
    const { file, offset: bytes } = this.options.log.position;
    const liveBytes = choice.bytesToCopy(file);
    const isDead = liveBytes <= bytes * tailLiveFractionMax && bytes >= 4 * choice.slackBytes;
    this.deadTail = isDead ? file : undefined;
    this.churn.review();
  }

  /**
   * Schedules a file whose damage affects no live record. An index rebuild could not know that, and
   * would treat the device as having lost data.
   */
  renew(file: number): void {
    this.choice.due.add(file);
    this.options.log.leave(file);
  }

  /** Whether compaction would free space on a full disk. */
  get canReclaim(): boolean {
    if (this.isStalled) return false;
    // A write that another store refuses must not wait for files that this store will not compact.
    const isFull = this.options.space.pressure === 1;
    const fractionMax = isFull ? liveFractionOfFull : liveFractionOfTight;
    const hasFile = this.choice.emptiest(fractionMax) !== undefined;
    return hasFile || this.walk !== undefined || this.isTailWorthEnding(1, fractionMax);
  }

  /** Processes up to `stepBytes`, within about `msMax`. Concurrent calls are serialized. */
  step(msMax = Number.POSITIVE_INFINITY): Promise<StepOutcome> {
    const outcome = this.stepping.then(() => this.takeStep(msMax));
    this.stepping = outcome.catch(() => {
      this.isStalled = true;
    });
    return outcome;
  }

  /** Gives up the walk in progress, and its claim. No step follows. */
  async close(): Promise<void> {
    await this.stepping;
    this.walk?.claim?.end();
    await this.walk?.found.return(undefined);
    this.walk = undefined;
  }

  private async takeStep(msMax: number): Promise<StepOutcome> {
    const { committer, space, log } = this.options;
    if (space.closed) return 'idle';
    this.isStalled = false;
    if (this.walk === undefined) {
      if (!committer.isIndexed) return 'idle';
      if (this.overlong !== undefined) await this.truncate(this.overlong);
      const file = this.nextFile();
      if (file === undefined) return 'idle';
      if (file === log.tailNumber) return await this.endTail();
      const next = await this.begin(file);
      if (next === undefined) {
        this.isStalled = !space.isClaimed;
        return 'idle';
      }
      this.walk = { ...next, found: this.read(next) };
    }
    const { walk } = this;
    let isOver = true;
    try {
      if (await walk.claim?.isLost()) return 'busy';
      isOver = await this.advance(walk, msMax);
      if (isOver) await walk.finish();
    } finally {
      if (isOver) {
        this.walk = undefined;
        walk.claim?.end();
        await walk.found.return(undefined);
      }
    }
    return 'busy';
  }

  /** The tail stands for the file that it becomes when it is sealed. */
  private nextFile(): number | undefined {
    const { space, log } = this.options;
    const emptiest = this.choice.emptiest(this.liveFractionAt(space.pressure));
    if (emptiest !== undefined) return emptiest;
    const { tailNumber } = log;
    if (this.deadTail === tailNumber || this.isTailWorthEnding(space.pressure)) return tailNumber;
    return this.churn.isOver ? this.choice.findSurplus() : undefined;
  }

  /** The less free space there is, the fuller the files that are compacted. */
  private liveFractionAt(pressure: number): number {
    const { compactBelowFraction: least } = this.options;
    if (pressure === 1) return Math.max(least, liveFractionOfFull);
    return least + Math.max(0, liveFractionOfTight - least) * pressure;
  }

  /** On a full or idle device the tail never fills, so its dead records would stay. */
  private async endTail(): Promise<StepOutcome> {
    const { committer, space } = this.options;
    await space.makeRoom(0);
    await committer.roll();
    return 'busy';
  }

  /** With plenty of space, sealing is worthwhile only if it doubles the free space. */
  private isTailWorthEnding(pressure: number, fractionMax = this.liveFractionAt(pressure)) {
    const { log, space, logFileBytes } = this.options;
    const { file, offset: bytes } = log.position;
    const liveBytes = this.choice.bytesToCopy(file);
    const worthBytes = Math.max(
      logFileBytes / 256,
      gainBytesMin,
      pressure > 0 ? 0 : space.freeBytes,
    );
    return bytes - liveBytes >= worthBytes && liveBytes <= bytes * fractionMax;
  }

  /** Undefined while there is no space to claim. */
  private async begin(emptiest: number): Promise<Walk | undefined> {
    const { space } = this.options;
    await space.refresh();
    if (this.choice.bytesToCopy(emptiest) <= space.offerBytes) return this.beginWhole(emptiest);
    // Another compaction is about to give back its claim, and more.
    if (space.isClaimed) return undefined;
    const { plan } = this;
    const fractionMax = this.liveFractionAt(space.pressure);
    if (
      plan === undefined ||
      (plan.file !== emptiest && !this.choice.qualifies(plan.file, fractionMax))
    )
      return this.beginPlan(emptiest);
    const piece = plan.lastPiece(Math.min(space.offerBytes, pieceBytesMax));
    return piece.from > logHeaderBytes ? this.beginPiece(plan, piece) : this.beginWhole(plan.file);
  }

  private async beginWhole(file: number): Promise<Walk | undefined> {
    const { log, ledger, space } = this.options;
    const isOldest = log.next() === file;
    const liveBytes = this.choice.bytesToCopy(file);
    const claim = await space.claim(Math.max(0, liveBytes));
    if (claim === undefined) return undefined;
    let tombstoneBytes = 0;
    const visit = (item: LogItem) => {
      if (item.kind === 'gap') return undefined;
      if (isTombstone(item.head)) {
        tombstoneBytes += item.head.length;
        if (isOldest) return undefined;
      }
      return copyIfLive(this.options, file, item);
    };
    // A file unknown to the ledger is not assumed empty: the index may have lost its entry.
    const isEmpty = ledger.files.has(file) && liveBytes <= 0;
    const finish = () => this.remove(file, isOldest ? Number.POSITIVE_INFINITY : tombstoneBytes);
    return { file, from: logHeaderBytes, claim, visit: isEmpty ? undefined : visit, finish };
  }

  private async remove(file: number, readTombstoneBytes: number): Promise<void> {
    const { log, index, ledger, committer, space } = this.options;
    await committer.settled();
    if (!committer.isIndexed) return;
    const stats = ledger.find(file);
    // A file is removed only when nothing refers to it. A rejected copy or an unreadable record
    // shows here. An unreadable tombstone keeps the file too, so that an index rebuild sees the
    // gap.
    if (stats && (stats.live > stats.tombstones || stats.tombstones > readTombstoneBytes))
      return this.giveUp(file);
    await index.flush();
    this.choice.due.add(file);
    await this.record(() => ledger.forget(file));
    await log.remove(file);
    this.choice.forget(file);
    await space.refreshAnew();
  }

  private async beginPlan(file: number): Promise<Walk> {
    const { log, ledger, committer } = this.options;
    this.plan = undefined;
    // A crash may have come between a cut in the ledger and the truncation.
    if ((await log.measure(file)) > log.endOf(file)) await this.truncate(file);
    const plan = new CutPlan(file, log.endOf(file));
    const { refusals } = committer;
    const liveBefore = ledger.find(file)?.live;
    const visit = async (item: LogItem) => {
      const stretch = plan.stretchAt(item.offset);
      if (item.kind === 'gap') stretch.gapBytes += item.length;
      else if (await isLive(this.options, item.head, { file, offset: item.offset })) {
        stretch.liveBytes += item.head.length;
        if (isTombstone(item.head)) stretch.tombstoneBytes += item.head.length;
      }
    };
    const finish = async () => {
      if (!(await this.isSettledSince(refusals))) return;
      const { live = 0, tombstones = 0 } = ledger.find(file) ?? {};
      const { liveBytes, tombstoneBytes, gapBytes } = plan.whole;
      // The ledger knows of a record that the log or the index does not show.
      if (live > liveBytes || tombstones > tombstoneBytes) return this.giveUp(file);
      // Records that died meanwhile could make up for a live record in a gap.
      if (gapBytes === 0 || live === liveBefore) this.plan = plan;
    };
    return { file, from: logHeaderBytes, visit, finish };
  }

  private async beginPiece(plan: CutPlan, piece: Stretch): Promise<Walk | undefined> {
    const { committer, space } = this.options;
    const { file } = plan;
    const claim = await space.claim(piece.liveBytes);
    if (claim === undefined) return undefined;
    const { refusals } = committer;
    let gapBytes = 0;
    const visit = (item: LogItem) => {
      if (item.kind === 'record') return copyIfLive(this.options, file, item);
      gapBytes += item.length;
      return undefined;
    };
    const finish = async () => {
      if (gapBytes > piece.gapBytes) this.plan = undefined;
      else if (await this.isSettledSince(refusals)) await this.cut(plan, piece);
    };
    return {
      file,
      from: piece.from,
      claim,
      visit: piece.liveBytes > 0 ? visit : undefined,
      finish,
    };
  }

  private async cut(plan: CutPlan, { from, tombstoneBytes }: Stretch): Promise<void> {
    const { log, ledger, committer } = this.options;
    const { file } = plan;
    await committer.note({
      stage: () => ledger.cut({ file, offset: from }, tombstoneBytes),
      publish: () => {
        log.setSize(file, from);
        plan.cut(from);
        this.overlong = file;
      },
      discard: () => {},
    });
    await this.truncate(file);
  }

  private async truncate(file: number): Promise<void> {
    const { log, index, space } = this.options;
    await index.flush();
    await log.truncate(file);
    this.overlong = undefined;
    await space.refreshAnew();
  }

  /**
   * A record counts as dead once its successor is queued. That holds only if the successor was then
   * written and indexed, so no group may have been refused.
   */
  private async isSettledSince(refusals: number): Promise<boolean> {
    await this.record(() => {});
    return this.options.committer.refusals === refusals;
  }

  private record(stage: () => void): Promise<void> {
    return this.options.committer.note({ stage, publish: () => {}, discard: () => {} });
  }

  private giveUp(file: number): void {
    const { ledger, logger } = this.options;
    this.choice.noteStuck(file);
    logger.error({ file, live: ledger.find(file)?.live }, 'a log file cannot be compacted');
  }

  private async *read({ file: number, from }: Walk): AsyncGenerator<LogItem> {
    const { log, ledger, seed } = this.options;
    const file = log.pin(number);
    if (file === undefined) return;
    const isDead = (offset: number) => ledger.dead.has(number, offset);
    try {
      yield* walkLog(file.file, { from, end: log.endOf(number), isDead }, seed);
    } catch (error) {
      if (isFailure(error) && error.code === 'disk-error') this.choice.noteUnreadable(number);
      throw error;
    } finally {
      await log.unpin(file);
    }
  }

  /** Visits the next records. True at the end of the range. */
  private async advance(walk: NonNullable<Compaction['walk']>, msMax: number): Promise<boolean> {
    const { visit, claim, found } = walk;
    if (visit === undefined) return true;
    const { clock, ledger } = this.options;
    const liveBefore = ledger.find(walk.file)?.live ?? 0;
    const visits: Promise<void>[] = [];
    let untilMs: number | undefined;
    let [bytes, isOver] = [0, false];
    const hasRoom = () =>
      claim ? bytes < stepBytes : bytes < planStepBytes && visits.length < planStepRecords;
    while (hasRoom() && (untilMs === undefined || clock.monotonicMs() < untilMs)) {
      const next = await found.next();
      isOver = next.done === true;
      if (next.done === true) break;
      // The time limit starts after the first read, whose wait delayed no request.
      untilMs ??= clock.monotonicMs() + msMax;
      if (next.value.kind === 'record') bytes += next.value.head.length;
      const visited = visit(next.value);
      if (visited === undefined) continue;
      // Awaited below, but it may reject before that, or after the step has failed.
      visited.catch(() => {});
      visits.push(visited);
    }
    await Promise.all(visits);
    const movedBytes = Math.max(0, liveBefore - (ledger.find(walk.file)?.live ?? 0));
    claim?.spend(movedBytes);
    this.churn.noteMoved(movedBytes);
    return isOver;
  }
}
