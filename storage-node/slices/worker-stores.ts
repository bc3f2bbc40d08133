/** A worker's open stores, and its view of each device. The main thread directs all workers. */
import { type Clock, Failure, type ThreadCalls, unlessLate } from '#common';
import { type DeviceService, type Fence, slicesMax } from '#wire';
import { refusalOf } from '../failures.ts';
import type { DeviceStore } from '../store/device-store.ts';
import type { ReplayProgress } from '../store/recovery.ts';
import type { OpeningWatch } from '../store/reindexing-device.ts';
import {
  type DeviceDescription,
  DeviceStores,
  type OtherReplicas,
  type StoreFolder,
} from './device-stores.ts';
import { DeviceView } from './device-view.ts';
import { withOlderBlobs } from './older-blobs.ts';
import { probeReplica } from './probe-replica.ts';
import { remoteStore, serveStores } from './remote-store.ts';
import { layoutOf, type SliceLayout, slicedDevice } from './sliced-device.ts';
import { moveMsMax, StoreRoute } from './store-route.ts';

export type StoreOpenSpec = StoreFolder & OpeningWatch;

export interface WorkerStoresParts {
  readonly threads: ThreadCalls;
  readonly clock: Clock;
  /** Whether the devices that share data with this one serve, wherever they are. */
  readonly arePeersInService?: (device: number) => Promise<boolean>;
}

/** This worker's part of an announced device. */
interface Part {
  readonly view: DeviceView;
  readonly stop: AbortController;
  readonly replays: Map<number, ReplayProgress>;
  readonly routes: Map<number, StoreRoute>;
  described?: DeviceDescription;
  /** Present while the device serves. Calls in progress follow its changes. */
  serving?: { layout: SliceLayout } | undefined;
}

/** A replica that takes longer to answer counts as closed. */
const probeMsMax = 10_000;

const handleOf = (generation: number, store: number): number => generation * slicesMax + store;

export class WorkerStores {
  /** By device ID. */
  readonly devices = new Map<number, DeviceService>();
  private readonly threads: ThreadCalls;
  private readonly clock: Clock;
  private readonly opened = new Map<number, { service: DeviceService; store: DeviceStore }>();
  /** By generation, a number that increases with each announcement. */
  private readonly parts = new Map<number, Part>();
  // The following fields are used in the main thread only.
  private readonly handles = new Map<number, DeviceStores>();
  private readonly workers = new Set([0]);
  private readonly placing = new Set<DeviceStores>();
  private lastGeneration = 0;
  private readonly arePeersInService: (device: number) => Promise<boolean>;

  constructor(
    { threads, clock, arePeersInService = async () => true }: WorkerStoresParts,
    openStore: (spec: StoreOpenSpec) => Promise<DeviceStore>,
  ) {
    this.threads = threads;
    this.clock = clock;
    this.arePeersInService = arePeersInService;
    serveStores(threads, (handle) => this.local(handle).service);
    threads.offer('open store', async (generation: number, spec: StoreFolder) => {
      const first = this.storeIn(0, generation, 0);
      const store = await openStore({ ...spec, ...this.watch(generation, spec.store) });
      const service = withOlderBlobs(store, first);
      this.opened.set(handleOf(generation, spec.store), { service, store });
    });
    threads.offer('close store', (generation: number, store: number) => {
      const entry = this.opened.get(handleOf(generation, store));
      // Until the device is retired, a store that stays reports that it is closed.
      const { isRetired, places } = this.parts.get(generation)?.described ?? {};
      if (isRetired || places?.some(([number, place]) => number === store && place === null))
        this.opened.delete(handleOf(generation, store));
      return entry?.store.close();
    });
    threads.offer('mark rolled back', (generation: number, store: number) =>
      this.local(handleOf(generation, store)).store.markRolledBack(store === 0),
    );
    threads.offer('raise fences', async (generation: number, number: number, fences: Fence[]) => {
      const { store } = this.local(handleOf(generation, number));
      await Promise.all(fences.map((fence) => store.raiseFence(fence)));
    });
    threads.offer('start feed', async (generation: number, number: number, newId: string) => {
      const { store } = this.local(handleOf(generation, number));
      await store.survey({ what: 'feed', after: '', trim: '', newId, limit: 1 });
    });
    threads.offer('describe device', (generation: number, description: DeviceDescription) =>
      this.follow(generation, description),
    );
    threads.offer('replays of device', (generation: number) => [
      ...(this.parts.get(generation)?.replays.values() ?? []),
    ]);
    const handle = (generation: number) => this.handles.get(generation);
    threads.offer(
      'record slice',
      (generation: number, slice: number) => handle(generation)?.keeper?.record(slice) ?? closed(),
    );
    threads.offer('explain device', (at: number) => handle(at)?.explain() ?? closed());
    threads.offer('device written', (generation: number) => handle(generation)?.onWrite?.());
  }

  /** Gives every worker a view of the device. `explain` serves its status until it is open. */
  async announce(device: number, explain: () => Promise<never>): Promise<DeviceStores> {
    const { threads, workers } = this;
    const generation = ++this.lastGeneration;
    for (const [earlier, { isGone }] of this.handles) if (isGone) this.handles.delete(earlier);
    const stores = new DeviceStores({
      threads,
      workers,
      device,
      generation,
      explain,
      local: () => ({
        view: this.partOf(generation).view.service,
        watch: this.watch(generation, 0),
      }),
      adopt: (store) => void this.opened.set(handleOf(generation, 0), { service: store, store }),
    });
    this.handles.set(generation, stores);
    await stores.change({});
    return stores;
  }

  /** Gives a new worker its views. It can have stores from then on. */
  async join(worker: number): Promise<void> {
    this.workers.add(worker);
    await Promise.all([...this.handles.values()].map((stores) => stores.describeTo(worker)));
  }

  leave(worker: number): void {
    this.workers.delete(worker);
  }

  hasStoresIn(worker: number): boolean {
    return [...this.handles.values()].some((stores) => stores.isIn(worker));
  }

  get isPlaced(): boolean {
    return [...this.handles.values()].every(
      ({ keeper, misplaced }) => keeper === undefined || misplaced.length === 0,
    );
  }

  /** Moves stores to the active workers. One device at a time, so that no quorum waits. */
  async place(): Promise<void> {
    for (const stores of this.handles.values()) {
      if (stores.keeper === undefined || this.placing.has(stores)) continue;
      this.placing.add(stores);
      const placed = stores.keeper
        .place(this.replicasOf(stores))
        .finally(() => this.placing.delete(stores));
      await this.unlessHung(stores, placed);
    }
  }

  private replicasOf(own: DeviceStores): OtherReplicas {
    const devices = () => [...this.handles].filter(([, one]) => !one.isRetired);
    const areOpen = () => devices().every(([, one]) => one === own || one.isWhole);
    const serve = async (stores: readonly number[]) => {
      if (!areOpen()) return false;
      // The device's own stores are probed too, since they would not open again without their index
      // process.
      const probes = devices().flatMap(([generation, { view }]) =>
        stores.map((store) => {
          const routed = this.partOf(generation).routes.get(store)?.service;
          return probeReplica(view, routed ?? this.storeIn(0, generation, 0));
        }),
      );
      const answers = Promise.all([...probes, this.arePeersInService(own.device)]);
      return (await unlessLate(this.clock, probeMsMax, answers))?.every(Boolean) === true;
    };
    return { serve, areOpen };
  }

  /**
   * Waits while the device's moves advance. A hung move must not keep the stores of other devices
   * closed.
   */
  private async unlessHung(stores: DeviceStores, placed: Promise<void>): Promise<void> {
    const isPlaced = placed.then(() => true);
    for (;;) {
      const { places } = stores;
      if ((await unlessLate(this.clock, moveMsMax, isPlaced)) || stores.places === places) return;
    }
  }

  /** Returns the moving stores that this worker still uses. */
  private async follow(generation: number, next: DeviceDescription): Promise<number[]> {
    const part = this.parts.get(generation) ?? this.addPart(generation, next);
    const before = part.described;
    if (before === undefined || next.version > before.version) {
      part.described = next;
      this.followPlaces(generation, part, next);
      this.followState(generation, part, next);
      if (next.watches > (before?.watches ?? 0))
        part.view.onWrite = () => {
          // The call fails only while the process ends, when no position advances any more.
          void Promise.allSettled([this.threads.call(0, 'device written', [generation])]);
        };
    }
    // A description that was overtaken must still be answered truly.
    const moving = part.described?.places.filter(([, place]) => place === null) ?? [];
    const inUse = moving.map(async ([store]) =>
      (await part.routes.get(store)?.pause()) ? [] : store,
    );
    return (await Promise.all(inUse)).flat();
  }

  private addPart(generation: number, { device, isRetired }: DeviceDescription): Part {
    const explain = () => this.threads.call<never>(0, 'explain device', [generation]);
    const view = new DeviceView(stillOpening('The device is not open yet. Retry later'), explain);
    const part = { view, stop: new AbortController(), replays: new Map(), routes: new Map() };
    this.parts.set(generation, part);
    if (!isRetired) this.devices.set(device, view.service);
    return part;
  }

  private followPlaces(generation: number, { routes }: Part, { places }: DeviceDescription): void {
    if (places.length === 0) routes.clear();
    for (const [store, place] of places) {
      const route = routes.get(store) ?? new StoreRoute(this.clock);
      routes.set(store, route);
      if (typeof place === 'number') route.leadTo(this.storeIn(place, generation, store));
      else if (place !== null) route.leadTo(new Failure('unreachable', 'device-broken', place));
    }
  }

  private followState(generation: number, part: Part, next: DeviceDescription): void {
    const { view, replays } = part;
    const { slices, refusal } = next;
    view.hold(next.isHeld);
    if (next.isRetired) {
      view.refuse(refusalOf('closed'));
      part.stop.abort();
      part.routes.clear();
      part.serving = undefined;
    } else if (slices !== undefined) {
      const stores = new Map([...part.routes].map(([store, { service }]) => [store, service]));
      const layout = layoutOf(slices, stores.set(0, this.storeIn(0, generation, 0)));
      if (part.serving !== undefined) part.serving.layout = layout;
      else {
        part.serving = { layout };
        const record = (slice: number) =>
          this.threads.call<void>(0, 'record slice', [generation, slice]);
        view.serve(slicedDevice(part.serving, record));
      }
      replays.clear();
    } else if (refusal !== undefined) {
      part.serving = undefined;
      view.refuse(new Failure('unreachable', ...refusal));
      if (next.places.length === 0) replays.clear();
    }
  }

  private partOf(generation: number): Part {
    const part = this.parts.get(generation);
    if (part === undefined || part.stop.signal.aborted) throw refusalOf('closed');
    return part;
  }

  private watch(generation: number, store: number): OpeningWatch {
    const { stop, replays } = this.partOf(generation);
    return { signal: stop.signal, onProgress: (progress) => void replays.set(store, progress) };
  }

  private storeIn(worker: number, generation: number, store: number): DeviceService {
    const handle = handleOf(generation, store);
    // A store that is closed here goes through `serveStores`, which refuses its calls.
    const local = worker === this.threads.self ? this.opened.get(handle) : undefined;
    return local?.service ?? remoteStore(this.threads, worker, handle);
  }

  private local(handle: number) {
    const entry = this.opened.get(handle);
    if (entry === undefined) throw refusalOf('closed');
    return entry;
  }
}

/** `unreachable`, like a broken device, so that a handoff can replace it. */
export function stillOpening(message: string): Failure {
  return new Failure('unreachable', 'device-opening', message);
}

const closed = (): Promise<never> => Promise.reject(refusalOf('closed'));
