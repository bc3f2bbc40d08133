/** Schedules, paces and resumes the passes of garbage collection (`../reclaim/DESIGN.md`). */

import {
  isFailure,
  type JobTracker,
  KeyedLocks,
  MemoryDisk,
  messageOf,
  type StepOutcome,
  trackJob,
} from '#common';
import type { WorkFolder } from '#common/work/line-file';
import type { Referrers } from '#quorum';
import type { ReplicatorSettings } from '../../settings.ts';
import { marksOf } from '../change-marks.ts';
import { checkDevices, isShortOfSpace, readEpoch } from '../reclaim/devices.ts';
import { type PassOutcome, type PassParts, type Rest, runPass } from '../reclaim/pass.ts';
import { Scratch } from '../reclaim/scratch.ts';
import { hasAnyWaited } from '../reclaim/suspects.ts';

export interface ReclaimParts extends Omit<PassParts, 'referrers' | 'scratch' | 'rest'> {
  /** If undefined, nothing is collected. */
  readonly referrers: Referrers | undefined;
  /** For the files of a pass; by default they are kept in memory. */
  readonly scratch?: WorkFolder | undefined;
}

export interface ReclaimProgress {
  readonly passes: number;
  /** The time since the start of the last complete pass. */
  readonly lagMs: number | undefined;
  /** All unreferenced blobs, including the condemned and the due ones. */
  readonly suspects: number;
  /** The bytes that all copies of the suspects take. */
  readonly suspectBytes: number;
  /** Orphans that are kept for `orphanKeepMs`, in case a row needs them after all. */
  readonly condemned: number;
  /** Orphans that were due for deletion, but remain because of `report` mode or a failure. */
  readonly due: number;
  readonly mode: ReplicatorSettings['reclaim'];
  /** Why the last attempt freed nothing. */
  readonly blocked: string | undefined;
}

/** An interrupted pass is resumed after this long, or after `reclaimEveryMs` if that is shorter. */
const resumeMsMax = 60_000;
const workMsMin = 10;
const restMsMax = 60_000;

export class Reclaim {
  /** Why the last pass freed nothing, unless it only waits for a device or a ring change. */
  lastError: unknown;
  private readonly parts: ReclaimParts;
  private readonly scratch: Scratch;
  private readonly lock = new KeyedLocks();
  private readonly jobs: { readonly blobs: JobTracker; readonly tombstones: JobTracker };
  private isLoaded = false;
  private isVerified = false;
  private running: ReturnType<typeof runPass> | undefined;
  private signal: AbortSignal | undefined;
  private workingSinceMs = 0;
  /** Since when the current pass has been interrupted, and for how long before that. */
  private interruptedMs: number | undefined;
  private waitedMs = 0;
  private nextPassMs: number;
  private passes = 0;
  private wholeSinceMs: number | undefined;
  private blocked: string | undefined;
  private refusal: unknown;
  private purgedBefore = 0;
  private lastRest: Rest | undefined;

  constructor(parts: ReclaimParts) {
    this.parts = parts;
    const folder = parts.scratch ?? { disk: new MemoryDisk(), path: '/garbage' };
    this.scratch = new Scratch(folder, parts);
    this.jobs = {
      blobs: trackJob(parts.observers, { name: 'garbage collection' }),
      tombstones: trackJob(parts.observers, { name: 'tombstone purging' }),
    };
    // The first pass is delayed, so that it does not compete with startup.
    this.nextPassMs = parts.clock.monotonicMs() + parts.settings.reclaimEveryMs;
  }

  progress(): ReclaimProgress {
    const { passes, wholeSinceMs, blocked } = this;
    const { clock, settings } = this.parts;
    const { state } = this.scratch;
    const lagMs = wholeSinceMs === undefined ? undefined : clock.monotonicMs() - wholeSinceMs;
    const due = (state.due?.lines ?? 0) - (state.pass?.sweptBlobs ?? 0);
    const suspects = (state.suspects?.lines ?? 0) + due;
    const condemned = state.summary?.condemned ?? 0;
    const counts = { suspects, suspectBytes: state.summary?.bytes ?? 0, condemned, due };
    return { passes, lagMs, ...counts, mode: settings.reclaim, blocked };
  }

  /** Works until the next checkpoint. */
  step(signal: AbortSignal): Promise<StepOutcome> {
    return this.lock.within('', () => this.advance(signal, false));
  }

  /** Runs one pass now, or the rest of an interrupted one. */
  pass(signal: AbortSignal): Promise<void> {
    return this.lock.within('', async () => {
      while ((await this.advance(signal, true)) === 'busy');
    });
  }

  /** Call when another member collects. The scratch files may be stale at the next takeover. */
  standBy(): void {
    this.isVerified = false;
    this.lastRest = undefined;
    this.jobs.blobs.close();
    this.jobs.tombstones.close();
  }

  private async advance(signal: AbortSignal, isForced: boolean): Promise<StepOutcome> {
    const { clock, settings, referrers } = this.parts;
    if (referrers === undefined || settings.reclaim === 'off') return 'idle';
    const isDue = () => isForced || clock.monotonicMs() >= this.nextPassMs;
    this.signal = signal;
    this.workingSinceMs = clock.monotonicMs();
    try {
      if (!this.isLoaded && (this.blocked === undefined || isDue())) await this.load();
      if (this.running === undefined && !isDue()) return 'idle';
      if (!isForced && (await this.isNeedless())) return await this.skip();
      this.lastRest = undefined;
      if (!this.isVerified) await this.verify();
      this.waitedMs += this.workingSinceMs - (this.interruptedMs ?? this.workingSinceMs);
      this.interruptedMs = undefined;
      const { scratch } = this;
      this.running ??= runPass({ ...this.parts, referrers, scratch, rest: () => this.rest() });
      const step = await this.running.next();
      if (step.done === true) this.finish(step.value);
      this.setBlocked(this.refusal);
      return step.done === true ? 'idle' : 'busy';
    } catch (error) {
      await this.interrupt(error);
      if (signal.aborted || !isFailure(error)) throw error;
      this.setBlocked(error);
      return 'idle';
    } finally {
      this.reportJobs();
    }
  }

  /** Whether a pass would find what the last pass found, and could do no more about it. */
  private async isNeedless(): Promise<boolean> {
    const { clock, layout, settings } = this.parts;
    const { lastRest, scratch } = this;
    const { state } = scratch;
    if (lastRest === undefined || state.tombstones.length > 0 || state.missingOwners) return false;
    // The tombstones of one day become old enough to purge within a day, and share a pass.
    if (clock.earliestUs() >= lastRest.ripeUs + (settings.tombstoneAgeMs * 1000) / 7) return false;
    const statuses = await checkDevices(layout);
    const pass = { startedMs: scratch.runningMs(), isShortOfSpace: statuses.some(isShortOfSpace) };
    return marksOf(layout, statuses) === lastRest.marks && !hasAnyWaited(state, pass, settings);
  }

  private async skip(): Promise<StepOutcome> {
    const { clock, settings } = this.parts;
    // The suspects' ages count running time, which a restart must not lose.
    if (this.scratch.state.suspects !== undefined) await this.scratch.save();
    this.setBlocked(undefined);
    this.passes += 1;
    this.wholeSinceMs = clock.monotonicMs();
    this.nextPassMs = this.wholeSinceMs + settings.reclaimEveryMs;
    return 'idle';
  }

  private async load(): Promise<void> {
    await this.scratch.load();
    this.isLoaded = true;
    if (this.scratch.state.pass !== undefined)
      this.nextPassMs = Math.min(this.nextPassMs, this.parts.clock.monotonicMs() + resumeMsMax);
  }

  /**
   * The devices store the epoch of the last pass. Another epoch means that the data folder or the
   * devices were restored, or that another member has collected. Only the blobs' ages stay
   * valid.
   */
  private async verify(): Promise<void> {
    const { layout, log } = this.parts;
    this.running = undefined;
    await this.scratch.rollBack();
    await checkDevices(layout);
    const { state } = this.scratch;
    if ((await readEpoch(layout)) !== state.epoch) {
      if (state.pass !== undefined) log.info('the interrupted garbage collection pass is outdated');
      delete state.pass;
      delete state.missingOwners;
      Object.assign(state, { isStale: true, tombstones: [] });
      await this.scratch.save();
    }
    this.isVerified = true;
  }

  private finish({ startedMs, refusal, rest }: PassOutcome): void {
    const { clock, settings } = this.parts;
    this.lastRest = rest;
    const tookMs = this.scratch.runningMs() - startedMs;
    // Waiting for a device or a ring change does not count as work, and adds no pause.
    const restMs = Math.min(2 * (tookMs - this.waitedMs), settings.reclaimPassTargetMs - tookMs);
    this.waitedMs = 0;
    this.nextPassMs = clock.monotonicMs() + Math.max(settings.reclaimEveryMs, restMs);
    this.running = undefined;
    this.refusal = refusal;
    if (refusal !== undefined) return;
    this.passes += 1;
    this.wholeSinceMs = clock.monotonicMs() - tookMs;
  }

  private async interrupt(error: unknown): Promise<void> {
    const { clock, settings } = this.parts;
    this.running = undefined;
    if (this.isLoaded) await this.scratch.rollBack(error);
    if (this.scratch.state.pass !== undefined) this.interruptedMs ??= clock.monotonicMs();
    const isResumed = this.scratch.state.pass !== undefined || this.isWait(error);
    const waitMs = Math.min(settings.reclaimEveryMs, isResumed ? resumeMsMax : Infinity);
    this.nextPassMs = clock.monotonicMs() + waitMs;
  }

  /** Devices and ring changes are reported elsewhere. */
  private isWait(error: unknown): boolean {
    if (!isFailure(error) || this.scratch.isAbout(error)) return false;
    return error.code === 'reclaim-waits' || error.kind === 'unreachable';
  }

  private setBlocked(error: unknown): void {
    const reason = error === undefined ? undefined : messageOf(error);
    if (reason !== undefined && reason !== this.blocked)
      this.parts.log.info({ reason }, 'garbage collection is waiting');
    this.blocked = reason;
    this.lastError = this.isWait(error) ? undefined : error;
  }

  /**
   * Pauses for `reclaimRestRatio` times the working time. The ratio is at most 1 while the pass is
   * behind schedule.
   */
  private async rest(): Promise<void> {
    const { clock, settings } = this.parts;
    this.signal?.throwIfAborted();
    const workedMs = clock.monotonicMs() - this.workingSinceMs;
    if (workedMs < workMsMin) return;
    const ratio = Math.min(settings.reclaimRestRatio, this.isBehind() ? 1 : Infinity);
    await clock.sleep(Math.min(workedMs * ratio, restMsMax), this.signal);
    this.workingSinceMs = clock.monotonicMs();
  }

  /** A tenth of the target is reserved for a slow start, and a tenth for the last phases. */
  private isBehind(): boolean {
    const { pass } = this.scratch.state;
    if (pass === undefined) return false;
    const share = 0.1 + 0.8 * Math.min(1, pass.done / Math.max(1, pass.total));
    return (
      this.scratch.runningMs() - pass.startedMs > this.parts.settings.reclaimPassTargetMs * share
    );
  }

  private reportJobs(): void {
    const { pass, tombstones } = this.scratch.state;
    const pausedBecause = this.running === undefined ? this.blocked : undefined;
    const read = Math.floor(pass?.done ?? 0);
    const done = read + (pass?.sweptBlobs ?? 0);
    const total =
      pass?.phase === 'sweep' ? done + this.progress().due : Math.max(read, pass?.total ?? 0);
    const isIdle = pass === undefined && pausedBecause === undefined;
    this.jobs.blobs.report(isIdle ? undefined : { done, total, unit: 'records', pausedBecause });
    const queued = tombstones.reduce((sum, { count }) => sum + count, 0);
    const { forgottenRows } = this.parts.tally;
    if (queued === 0) this.purgedBefore = forgottenRows;
    const purged = forgottenRows - this.purgedBefore;
    const waits = this.running === undefined ? 'they are purged in the next pass' : undefined;
    const round = {
      done: purged,
      total: purged + queued,
      unit: 'tombstones',
      pausedBecause: waits,
    };
    this.jobs.tombstones.report(queued === 0 ? undefined : round);
  }
}
