/** Samples the load of the threads and their volumes, and carries out the planned moves. */
import { assert, Gauge, isFailure, type Metrics, type Timer } from '#common';
import type { Engine, EngineOptions } from '../engine/engine.ts';
import type { CacheFigures } from '../engine/reading/block-cache.ts';
import type { Volume } from '../engine/volume.ts';
import { countsSince } from '../nbd/io-meter.ts';
import { MovableVolume } from './movable-volume.ts';
import {
  busyUtilization,
  isQuiet,
  loadOf,
  planMoves,
  sampleMs,
  type ThreadState,
} from './placement.ts';
import { WorkerEngines, type Workers } from './worker-engines.ts';

export interface VolumeThreadsOptions extends Workers {
  /** The share of time since the last call in which the main thread's event loop was busy. */
  utilization(): number;
}

interface GatewayParts extends Pick<EngineOptions, 'gateway' | 'memory' | 'memoryBytes'> {
  readonly engine: Engine;
  readonly metrics: Metrics;
}

interface Tracked {
  readonly volume: MovableVolume;
  counts: readonly number[] | undefined;
  quietSamples: number;
  /** Set during a move. */
  target: number | undefined;
  restsUntilMs: number;
}

/** A volume stays in its thread this long after a move, or an attempted move. */
const restMs = 10_000;
/** Clients wait while the extent map is stored and loaded: about a second at this size. */
const checkpointBytesMax = 64 * 1024 * 1024;

export class VolumeThreads {
  readonly cache: CacheFigures;
  private readonly options: VolumeThreadsOptions;
  private readonly engine: Engine;
  private readonly workers: WorkerEngines;
  private readonly tracked = new Set<Tracked>();
  private readonly disconnects = new Set<Promise<void>>();
  private readonly moves = new Set<Promise<void>>();
  private states: readonly ThreadState[] = [];
  private sampledMs = 0;
  private timer: Timer | undefined;
  private isClosed = false;

  constructor(options: VolumeThreadsOptions, parts: GatewayParts) {
    const { engine, metrics, gateway, memory, memoryBytes } = parts;
    assert(memory !== undefined, 'workers share the memory of the gateway');
    this.options = options;
    this.engine = engine;
    const workers = new WorkerEngines(options, engine, {
      gateway,
      memory: memory.path,
      memoryBytes,
    });
    this.workers = workers;
    this.cache = {
      get bytes() {
        return workers.cacheFigure('bytes');
      },
      get hits() {
        return workers.cacheFigure('hits');
      },
      get misses() {
        return workers.cacheFigure('misses');
      },
    };
    new Gauge({
      name: 'pileus_worker_volumes',
      help: 'Open volumes in each worker. Worker 0 is the main thread.',
      labelNames: ['worker'],
      registers: [metrics],
      collect() {
        this.reset();
        for (const worker of [0, ...workers.inUse]) this.set({ worker }, workers.volumesIn(worker));
      },
    });
  }

  adopt(opened: Volume, clientCount: () => number): MovableVolume {
    const volume = new MovableVolume(opened, {
      engine: this.engine,
      workers: this.workers,
      clientCount,
      onDisconnect: (done) => track(this.disconnects, done),
      disconnected: () => this.disconnected(),
      onMove: () => {
        tracked.quietSamples = 0;
        tracked.restsUntilMs = this.engine.context.clock.monotonicMs() + restMs;
      },
      onClose: () => this.tracked.delete(tracked),
    });
    const tracked: Tracked = {
      volume,
      counts: undefined,
      quietSamples: 0,
      target: undefined,
      restsUntilMs: 0,
    };
    this.tracked.add(tracked);
    this.schedule();
    return volume;
  }

  /** Resolves when the workers have closed the connections that were cut so far. */
  async disconnected(): Promise<void> {
    await Promise.all(this.disconnects);
  }

  /** Close the volumes first. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.timer?.cancel();
    await Promise.all(this.moves);
    await this.workers.close();
  }

  /** A single volume gains nothing from a worker. */
  private schedule(): void {
    if (this.isClosed || (this.tracked.size < 2 && this.workers.inUse.length === 0)) return;
    this.timer ??= this.engine.context.clock.after(sampleMs, async () => {
      await this.sample();
      this.timer = undefined;
      this.schedule();
    });
  }

  private async sample(): Promise<void> {
    const { engine, workers } = this;
    const threads = await this.sampleThreads();
    this.states = threads;
    const nowMs = engine.context.clock.monotonicMs();
    const elapsedMs = Math.max(1, nowMs - this.sampledMs);
    this.sampledMs = nowMs;
    const isBusy = threads.some(({ utilization }) => utilization >= busyUtilization);
    if (this.isClosed || (!isBusy && workers.inUse.length === 0)) return;
    const volumes = [...this.tracked].map((tracked) => {
      const { volume, counts: before, target, restsUntilMs } = tracked;
      const { counts, thread } = volume;
      const load = counts && before ? loadOf(countsSince(before, counts), elapsedMs) : 0;
      const own = threads[thread];
      tracked.counts = counts;
      tracked.quietSamples = own && isQuiet(load, own) ? tracked.quietSamples + 1 : 0;
      const isSmall = (volume.head.checkpoint?.bytes ?? 0) <= checkpointBytesMax;
      const mayMove = target === undefined && nowMs >= restsUntilMs && isSmall && volume.canLeave;
      return { ...tracked, tracked, thread: target ?? thread, load: Math.max(0, load), mayMove };
    });
    const hasMemory = workers.inUse.length > 0 || engine.fitsSharedMemory();
    for (const { volume, to } of planMoves(threads, volumes, hasMemory ? engine.threadsMax : 1))
      track(this.moves, this.move(volume.tracked, to));
  }

  private async sampleThreads(): Promise<ThreadState[]> {
    const { options, workers } = this;
    const utilizations = new Map<number, number | undefined>([[0, options.utilization()]]);
    await Promise.all([
      ...workers.inUse.map(async (at) => utilizations.set(at, await workers.utilizationOf(at))),
      ...[...this.tracked].flatMap(({ volume }) => (volume.thread === 0 ? [] : volume.poll())),
    ]);
    // A move uploads at full speed, which makes any thread look busy.
    const changing = [...this.tracked].flatMap(({ volume, target }) =>
      target === undefined ? [] : [volume.thread, target],
    );
    return Array.from({ length: options.threads.count }, (_, thread) => {
      const utilization = utilizations.get(thread) ?? 0;
      const isBusy = utilization >= busyUtilization && !changing.includes(thread);
      return { utilization, busySamples: isBusy ? (this.states[thread]?.busySamples ?? 0) + 1 : 0 };
    });
  }

  private async move(tracked: Tracked, to: number): Promise<void> {
    const { clock, log } = this.engine.context;
    const { volume } = tracked;
    const fields = { volumeId: volume.id, from: volume.thread, to };
    tracked.target = to;
    try {
      await volume.moveTo(to);
      log.info(fields, 'moved a volume to another worker');
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      log.info({ ...fields, reason: error.message }, 'could not move a volume to another worker');
      tracked.restsUntilMs = clock.monotonicMs() + restMs;
    } finally {
      tracked.target = undefined;
    }
  }
}

function track(all: Set<Promise<void>>, work: Promise<void>): void {
  const tracked = work.finally(() => all.delete(tracked));
  all.add(tracked);
}
