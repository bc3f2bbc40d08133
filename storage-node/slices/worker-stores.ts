/** A worker's open stores, and its view of each device. Store n belongs to worker n mod count. */
import { Failure, type ThreadCalls } from '#common';
import { type DeviceService, slicesMax } from '#wire';
import { refusalOf } from '../failures.ts';
import type { DeviceStore } from '../store/device-store.ts';
import type { OpenDeviceOptions } from '../store/open-device.ts';
import type { ReplayProgress } from '../store/recovery.ts';
import type { OpeningWatch } from '../store/reindexing-device.ts';
import { DeviceView } from './device-view.ts';
import { withOlderBlobs } from './older-blobs.ts';
import { remoteStore, serveStores } from './remote-store.ts';
import type { SliceMap } from './slice-map.ts';
import { slicedDevice } from './sliced-device.ts';

export interface StoreName {
  /** The device's ID in the ring. */
  readonly device: number;
  readonly store: number;
}

type StoreFolder = StoreName &
  Pick<OpenDeviceOptions, 'folder' | 'deviceId' | 'clusterId' | 'mark' | 'newMark' | 'replaced'>;

export type StoreOpenSpec = StoreFolder & OpeningWatch;

/** The main thread's handle on one device in all workers, from `announce` to `retire`. */
export interface DeviceStores {
  readonly workers: number;
  readonly view: DeviceService;
  /** For store 0, which the main thread opens itself and then passes to `adopt`. */
  readonly watch: OpeningWatch;
  adopt(first: DeviceStore): void;
  open(spec: StoreFolder): Promise<DeviceService>;
  close(store: number): Promise<void>;
  /** Makes every view serve, once the stores are open. */
  share(map: SliceMap, record: (slice: number) => Promise<void>): Promise<void>;
  /** Sets the failure that the views return until then. */
  refuse(reason: Failure): Promise<void>;
  /** While it is held, the views reject everything but `status`. Calls must not overlap. */
  hold(isHeld: boolean): Promise<void>;
  /** `listener` is called at the next write, at most once for each worker. */
  onNextWrite(listener: () => void): Promise<void>;
  /** Durably starts a refill of every store. */
  markRolledBack(): Promise<void>;
  /** Summed over the stores; undefined unless one is replaying its log. */
  progress(): Promise<ReplayProgress | undefined>;
  /** Closes the views permanently and stops log replays. The stores must still be closed. */
  retire(): Promise<void>;
}

interface Opened {
  readonly service: DeviceService;
  readonly store: DeviceStore;
}

interface Announced {
  readonly view: DeviceView;
  readonly stop: AbortController;
  readonly replays: Map<number, ReplayProgress>;
}

/** The main thread's callbacks for the other workers. */
interface Offered {
  readonly explain: () => Promise<never>;
  record?: (slice: number) => Promise<void>;
  onWrite?: () => void;
}

const handleOf = (generation: number, store: number): number => generation * slicesMax + store;

export class WorkerStores {
  /** By device ID. */
  readonly devices = new Map<number, DeviceService>();
  private readonly threads: ThreadCalls;
  private readonly opened = new Map<number, Opened>();
  /** By generation, a number that increases with each announcement. */
  private readonly announced = new Map<number, Announced>();
  private readonly offered = new Map<number, Offered>();
  private lastGeneration = 0;

  constructor(threads: ThreadCalls, openStore: (spec: StoreOpenSpec) => Promise<DeviceStore>) {
    this.threads = threads;
    serveStores(threads, (handle) => this.local(handle));
    threads.offer('open store', async (generation: number, spec: StoreFolder) => {
      const first = this.store(generation, 0);
      const store = await openStore({ ...spec, ...this.watch(generation, spec.store) });
      const service = withOlderBlobs(store, first);
      this.opened.set(handleOf(generation, spec.store), { service, store });
    });
    threads.offer('close store', (generation: number, store: number) => {
      const entry = this.opened.get(handleOf(generation, store));
      if (!this.announced.has(generation)) this.opened.delete(handleOf(generation, store));
      return entry?.store.close();
    });
    threads.offer('record slice', (generation: number, slice: number) =>
      (this.offered.get(generation)?.record ?? closed)(slice),
    );
    threads.offer('explain device', (generation: number) =>
      (this.offered.get(generation)?.explain ?? closed)(),
    );
    this.offerViews(threads);
    this.offerTracking(threads);
  }

  private offerTracking(threads: ThreadCalls): void {
    threads.offer('hold device', (generation: number, isHeld: boolean) =>
      this.announced.get(generation)?.view.hold(isHeld),
    );
    threads.offer('watch device', (generation: number) => {
      this.partOf(generation).view.onWrite = () => {
        // The call fails only while the process ends, when no position advances any more.
        void Promise.allSettled([threads.call(0, 'device written', [generation])]);
      };
    });
    threads.offer('device written', (generation: number) =>
      this.offered.get(generation)?.onWrite?.(),
    );
    threads.offer('mark rolled back', (generation: number, store: number) => {
      const entry = this.opened.get(handleOf(generation, store));
      return entry?.store.markRolledBack(store === 0) ?? closed();
    });
  }

  private offerViews(threads: ThreadCalls): void {
    threads.offer('announce device', (generation: number, device: number) => {
      const explain = () => threads.call<never>(0, 'explain device', [generation]);
      const view = new DeviceView(stillOpening('The device is not open yet. Retry later'), explain);
      this.announced.set(generation, { view, stop: new AbortController(), replays: new Map() });
      this.devices.set(device, view.service);
    });
    threads.offer('share device', (generation: number, map: SliceMap) => {
      const store = (number: number) => this.store(generation, number);
      const record = (slice: number) => threads.call<void>(0, 'record slice', [generation, slice]);
      const { view, replays } = this.partOf(generation);
      view.serve(slicedDevice({ map, workers: threads.count, store, record }));
      replays.clear();
    });
    threads.offer('refuse device', (generation: number, code: string, message: string) => {
      const entry = this.announced.get(generation);
      entry?.view.refuse(new Failure('unreachable', code, message));
      entry?.replays.clear();
    });
    threads.offer('replays of device', (generation: number) => [
      ...(this.announced.get(generation)?.replays.values() ?? []),
    ]);
    threads.offer('retire device', (generation: number) => {
      const entry = this.announced.get(generation);
      this.announced.delete(generation);
      this.offered.delete(generation);
      entry?.view.refuse(refusalOf('closed'));
      entry?.stop.abort();
    });
  }

  /** Gives every worker a view of the device. `explain` serves its status until it is open. */
  async announce(device: number, explain: () => Promise<never>): Promise<DeviceStores> {
    const { threads } = this;
    const generation = ++this.lastGeneration;
    const offered: Offered = { explain };
    const numbers = new Set([0]);
    this.offered.set(generation, offered);
    const broadcast = async (name: string, ...values: unknown[]) => {
      await threads.callAll(name, [generation, ...values]);
    };
    await broadcast('announce device', device);
    return {
      workers: threads.count,
      view: this.partOf(generation).view.service,
      watch: this.watch(generation, 0),
      adopt: (store) => void this.opened.set(handleOf(generation, 0), { service: store, store }),
      open: async (spec) => {
        await threads.call(spec.store % threads.count, 'open store', [generation, spec]);
        numbers.add(spec.store);
        return this.store(generation, spec.store);
      },
      close: (store) => threads.call(store % threads.count, 'close store', [generation, store]),
      share: (map, record) => {
        offered.record = record;
        return broadcast('share device', map);
      },
      refuse: ({ code, message }) => broadcast('refuse device', code, message),
      hold: (isHeld) => broadcast('hold device', isHeld),
      onNextWrite: (listener) => {
        offered.onWrite = listener;
        return broadcast('watch device');
      },
      markRolledBack: async () => {
        for (const store of numbers)
          await threads.call(store % threads.count, 'mark rolled back', [generation, store]);
      },
      progress: async () =>
        sumOf((await threads.callAll<ReplayProgress[]>('replays of device', [generation])).flat()),
      retire: () => broadcast('retire device'),
    };
  }

  private partOf(generation: number): Announced {
    const entry = this.announced.get(generation);
    if (entry === undefined) throw refusalOf('closed');
    return entry;
  }

  private watch(generation: number, store: number): OpeningWatch {
    const { stop, replays } = this.partOf(generation);
    return { signal: stop.signal, onProgress: (progress) => void replays.set(store, progress) };
  }

  private store(generation: number, store: number): DeviceService {
    const worker = store % this.threads.count;
    const handle = handleOf(generation, store);
    return worker === this.threads.self
      ? this.local(handle)
      : remoteStore(this.threads, worker, handle);
  }

  private local(handle: number): DeviceService {
    const entry = this.opened.get(handle);
    if (entry === undefined) throw refusalOf('closed');
    return entry.service;
  }
}

/** `unreachable`, like a broken device, so that writes go to a handoff. */
export function stillOpening(message: string): Failure {
  return new Failure('unreachable', 'device-opening', message);
}

const closed = (): Promise<never> => Promise.reject(refusalOf('closed'));

function sumOf(replays: readonly ReplayProgress[]): ReplayProgress | undefined {
  if (replays.every(({ doneBytes, totalBytes }) => doneBytes >= totalBytes)) return undefined;
  return replays.reduce((a, b) => ({
    doneBytes: a.doneBytes + b.doneBytes,
    totalBytes: a.totalBytes + b.totalBytes,
  }));
}
