/**
 * The main thread's handle on one device in all workers. It keeps the device's description, and
 * sends all of it after every change, so that a worker that starts later needs only the newest.
 */
import { type Failure, KeyedLocks, type ThreadCalls } from '#common';
import type { DeviceService, Fence } from '#wire';
import { refusalOf } from '../failures.ts';
import type { DeviceStore } from '../store/device-store.ts';
import type { OpenDeviceOptions } from '../store/open-device.ts';
import type { ReplayProgress } from '../store/recovery.ts';
import type { OpeningWatch } from '../store/reindexing-device.ts';
import type { SliceMap } from './slice-map.ts';

export interface StoreName {
  /** The device's ID in the ring. */
  readonly device: number;
  readonly store: number;
}

export type StoreFolder = StoreName &
  Pick<OpenDeviceOptions, 'folder' | 'deviceId' | 'clusterId' | 'mark' | 'newMark' | 'replaced'>;

/** A worker's number, null during a move, or the reason why the store is not open. */
export type StorePlace = number | null | string;

export interface DeviceDescription {
  /** Calls may overtake each other, so a worker ignores versions below its current version. */
  readonly version: number;
  readonly device: number;
  /** The place of each store except store 0, which stays in the main thread. */
  readonly places: readonly (readonly [store: number, place: StorePlace])[];
  /** Present while the device serves. Only slices in `writable` are known to every worker. */
  readonly slices?: { readonly map: SliceMap; readonly writable: SliceMap } | undefined;
  readonly refusal?: readonly [code: string, message: string] | undefined;
  readonly isHeld: boolean;
  /** Counts the calls of `onNextWrite`. */
  readonly watches: number;
  readonly isRetired: boolean;
}

/** The devices that must serve while a store of this one is closed. */
export interface OtherReplicas {
  /** Asks the devices whether their replicas of these stores work. */
  serve(stores: readonly number[]): Promise<boolean>;
  /** Whether the devices in this process have all their stores open at this moment. */
  areOpen(): boolean;
}

/** What the open device does for the workers (`open-slices.ts`). */
export interface SliceKeeper {
  /** Makes a slice writable. */
  record(slice: number): Promise<void>;
  /** Moves the stores that are not in their workers. */
  place(replicas: OtherReplicas): Promise<void>;
}

export interface DeviceStoresParts {
  readonly threads: ThreadCalls;
  readonly device: number;
  /** Distinguishes the announcements of one device. */
  readonly generation: number;
  /** Serves the device's status until it is open. */
  explain(): Promise<never>;
  /** The workers that have joined, the main thread included. */
  readonly workers: ReadonlySet<number>;
  /** The main thread's own part, which exists once the first description was sent. */
  local(): { readonly view: DeviceService; readonly watch: OpeningWatch };
  adopt(first: DeviceStore): void;
}

export class DeviceStores {
  private readonly parts: DeviceStoresParts;
  keeper: SliceKeeper | undefined;
  onWrite: (() => void) | undefined;
  /** The worker in which each store is open or opening. */
  private readonly hosts = new Map<number, number>();
  private readonly changes = new KeyedLocks();
  private description: DeviceDescription;

  constructor(parts: DeviceStoresParts) {
    this.parts = parts;
    const { device } = parts;
    const initial = { places: [], isHeld: false, watches: 0, isRetired: false };
    this.description = { version: 0, device, ...initial };
  }

  /** The most workers that the process may run. */
  get workers(): number {
    return this.parts.threads.count;
  }

  get view(): DeviceService {
    return this.parts.local().view;
  }

  /** For store 0, which the main thread opens itself and then passes to `adopt`. */
  get watch(): OpeningWatch {
    return this.parts.local().watch;
  }

  get map(): SliceMap | undefined {
    return this.description.slices?.map;
  }

  /** Changes to a new array at each step of a move. */
  get places(): DeviceDescription['places'] {
    return this.description.places;
  }

  /** The stores that are not open in the worker that should have them. */
  get misplaced(): number[] {
    const { threads } = this.parts;
    return this.description.places.flatMap(([store, place]) =>
      place === threads.workerOf(store) ? [] : store,
    );
  }

  get isMoving(): boolean {
    return this.description.places.some(([, place]) => place === null);
  }

  get device(): number {
    return this.parts.device;
  }

  get isRetired(): boolean {
    return this.description.isRetired;
  }

  /** False while the device opens, and while one of its stores moves or has failed to open. */
  get isWhole(): boolean {
    const { slices, places } = this.description;
    return slices !== undefined && places.every(([, place]) => typeof place === 'number');
  }

  get openStores(): number[] {
    return [...this.hosts.keys()];
  }

  isOpen(store: number): boolean {
    return this.hosts.has(store);
  }

  isIn(worker: number): boolean {
    return [...this.hosts.values()].includes(worker);
  }

  adopt(first: DeviceStore): void {
    this.parts.adopt(first);
    this.hosts.set(0, 0);
  }

  /** Serializes the changes of the set of stores, and of their places. */
  exclusively<T>(work: () => Promise<T>): Promise<T> {
    return this.changes.within('', work);
  }

  /** Once the store is open, every worker raises its fences in this store too. */
  async open(spec: StoreFolder): Promise<void> {
    const { store } = spec;
    const host = this.parts.threads.workerOf(store);
    this.hosts.set(store, host);
    try {
      await this.call(host, 'open store', spec);
    } catch (error) {
      this.hosts.delete(store);
      throw error;
    }
    await this.setPlaces([store], () => host);
  }

  async raiseFences(store: number, fences: readonly Fence[]): Promise<void> {
    await this.callStore(store, 'raise fences', fences);
  }

  async startFeed(store: number, id: string): Promise<void> {
    await this.callStore(store, 'start feed', id);
  }

  private async callStore(store: number, name: string, ...values: unknown[]): Promise<void> {
    const host = this.hosts.get(store);
    if (host === undefined) throw refusalOf('closed');
    await this.call(host, name, store, ...values);
  }

  async close(store: number): Promise<void> {
    if (this.isOpen(store))
      await this.callStore(store, 'close store').finally(() => this.hosts.delete(store));
  }

  /** Stops the calls to these stores. Returns those that no worker uses; the others serve again. */
  async pause(stores: readonly number[]): Promise<number[]> {
    const inUse = (await this.setPlaces(stores, () => null)).flat();
    if (inUse.length > 0) await this.setPlaces(inUse, (store) => this.hosts.get(store) ?? null);
    return stores.filter((store) => !inUse.includes(store));
  }

  async refuseStore(store: number, reason: string): Promise<void> {
    await this.setPlaces([store], () => reason);
  }

  /** Makes every view serve. A slice may be written only when all workers look for it there. */
  async share(map: SliceMap): Promise<void> {
    const { slices } = this.description;
    if (slices !== undefined) await this.change({ slices: { map, writable: slices.writable } });
    await this.change({ slices: { map, writable: map }, refusal: undefined });
  }

  /** Sets the failure that the views return until the device is open. */
  async refuse({ code, message }: Failure): Promise<void> {
    await this.change({ refusal: [code, message], slices: undefined, places: [] });
  }

  /** While the device is held, the views reject everything but `status`. */
  readonly hold = async (isHeld: boolean): Promise<void> => void (await this.change({ isHeld }));

  /** `listener` is called at the next write, at most once for each worker. */
  readonly onNextWrite = async (listener: () => void): Promise<void> => {
    this.onWrite = listener;
    await this.change({ watches: this.description.watches + 1 });
  };

  /** Durably starts a refill of every store. */
  markRolledBack(): Promise<void> {
    return this.exclusively(async () => {
      for (const store of [0, ...this.description.places.map(([number]) => number)])
        await this.callStore(store, 'mark rolled back');
    });
  }

  /** Summed over the stores; undefined unless one is replaying its log. */
  async progress(): Promise<ReplayProgress | undefined> {
    const replays = (await this.callAll<ReplayProgress[]>('replays of device')).flat();
    if (replays.every(({ doneBytes, totalBytes }) => doneBytes >= totalBytes)) return undefined;
    return replays.reduce((a, b) => ({
      doneBytes: a.doneBytes + b.doneBytes,
      totalBytes: a.totalBytes + b.totalBytes,
    }));
  }

  /** Closes the views permanently and stops log replays. The stores must still be closed. */
  async retire(): Promise<void> {
    this.keeper = undefined;
    this.onWrite = undefined;
    await this.change({ isRetired: true });
  }

  /** The status of a device that does not serve. */
  explain(): Promise<never> {
    return this.description.isRetired ? Promise.reject(refusalOf('closed')) : this.parts.explain();
  }

  get isGone(): boolean {
    return this.description.isRetired && this.hosts.size === 0;
  }

  async describeTo(worker: number): Promise<void> {
    await this.call(worker, 'describe device', this.description);
  }

  /** Each worker answers with the moving stores that it still uses. */
  change(changed: Partial<DeviceDescription>): Promise<number[][]> {
    this.description = { ...this.description, ...changed, version: this.description.version + 1 };
    return this.callAll('describe device', this.description);
  }

  private setPlaces(stores: readonly number[], placeOf: (store: number) => StorePlace) {
    const places = new Map(this.description.places);
    for (const store of stores) places.set(store, placeOf(store));
    return this.change({ places: [...places] });
  }

  private callAll<Result>(name: string, ...values: unknown[]): Promise<Result[]> {
    return Promise.all(
      [...this.parts.workers].map((one) => this.call<Result>(one, name, ...values)),
    );
  }

  private call<Result>(worker: number, name: string, ...values: unknown[]): Promise<Result> {
    return this.parts.threads.call(worker, name, [this.parts.generation, ...values]);
  }
}
