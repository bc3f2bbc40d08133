/** Starts and stops the volume engines of the workers, and divides the memory among them. */
import { Gate } from '#common';
import type { ThreadCalls } from '#common/threads/thread-calls';
import type { Engine } from '../engine/engine.ts';
import type { VolumeHead } from '../engine/head/head.ts';
import type { BarrierParticipant } from '../engine/points/group-barrier.ts';
import type { CacheFigures } from '../engine/reading/block-cache.ts';
import { closed } from '../engine/segments/segments.ts';
import {
  callsOf,
  type DataKeys,
  type MainCalls,
  offerCalls,
  type WorkerCalls,
  type WorkerSetup,
} from './calls.ts';
import { RemoteVolume } from './remote-volume.ts';

export interface Workers {
  readonly threads: ThreadCalls;
  /**
   * Starts the worker with `offerVolumeWorker`. The worker runs until the returned function is
   * called.
   */
  hold(worker: number): Promise<() => void>;
}

interface Resident {
  poll(): Promise<void>;
}

interface Thread {
  readonly calls: WorkerCalls;
  /** Orders the starts, stops and resizes of the worker's engine. */
  readonly changes: Gate;
  readonly volumes: Set<Resident>;
  /** The moves to this worker that are in progress. */
  reserved: number;
  release: (() => void) | undefined;
  share: number;
  cache: CacheFigures;
}

const noCache: CacheFigures = { bytes: 0, hits: 0, misses: 0 };

export class WorkerEngines {
  private readonly workers: Workers;
  private readonly engine: Engine;
  private readonly setup: WorkerSetup;
  private readonly threads = new Map<number, Thread>();
  private readonly owners = new Map<number, { owner: Resident; volume: RemoteVolume }>();
  private readonly meetings = new Map<number, BarrierParticipant>();
  private lastNumber = 0;

  constructor(workers: Workers, engine: Engine, setup: WorkerSetup) {
    this.workers = workers;
    this.engine = engine;
    this.setup = setup;
    const { openMarkers } = engine.context;
    offerCalls<MainCalls>(workers.threads, {
      removeMarker: (volumeId) => openMarkers.remove(volumeId),
      changed: async (instance) => await this.owners.get(instance)?.owner.poll(),
      acquire: (instance, connection) =>
        this.owners.get(instance)?.volume.acquire(connection) ?? Promise.reject(closed()),
      meet: async (meeting, step) => await this.meetings.get(meeting)?.[step]?.(),
    });
  }

  /** The workers that have volumes, or are about to. */
  get inUse(): number[] {
    return [...this.threads].flatMap(([number, one]) => (number > 0 && isUsed(one) ? number : []));
  }

  volumesIn(thread: number): number {
    return this.threads.get(thread)?.volumes.size ?? 0;
  }

  /** The sum over all threads, as of their last `utilizationOf`. */
  cacheFigure(name: keyof CacheFigures): number {
    let sum = this.engine.context.cache[name];
    for (const { cache } of this.threads.values()) sum += cache[name];
    return sum;
  }

  /** Needs a `release`, unless it fails. */
  async reserve(number: number): Promise<void> {
    if (number === 0) return;
    const thread = this.threadOf(number);
    thread.reserved++;
    try {
      await this.reconcile(number);
    } catch (error) {
      thread.reserved--;
      throw error;
    }
  }

  release(number: number): void {
    if (number === 0) return;
    this.threadOf(number).reserved--;
    this.stopIfUnused(number);
  }

  async open(
    number: number,
    { head, keys, owner }: { head: VolumeHead; keys: DataKeys; owner: Resident },
  ): Promise<RemoteVolume> {
    const worker = this.threadOf(number).calls;
    const instance = ++this.lastNumber;
    const { id, createdUs, epoch } = head;
    const report = await worker.open({
      instance,
      head: { id, createdUs, epoch },
      keys,
      slice: number,
    });
    const withMeeting = <T>(meeting: BarrierParticipant, pin: (at: number) => Promise<T>) => {
      const at = ++this.lastNumber;
      this.meetings.set(at, meeting);
      return pin(at).finally(() => this.meetings.delete(at));
    };
    const volume = new RemoteVolume({ worker, instance, withMeeting }, report);
    this.owners.set(instance, { owner, volume });
    volume.ended.addEventListener('abort', () => this.owners.delete(instance));
    return volume;
  }

  arrive(number: number, volume: Resident): void {
    this.threadOf(number).volumes.add(volume);
    this.divideMemory();
  }

  depart(number: number, volume: Resident): void {
    this.threadOf(number).volumes.delete(volume);
    this.divideMemory();
    this.stopIfUnused(number);
  }

  /** Undefined for a worker without an engine. */
  async utilizationOf(number: number): Promise<number | undefined> {
    const thread = this.threadOf(number);
    if (thread.volumes.size === 0) return undefined;
    return await thread.changes.within(async () => {
      if (thread.release === undefined) return undefined;
      const { utilization, cache } = await thread.calls.load();
      thread.cache = cache;
      return utilization;
    });
  }

  /** All volumes must be closed. */
  async close(): Promise<void> {
    await Promise.all(
      [...this.threads.values()].map(({ changes }) => changes.within(async () => {})),
    );
  }

  private stopIfUnused(number: number): void {
    if (number > 0 && !isUsed(this.threadOf(number))) void this.reconcile(number);
  }

  private reconcile(number: number): Promise<void> {
    const thread = this.threadOf(number);
    return thread.changes.within(async () => {
      const { release } = thread;
      if (isUsed(thread) && release === undefined) {
        thread.release = await this.workers.hold(number);
        await thread.calls.start(this.setup);
        thread.share = 0;
      } else if (!isUsed(thread) && release !== undefined) {
        thread.release = undefined;
        await thread.calls.stop();
        this.retire(thread);
        release();
      }
    });
  }

  /** The worker's cache is gone, but the counts must not fall. */
  private retire(thread: Thread): void {
    const main = this.threadOf(0);
    const { hits, misses } = thread.cache;
    main.cache = { bytes: 0, hits: main.cache.hits + hits, misses: main.cache.misses + misses };
    thread.cache = noCache;
  }

  /**
   * Half of the memory is divided equally, for the busy volumes, and half by the number of volumes,
   * each of which needs a buffer to write at all. The main thread always has a share: it creates
   * volumes and serves the read-only exports.
   */
  private divideMemory(): void {
    const sharing = [...this.threads].filter(
      ([number, one]) => number === 0 || one.volumes.size > 0,
    );
    const volumesOf = ({ volumes }: Thread) => Math.max(1, volumes.size);
    const volumes = sharing.reduce((sum, [, thread]) => sum + volumesOf(thread), 0);
    for (const [number, thread] of sharing) {
      const share = (1 / sharing.length + volumesOf(thread) / volumes) / 2;
      if (share === thread.share) continue;
      thread.share = share;
      if (number === 0) this.engine.resize(share);
      else void thread.changes.within(async () => thread.release && thread.calls.resize(share));
    }
  }

  private threadOf(number: number): Thread {
    const known = this.threads.get(number);
    if (known !== undefined) return known;
    const thread: Thread = {
      calls: callsOf<WorkerCalls>(this.workers.threads, number),
      changes: new Gate({ name: 'volume-worker', inFlightMax: 1, waitingMax: 65_536 }),
      volumes: new Set(),
      reserved: 0,
      release: undefined,
      share: 0,
      cache: noCache,
    };
    this.threads.set(number, thread);
    return thread;
  }
}

const isUsed = ({ volumes, reserved }: Thread): boolean => volumes.size > 0 || reserved > 0;
