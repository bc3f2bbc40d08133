/**
 * A store's background work: checkpoints, the ballast, compaction and the check of the index.
 *
 * 1. While the store is in use, the job takes a step every `upkeepIdleMs`, and more while there is
 *    work.
 * 2. A review, once a minute, removes the blob files that were not reused, and may seal the tail.
 * 3. When nothing has died for three reviews, the store frees all dead space above its limit.
 * 4. When nothing was written either, the job sleeps. A write wakes it, and so do many reads, the
 *    scrub and a shortage of space.
 */
import { type StepOutcome, startJob, type WakeableJob } from '#common';
import { isDiskFull } from '../space/space.ts';
import type { BackgroundPacer } from './background-pacer.ts';
import type { DeviceDependencies, DeviceParts } from './device-parts.ts';
import { IndexCheck } from './index-check.ts';
import { IndexCompaction } from './index-compaction.ts';
import { checkpoint } from './open-index.ts';

/** Multiplies pauses under client load, while dead bytes are below this share of free space. */
const servingPatience = 3;
const patientShare = 1 / 4;
/** While space is plentiful, one compaction step delays requests by at most this long. */
const stepMsMax = 1;
const reviewMs = 60_000;
/** A sleeping store still checks its files and the free space. */
const sleepMs = 600_000;
/**
 * The sleep of a store that could free space for the writers of other threads, which cannot wake
 * it.
 */
const lightSleepMs = 10_000;
/** At most a thirtieth of the time, which verifies 100 MB within a minute. */
const indexCheckPace = { restRatio: 30, idleMs: 15_000 };
/** Lookups do not verify checksums, so an index that is read this often is checked again. */
const readsPerCheck = 1000;
/**
 * Bytes of log between checkpoints. Their index entries stay in LevelDB's write-ahead log until a
 * checkpoint.
 */
const uncheckedBytesMax = 256 * 1024;

export class Upkeep {
  private readonly parts: DeviceParts;
  private readonly around: DeviceDependencies & { readonly backgroundPacer: BackgroundPacer };
  private readonly indexCompaction: IndexCompaction;
  private readonly jobs: WakeableJob[];
  private nextFileCheckMs = 0;
  private nextReviewMs: number;
  /** Whether the store was used since the last review, and between the last two reviews. */
  private isUsed = true;
  private wasUsed = true;
  private isAsleep = false;
  private reads = 0;

  constructor(
    parts: DeviceParts,
    around: DeviceDependencies & { readonly backgroundPacer: BackgroundPacer },
  ) {
    const { clock, logger: log, observers, folder: subject, settings, backgroundPacer } = around;
    const { index, ledger, committer } = parts;
    this.parts = parts;
    this.around = around;
    this.indexCompaction = new IndexCompaction(index, ledger);
    this.nextReviewMs = clock.monotonicMs() + reviewMs;
    committer.onCommit = this.wake;
    const step = (signal: AbortSignal) =>
      backgroundPacer.take(async () => (signal.aborted ? 'idle' : await this.step()), {
        clock,
        signal,
        restRatio: (outcome) => (outcome === 'busy' ? this.restRatio() : 0),
      });
    const idleMs = () => Math.max(settings.upkeepIdleMs, this.isAsleep ? this.sleepMs : 0);
    // `BackgroundPacer` does the pacing.
    const pace = { clock, log, observers, subject, restRatio: 0, idleMs };
    this.jobs = [startJob({ name: 'device-upkeep', step }, pace)];
    if (index.checkFiles === undefined) return;
    const check = new IndexCheck({
      checkFiles: index.checkFiles.bind(index),
      onDamage: around.onIndexDamage,
      isWanted: () => !this.isAsleep,
    });
    const checkMs = () => (this.isAsleep ? sleepMs : indexCheckPace.idleMs);
    this.jobs.push(startJob(check, { ...pace, ...indexCheckPace, idleMs: checkMs }));
  }

  readonly wake = (): void => {
    this.isUsed = true;
    if (!this.isAsleep) return;
    this.isAsleep = false;
    this.nextReviewMs = 0;
    this.parts.space.account.sleepers.delete(this.wake);
    for (const job of this.jobs) job.wake();
  };

  noteRead(): void {
    this.around.backgroundPacer.served();
    if (++this.reads % readsPerCheck === 0) this.wake();
  }

  /** When space is short, writers wait for compaction. Otherwise compaction yields to them. */
  restRatio(): number {
    const { space, log, ledger } = this.parts;
    const { backgroundPacer, settings } = this.around;
    const deadBytes = log.sizeBytes - ledger.liveBytes;
    const isPatient = backgroundPacer.isServing && deadBytes < space.freeBytes * patientShare;
    const patience = isPatient ? servingPatience : 1;
    return settings.compactionRestRatio * patience * (1 - space.pressure);
  }

  /** One step that frees space. Free blob files go first, as soon as space is short. */
  async reclaim(msMax?: number): Promise<StepOutcome> {
    const { space, slots, compaction } = this.parts;
    if (space.pressure > 0) for (const wake of space.account.sleepers) wake();
    if (space.pressure === 0 || slots.freeBytes === 0) return await compaction.step(msMax);
    await slots.shed();
    await space.refreshAnew();
    return 'busy';
  }

  async stop(): Promise<void> {
    await Promise.all(this.jobs.map((job) => job.stop()));
    this.parts.space.account.sleepers.delete(this.wake);
  }

  private get sleepMs(): number {
    const { isInWorker = false } = this.around;
    return isInWorker && this.parts.compaction.canReclaim ? lightSleepMs : sleepMs;
  }

  private async step(): Promise<StepOutcome> {
    const { space, slots, compaction } = this.parts;
    let outcome: StepOutcome | undefined;
    try {
      outcome = await this.work();
      return outcome;
    } catch (error) {
      // Compaction and the index free space only after they have written.
      if (isDiskFull(error)) {
        space.note(error);
        await space.releaseBallast();
      }
      throw error;
    } finally {
      space.canReclaim = !space.closed && (slots.freeBytes > 0 || compaction.canReclaim);
      this.isAsleep = outcome === 'idle' && this.isAtRest && !slots.hasSpares;
      if (this.isAsleep) space.account.sleepers.add(this.wake);
      else space.account.sleepers.delete(this.wake);
    }
  }

  private get isAtRest(): boolean {
    const { space, compaction } = this.parts;
    const isWell = space.pressure === 0 && space.state === 'ok';
    return !this.isUsed && !this.wasUsed && compaction.churn.isOver && isWell;
  }

  private async work(): Promise<StepOutcome> {
    const { committer, index, space, feed, log, ledger, slots } = this.parts;
    await this.checkFilesAtTimes();
    await this.reviewAtTimes();
    if (space.state === 'full' || space.isStale) await space.check();
    if (committer.sinceCheckpointBytes >= this.around.settings.checkpointBytes)
      return await this.checkpoint();
    const usedBytes = log.sizeBytes + ledger.counters.blobFileBytes + slots.freeBytes;
    if (space.needsBallast(usedBytes) && (await space.growBallast())) return 'busy';
    const outcome = await this.reclaim(space.pressure > 0 ? undefined : stepMsMax);
    if (feed.needsSweep) await feed.sweep();
    if (outcome === 'idle') await index.catchUp();
    if (feed.needsSweep || outcome !== 'idle') return 'busy';
    return this.parts.compaction.churn.isOver ? await this.shrink() : 'idle';
  }

  /** Frees the remaining space once the log is within its limit. */
  private async shrink(): Promise<StepOutcome> {
    const { committer, space } = this.parts;
    if (space.state !== 'ok') return 'idle';
    const isWritten = this.isUsed || this.wasUsed;
    if (!isWritten && committer.sinceCheckpointBytes > uncheckedBytesMax)
      return await this.checkpoint();
    if (this.indexCompaction.isDue) {
      await this.indexCompaction.step();
      return 'busy';
    }
    await space.trimBallast();
    return 'idle';
  }

  private async checkpoint(): Promise<StepOutcome> {
    const { committer, index, space } = this.parts;
    const { sinceCheckpointBytes } = committer;
    await space.makeRoom(0);
    await checkpoint(index, committer.lastBatch);
    // Only after success, so that a failed checkpoint is retried.
    committer.sinceCheckpointBytes -= sinceCheckpointBytes;
    return 'busy';
  }

  private async reviewAtTimes(): Promise<void> {
    const { compaction, slots, space } = this.parts;
    const nowMs = this.around.clock.monotonicMs();
    if (nowMs < this.nextReviewMs) return;
    this.nextReviewMs = nowMs + reviewMs;
    [this.wasUsed, this.isUsed] = [this.isUsed, false];
    compaction.review();
    await slots.shedUnused();
    await space.refreshAnew();
  }

  /** Does not check at every step, since compaction takes a thousand steps a second. */
  private async checkFilesAtTimes(): Promise<void> {
    const { clock, settings, isInWorker = false } = this.around;
    const nowMs = clock.monotonicMs();
    if (nowMs < this.nextFileCheckMs) return;
    // The first store notices a lost disk, and every write checks its own file.
    this.nextFileCheckMs = nowMs + settings.upkeepIdleMs * (isInWorker ? 10 : 1);
    const { guard, log, slots } = this.parts;
    await guard.check();
    await guard.checkSealed(log);
    await slots.prune();
  }
}
