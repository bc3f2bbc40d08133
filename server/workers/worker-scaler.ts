/**
 * Follows the load with the workers (decision 90). The workers in each state are those below a
 * number, and each state includes the next:
 *
 * - running: its thread exists and has every role;
 * - active: it owns slices, and has their stores;
 * - serving: it takes connections.
 */
import {
  type Clock,
  type Logger,
  reportFailure,
  reportSuccess,
  sumOf,
  unlessLate,
  type WorkObservers,
} from '#common';
import type { WorkerStores } from '#storage-node';
import type { DeviceService } from '#wire';
import type { SharedCounters } from '../process/machine.ts';
import { prepareSlices } from './prepare-slices.ts';
import type { Load, Scaling, ScalingLimits } from './scaling.ts';
import { nextWeights } from './weights.ts';
import type { WorkerPool } from './worker-pool.ts';

export interface ScalerParts extends ScalingLimits {
  readonly scaling: Pick<Scaling, 'next'>;
  readonly pool: WorkerPool;
  readonly stores: WorkerStores;
  readonly counters: SharedCounters;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  /** The names of the background jobs that are running. */
  runningJobs(): string[];
  idleCores(serving: number): number;
  /** Called when a worker has begun or ceased to serve. */
  servingChanged(): void;
}

const sampleMs = 250;
const quietSampleMs = 750;
const samplesPerWeighing = 3;
/** An attempt to move a store that is in use holds up its calls briefly. */
const placeRetryMs = 5000;
const placeWaitMsMax = 2000;
const startRetryMs = 30_000;

/** These run for most of the time, and take little of it. */
const lightJobs = new Set(['scrub', 'deletion queue', 'usage']);

const startWork = {
  name: 'start of workers',
  remedy:
    'raise the limits of the process (ulimit -v, -u and -n) or lower cloud.workers, and restart',
  isCertain: true,
};

/** Slices are added in steps of this, since each step may reshard the busy buckets again. */
const slicesStep = 8;

export class WorkerScaler {
  /** Undefined on a storage node, which writes no data of its own. */
  devices: ReadonlyMap<number, DeviceService> | undefined;
  private preparing: Promise<void> | undefined;
  private readonly parts: ScalerParts;
  private readonly holds: number[];
  /** When each worker was last active. */
  private readonly activeMs: number[];
  private serving = 1;
  private wanted: number;
  private window: (readonly number[])[] = [];
  private nextPlaceMs = 0;
  private nextStartMs = 0;
  private nextPrepareMs = 0;
  private placing: Promise<void> | undefined;
  private growing: Promise<void> | undefined;
  private ending: Promise<void> | undefined;

  constructor(parts: ScalerParts) {
    this.parts = parts;
    this.holds = new Array(parts.workersMax).fill(0);
    this.activeMs = new Array(parts.workersMax).fill(0);
    this.wanted = parts.workersMin;
    parts.counters.weights[0] = 1;
    parts.pool.threads.offer('prepare slices', (slices: number) => this.untilPrepared(slices));
  }

  async start(opened: AsyncDisposableStack): Promise<void> {
    const { clock } = this.parts;
    await this.grow();
    const sample = () => {
      const isQuiet = this.step();
      timer = clock.after(isQuiet ? quietSampleMs : sampleMs, sample);
    };
    let timer = clock.after(sampleMs, sample);
    opened.defer(() => timer.cancel());
  }

  /** Keeps a worker active until the result is called. */
  async hold(worker: number): Promise<() => void> {
    const count = (change: number) => {
      this.holds[worker] = (this.holds[worker] ?? 0) + change;
    };
    count(1);
    try {
      await this.activate(worker + 1);
      await this.untilPrepared(worker + 1);
    } catch (error) {
      count(-1);
      throw error;
    }
    return () => count(-1);
  }

  private get needed(): number {
    return Math.max(this.wanted, this.holds.findLastIndex((holds) => holds > 0) + 1);
  }

  /** True if the process has no load. */
  private step(): boolean {
    const { pool, clock } = this.parts;
    const nowMs = clock.monotonicMs();
    const load = this.takeLoad();
    if (this.growing === undefined) {
      this.wanted = this.parts.scaling.next(load, nowMs);
      if (this.wanted < this.serving) this.serve(this.wanted);
      else if (this.wanted === this.serving) this.weigh(load.utilizations);
      else if (nowMs < this.nextStartMs) this.wanted = this.serving;
      else this.growing = this.inBackground(this.grow(), 'growing');
    }
    if (this.needed < pool.threads.active) this.setActive(this.needed);
    this.activeMs.fill(nowMs, 0, pool.threads.active);
    if (nowMs >= this.nextPlaceMs && !this.parts.stores.isPlaced) void this.place();
    if (nowMs >= Math.max(this.nextStartMs, this.nextPrepareMs)) this.prepare(pool.threads.active);
    this.endUnused(nowMs);
    return load.clients + load.streams === 0;
  }

  private takeLoad(): Load {
    const { pool, counters, runningJobs, idleCores } = this.parts;
    const { http, devices } = counters;
    const utilizations = pool.takeUtilizations().slice(0, this.serving);
    const clients = sumOf(http.active);
    const jobs = clients > 0 ? runningJobs() : [];
    const background = jobs.some((name) => !lightJobs.has(name)) ? 2 : 0;
    const streams = sumOf(http.streaming) + sumOf(devices.active) + background;
    return {
      utilizations,
      clients,
      streams,
      work: sumOf(http.work) + sumOf(devices.work),
      idleCores: clients + streams > 1 ? idleCores(this.serving) : 0,
      isSettling: this.preparing !== undefined || jobs.includes('resharding'),
    };
  }

  private async grow(): Promise<void> {
    const { wanted } = this;
    await this.activate(wanted);
    this.serve(wanted);
  }

  /** Stores move first, since a worker's own streamed uploads would keep them where they are. */
  private async activate(workers: number): Promise<void> {
    const { pool, clock } = this.parts;
    await this.startThreads(workers);
    if (workers <= pool.threads.active) return;
    this.setActive(workers);
    await unlessLate(clock, placeWaitMsMax, this.place());
  }

  /** `status` lists a failure until a later start succeeds. */
  private async startThreads(workers: number): Promise<void> {
    const { pool, observers } = this.parts;
    const isGrowing = workers > pool.threads.running;
    try {
      await pool.start(workers);
    } catch (error) {
      reportFailure(observers, startWork, error);
      throw error;
    }
    if (isGrowing) reportSuccess(observers, startWork);
  }

  /** Until then, a worker's blobs go to slice 0. */
  private prepare(needed: number): void {
    const { pool, workersMax } = this.parts;
    const from = pool.threads.slices;
    if (this.devices === undefined || this.preparing !== undefined || needed <= from) return;
    const until = Math.min(workersMax, Math.ceil(needed / slicesStep) * slicesStep);
    const prepared = prepareSlices(this.devices.values(), { from, until }).then((isDone) => {
      if (isDone) pool.threads.slices = until;
      else this.nextPrepareMs = this.parts.clock.monotonicMs() + placeRetryMs;
    });
    this.preparing = this.inBackground(prepared, 'preparing');
  }

  private async untilPrepared(needed: number): Promise<void> {
    await this.preparing;
    this.prepare(needed);
    await this.preparing;
  }

  private setActive(workers: number): void {
    this.parts.pool.threads.active = workers;
    this.nextPlaceMs = 0;
  }

  private serve(workers: number): void {
    const { counters, log } = this.parts;
    if (workers === this.serving) return;
    counters.weights.fill(1, 0, workers).fill(0, workers);
    log.info({ workers, before: this.serving }, 'changed the number of serving workers');
    this.serving = workers;
    this.window = [];
    this.parts.servingChanged();
  }

  private weigh(utilizations: readonly number[]): void {
    if (this.serving === 1 || this.window.push(utilizations) < samplesPerWeighing) return;
    const samples = this.window.splice(0);
    const means = utilizations.map(
      (_, at) => sumOf(samples.map((one) => one[at] ?? 0)) / samples.length,
    );
    const { weights } = this.parts.counters;
    weights.set(nextWeights([...weights.subarray(0, this.serving)], means));
  }

  private place(): Promise<void> {
    const { clock, stores } = this.parts;
    if (this.placing !== undefined) return this.placing;
    this.nextPlaceMs = clock.monotonicMs() + placeRetryMs;
    this.placing = this.inBackground(stores.place(), 'placing');
    return this.placing;
  }

  private endUnused(nowMs: number): void {
    const { pool, idleMs } = this.parts;
    const last = pool.threads.running - 1;
    const isUnused = () => last >= Math.max(this.needed, pool.threads.active);
    const idleSinceMs = this.activeMs[last] ?? nowMs;
    if (this.ending !== undefined || !isUnused() || nowMs - idleSinceMs < idleMs) return;
    this.ending = this.inBackground(pool.end(last, isUnused), 'ending');
  }

  private async inBackground(
    work: Promise<void>,
    slot: 'growing' | 'preparing' | 'placing' | 'ending',
  ) {
    const { clock, log } = this.parts;
    try {
      await work;
    } catch (err) {
      log.error({ err }, `${slot} failed among the workers; the running ones continue`);
      this.nextStartMs = clock.monotonicMs() + startRetryMs;
      this.wanted = this.serving;
    } finally {
      this[slot] = undefined;
    }
  }
}
