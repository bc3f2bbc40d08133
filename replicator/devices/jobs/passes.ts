/**
 * Runs repair or rebuild passes over the ring. A step scans ranges of partitions, and has the
 * machines repair the partitions that differ.
 *
 * A routine pass takes one range per step, pauses in proportion, and resumes at its cursor after a
 * restart. A filling pass scans the whole ring first, so that the partitions with the fewest copies
 * go first. It restarts when devices fail or return; finished partitions then compare equal.
 *
 * After a pass that found nothing to do, no device is scanned until one of them has changed.
 */
import {
  type Clock,
  Failure,
  type Logger,
  noteActivity,
  type StepOutcome,
  type Timer,
  type WorkObservers,
} from '#common';
import { type DeviceStatus, digestsMax } from '#wire';
import type { ReplicatorSettings } from '../../settings.ts';
import { CatchUp, type ReconnectCounts } from '../catch-up.ts';
import { marksOf } from '../change-marks.ts';
import type { CursorStore } from '../cursor.ts';
import type { Irreparable } from '../irreparable.ts';
import type { Layout } from '../layout.ts';
import { type Machines, unlessAborted } from '../machines/machines.ts';
import type { DeviceScan, PartitionRange, TaskResult } from '../machines/protocol.ts';
import type { Job, Scheduler } from '../machines/scheduler.ts';

export interface PassesParts {
  readonly layout: Layout;
  readonly machines: Machines;
  readonly scheduler: Scheduler;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly cursors: CursorStore;
  readonly settings: ReplicatorSettings;
  readonly isPaused: (() => boolean) | undefined;
  /** Called every second during a step, and after it. */
  readonly onProgress: () => void;
}

export interface PassStrategy {
  /** The name of the job's cursor. */
  readonly name: string;
  /** Whether this kind of pass needs a filling pass for a reason of its own. */
  isBehind(rebuilding: Pass['rebuilding']): boolean;
  /** The result of the last pass still held at this time. */
  confirm(atMs: number): void;
  begin(pass: Pass): void;
  /** Jobs that run before the ring is scanned. */
  first?(pass: Pass, signal: AbortSignal): Promise<Job[]>;
  survey(pass: Pass, chunk: PartitionRange, signal: AbortSignal): Promise<Job[]>;
  /** Evaluates the finished pass. Returns whether work is left that the next pass may finish. */
  end(pass: Pass, signal: AbortSignal): Promise<boolean>;
}

export interface Pass {
  /** The layout's generation at the start of the pass. */
  readonly generation: number;
  readonly startedMs: number;
  /** The pass began with the ring's first partition. */
  readonly whole: boolean;
  /** Devices that were refilling at the start of the pass. */
  readonly refilling: ReadonlySet<number>;
  /** Devices that were refilled by then, except for their fragments. */
  readonly rebuilding: ReadonlySet<number>;
  readonly returns: ReconnectCounts;
  /** A device lacks more than the writes in flight, so the usual waits and pauses are skipped. */
  readonly isFilling: boolean;
  /**
   * A ring change waits for the end of this pass, so the tasks of full devices do not pause either.
   */
  readonly isAwaited: boolean;
  /** Devices that have responded to every scan so far. The others are skipped. */
  readonly reachable: Set<number>;
  readonly away: Set<number>;
  /** Devices that may still be missing data after the pass. */
  readonly behind: Set<number>;
  /** Devices that were full at the start of the pass. */
  readonly full: ReadonlySet<number>;
  /** Devices that refused copies because they are full. */
  readonly refused: Set<number>;
  readonly irreparable: Irreparable[];
  /** Partitions per scan. */
  readonly chunkCount: number;
  /** The state of the devices at the start of the pass. */
  readonly states: string;
  /**
   * The devices' change marks at the start of the pass, as long as the pass has found no
   * difference.
   */
  marks: string | undefined;
  /** The first partition that is not finished. */
  next: number;
  /** Finished partitions, plus a fraction for those being repaired. */
  done: number;
  surveyMs: number;
  /** Time spent waiting for writes in flight, which does not count as work. */
  waitedMs: number;
  error: string | undefined;
}

/** Index entries per scan of the fullest device, so that the scan meets its deadline. */
const chunkEntriesMax = 500_000;
/** Differing partitions that are held in memory and ordered at once. */
const jobsMax = 131_072;
const watchMs = 1000;
/** Device states are polled this often in a pass; the interval doubles with each restart. */
const statesEveryMs = 30_000;
const restMsMax = 60_000;
/** A pass is not resumed after a longer gap, in which another process was the coordinator. */
const gapMsMax = 60_000;
const soonMs = 1000;

export class Passes {
  readonly catchUp: CatchUp;
  count = 0;
  current: Pass | undefined;
  /** A device has changed since the last pass began, so a new one starts at once. */
  isOutdated = false;
  /** Why the last pass left data unrepaired. */
  lastError: unknown;
  /** Devices that the last pass could not repair because they are full. */
  refused: readonly number[] = [];
  irreparable: readonly Irreparable[] = [];
  private readonly parts: PassesParts;
  private readonly strategy: PassStrategy;
  private nextPassMs = 0;
  private steppedMs = 0;
  private statesPolledMs = 0;
  private restarts = 0;
  private isAwaited = false;
  /** The change marks with which all replicas were last found equal. */
  private agreedMarks: string | undefined;
  private running: Promise<unknown> = Promise.resolve();

  constructor(parts: PassesParts, strategy: PassStrategy) {
    this.parts = parts;
    this.strategy = strategy;
    this.catchUp = new CatchUp(parts.layout);
  }

  /** A machine has returned, and no pass is running at full speed. */
  get isOvertaken(): boolean {
    return this.current?.isFilling !== true && this.catchUp.isUrgent;
  }

  /** Starts the next pass immediately, because a replica is known to need repair. */
  hurry(): void {
    this.nextPassMs = 0;
    this.agreedMarks = undefined;
  }

  /** Finishes the current pass, or runs a new one. */
  async once(signal: AbortSignal): Promise<void> {
    const { count } = this;
    while (this.count === count) {
      this.hurry();
      await this.step(signal);
    }
  }

  /** Runs a new pass at full speed. */
  async onceNow(signal: AbortSignal): Promise<void> {
    this.isAwaited = true;
    this.isOutdated = true;
    await this.once(signal).finally(() => {
      this.isAwaited = false;
    });
  }

  step(signal: AbortSignal): Promise<StepOutcome> {
    const step = this.running.then(() => this.stepNow(signal));
    // The caller handles the failure. The next step only waits for this one to end.
    this.running = step.catch(() => undefined);
    return step;
  }

  /** The scan request for the devices that are still reachable. */
  surveyOf(pass: Pass, chunk: PartitionRange): DeviceScan {
    return [...pass.reachable].map((device) => ({ device, chunks: [chunk] }));
  }

  /** Waits for writes in flight, which cause most differences. */
  async settle(pass: Pass, signal: AbortSignal): Promise<void> {
    const { clock, settings } = this.parts;
    await clock.sleep(settings.settleMs, signal);
    pass.waitedMs += settings.settleMs;
  }

  noteAnswers(pass: Pass, scan: DeviceScan, answered: readonly number[]): void {
    const responded = new Set(answered);
    for (const { device } of scan) {
      if (responded.has(device)) continue;
      pass.reachable.delete(device);
      pass.away.add(device);
    }
  }

  private noteResult(pass: Pass, result: TaskResult): void {
    const space = this.parts.settings.irreparableMax - pass.irreparable.length;
    for (const device of result.behind) pass.behind.add(device);
    for (const device of result.full) pass.refused.add(device);
    for (const entry of result.irreparable.slice(0, space)) pass.irreparable.push(entry);
    pass.error = result.error ?? pass.error;
  }

  private async stepNow(outer: AbortSignal): Promise<StepOutcome> {
    const { clock, layout, onProgress } = this.parts;
    const nowMs = clock.monotonicMs();
    const isStale =
      this.current?.generation !== layout.generation || nowMs - this.steppedMs > gapMsMax;
    if (isStale || this.isOvertaken || this.isOutdated) this.current = undefined;
    if (this.isOutdated) this.hurry();
    if (this.current === undefined && nowMs < this.nextPassMs && !this.catchUp.isUrgent)
      return 'idle';
    const interrupted = new AbortController();
    const signal = AbortSignal.any([outer, layout.signal, interrupted.signal]);
    const watch = this.watch(interrupted);
    try {
      if (this.current === undefined && (await this.isUnchanged(signal))) return 'idle';
      const pass = this.current ?? (await this.begin(signal));
      await this.advance(pass, signal);
      if (pass.next < layout.partitionCount) return 'busy';
      await this.end(pass, signal);
      return 'idle';
    } catch (error) {
      this.current = undefined;
      if (outer.aborted || !signal.aborted) throw error;
      this.hurry();
      return 'busy';
    } finally {
      watch.cancel();
      this.steppedMs = clock.monotonicMs();
      onProgress();
    }
  }

  private watch(interrupted: AbortController): Timer {
    const { clock, isPaused, onProgress } = this.parts;
    const wasPaused = isPaused?.() === true;
    const check = () => {
      const isOver = this.current !== undefined && (this.isOvertaken || this.isOutdated);
      if (isOver || (!wasPaused && isPaused?.() === true))
        interrupted.abort(new Failure('closed', 'pass-interrupted', 'The pass starts again'));
      this.checkDeviceStates();
      onProgress();
      timer = clock.after(watchMs, check);
    };
    let timer = clock.after(watchMs, check);
    this.checkDeviceStates();
    return { cancel: () => timer.cancel() };
  }

  /** A refill interrupts a routine pass. Any device change reorders and restarts a filling pass. */
  private checkDeviceStates(): void {
    const { clock, layout } = this.parts;
    const pass = this.current;
    const nowMs = clock.monotonicMs();
    if (pass === undefined || nowMs - this.statesPolledMs < statesEveryMs * 2 ** this.restarts)
      return;
    this.statesPolledMs = nowMs;
    void fetchStatuses(layout).then((statuses) => {
      const isRefilling = statuses.values().some(({ refilling }) => refilling === true);
      const hasChanged = pass.isFilling ? statesOf(layout, statuses) !== pass.states : isRefilling;
      if (this.current !== pass || !hasChanged) return;
      this.isOutdated = true;
      this.restarts += 1;
    });
  }

  /** If no device has changed, this check counts as a pass. */
  private async isUnchanged(signal: AbortSignal): Promise<boolean> {
    const { clock, layout, settings } = this.parts;
    const { agreedMarks } = this;
    if (agreedMarks === undefined || this.catchUp.isUrgent) return false;
    const startedMs = clock.monotonicMs();
    const statuses = await unlessAborted(fetchStatuses(layout), [signal]);
    if (marksOf(layout, [...statuses.values()]) !== this.agreedMarks) this.agreedMarks = undefined;
    if (this.agreedMarks === undefined) return false;
    this.strategy.confirm(startedMs);
    this.count += 1;
    this.nextPassMs = startedMs + settings.passEveryMs;
    return true;
  }

  private async begin(signal: AbortSignal): Promise<Pass> {
    const { clock, layout, machines, cursors } = this.parts;
    const { generation } = layout;
    const startedMs = clock.monotonicMs();
    const { isUrgent } = this.catchUp;
    const returns = this.catchUp.begin();
    this.isOutdated = false;
    await unlessAborted(machines.pollAfresh(), [signal]);
    const statuses = await unlessAborted(fetchStatuses(layout), [signal]);
    const those = (test: (status: DeviceStatus) => boolean) =>
      new Set([...statuses].flatMap(([device, status]) => (test(status) ? [device] : [])));
    const refilling = those((status) => status.refilling === true);
    const rebuilding = those((one) => one.lacksFragments === true && one.refilling !== true);
    const isFilling =
      this.isAwaited || refilling.size > 0 || isUrgent || this.strategy.isBehind(rebuilding);
    const cursor = isFilling ? 0 : Number((await cursors.load(this.strategy.name)) ?? 0);
    const next = Number.isSafeInteger(cursor) ? Math.max(0, cursor) % layout.partitionCount : 0;
    signal.throwIfAborted();
    const pass: Pass = {
      generation,
      startedMs,
      whole: next === 0,
      refilling,
      rebuilding,
      returns,
      isFilling,
      isAwaited: isFilling && (this.isAwaited || layout.isJoint),
      reachable: new Set(statuses.keys()),
      away: new Set(layout.peers.map(({ device }) => device).filter((one) => !statuses.has(one))),
      behind: new Set(),
      full: those(({ state }) => state === 'full'),
      refused: new Set(),
      irreparable: [],
      chunkCount: chunkCountOf(layout, statuses),
      states: statesOf(layout, statuses),
      marks: next === 0 && !isFilling ? marksOf(layout, [...statuses.values()]) : undefined,
      next,
      done: next,
      surveyMs: 0,
      waitedMs: 0,
      error: undefined,
    };
    this.current = pass;
    this.agreedMarks = undefined;
    this.statesPolledMs = startedMs;
    this.strategy.begin(pass);
    await this.parts.scheduler.runAll((await this.strategy.first?.(pass, signal)) ?? [], signal);
    return pass;
  }

  private async advance(pass: Pass, signal: AbortSignal): Promise<void> {
    const { clock, layout, cursors, scheduler, settings } = this.parts;
    const from = pass.next;
    // A restart compares this range again, which is cheap once it has been repaired.
    if (from > 0) await cursors.save(this.strategy.name, from);
    const startedMs = clock.monotonicMs() - pass.waitedMs;
    const jobs: Job[] = [];
    let until = from;
    do {
      const count = Math.min(pass.chunkCount, layout.partitionCount - until);
      for (const job of await this.strategy.survey(pass, { first: until, count }, signal))
        jobs.push(job);
      until += count;
    } while (pass.isFilling && until < layout.partitionCount && jobs.length < jobsMax);
    const surveyMs = Math.max(0, clock.monotonicMs() - pass.waitedMs - startedMs);
    pass.surveyMs += surveyMs;
    if (jobs.length > 0) pass.marks = undefined;
    const counted = jobs.map((job) => ({
      ...job,
      done: (result: TaskResult) => {
        this.noteResult(pass, result);
        job.done(result);
        pass.done += (until - from) / jobs.length;
      },
    }));
    await scheduler.runAll(counted, signal);
    pass.next = until;
    pass.done = until;
    const restMs = surveyMs * (pass.isFilling ? settings.refillRestRatio : settings.restRatio);
    if (restMs > 1 && until < layout.partitionCount)
      await clock.sleep(Math.min(restMs, restMsMax), signal);
  }

  private async end(pass: Pass, signal: AbortSignal): Promise<void> {
    const { clock, settings, cursors, machines } = this.parts;
    await cursors.save(this.strategy.name, undefined);
    if (pass.isFilling) await unlessAborted(machines.pollAfresh(), [signal]);
    signal.throwIfAborted();
    this.current = undefined;
    this.count += 1;
    this.restarts = 0;
    this.refused = [...pass.refused].sort((one, other) => one - other);
    this.lastError = pass.error && new Failure('unreachable', 'repair-failed', pass.error);
    if (pass.whole || this.irreparable.length === 0) this.irreparable = pass.irreparable;
    const lastScanMs = (pass.surveyMs * pass.chunkCount) / this.parts.layout.partitionCount;
    const restMs = Math.min(lastScanMs * settings.restRatio, restMsMax);
    this.nextPassMs = clock.monotonicMs() + Math.max(settings.passEveryMs, restMs);
    this.catchUp.end(
      pass.returns,
      (device) => pass.whole && !pass.away.has(device) && !pass.behind.has(device),
    );
    const isUnfinished = await this.strategy.end(pass, signal);
    if (!isUnfinished && pass.away.size + pass.behind.size === 0) this.agreedMarks = pass.marks;
    if (isUnfinished) noteActivity(this.parts.observers);
    // While only full devices are behind, the next pass would change nothing.
    const isPaused =
      pass.refused.size > 0 && [...pass.behind].every((one) => pass.refused.has(one));
    // A persistent fault must not keep the devices scanning all the time.
    const pauseMs = Math.max(Math.min(soonMs, settings.passEveryMs), pass.surveyMs);
    if (isUnfinished && !isPaused)
      this.nextPassMs = Math.min(this.nextPassMs, clock.monotonicMs() + pauseMs);
  }
}

/** Omits devices that do not respond. */
async function fetchStatuses(layout: Layout): Promise<Map<number, DeviceStatus>> {
  const { peers } = layout;
  const statuses = await Promise.all(peers.map((peer) => peer.findStatus()));
  return new Map(peers.flatMap(({ device }, at) => (statuses[at] ? [[device, statuses[at]]] : [])));
}

function statesOf(layout: Layout, statuses: ReadonlyMap<number, DeviceStatus>): string {
  return layout.peers
    .map(({ device, returns }) => {
      const status = statuses.get(device);
      return status && `${returns} ${status.state} ${status.refilling === true}`;
    })
    .join();
}

function chunkCountOf(layout: Layout, statuses: ReadonlyMap<number, DeviceStatus>): number {
  const entries = [...statuses.values()].reduce(
    (most, { rows, blobs }) => Math.max(most, rows + blobs),
    1,
  );
  const count = Math.floor((layout.partitionCount * chunkEntriesMax) / entries);
  return Math.max(1, Math.min(count, digestsMax, layout.partitionCount));
}
