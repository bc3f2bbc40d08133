/** One worker's part of the devices: the stores that it has open, and its view of each whole device. Store n belongs to worker n modulo their number. */
import type { ThreadCalls } from '#common';
import { type DeviceService, slicesMax } from '#wire';
import { refusalOf } from '../failures.ts';
import type { DeviceStore } from '../store/device-store.ts';
import type { OpenDeviceOptions } from '../store/open-device.ts';
import { withOlderBlobs } from './older-blobs.ts';
import { remoteStore, serveStores } from './remote-store.ts';
import type { SliceMap } from './slice-map.ts';
import { slicedDevice } from './sliced-device.ts';

export interface StoreName {
  /** The ring's number. */
  readonly device: number;
  readonly store: number;
}

export type StorePlace = StoreName &
  Pick<OpenDeviceOptions, 'folder' | 'deviceId' | 'clusterId' | 'mark' | 'newMark' | 'replaced'>;

interface Opened {
  readonly service: DeviceService;
  readonly store: DeviceStore;
}

const handleOf = ({ device, store }: StoreName): number => device * slicesMax + store;

export class WorkerStores {
  /** By the ring's number. */
  readonly devices = new Map<number, DeviceService>();
  readonly workers: number;
  private readonly threads: ThreadCalls;
  private readonly opened = new Map<number, Opened>();
  /** In the main thread only. */
  private readonly recorders = new Map<number, (slice: number) => Promise<void>>();

  constructor(threads: ThreadCalls, openStore: (place: StorePlace) => Promise<DeviceStore>) {
    this.threads = threads;
    this.workers = threads.count;
    serveStores(threads, (handle) => this.local(handle));
    threads.offer('open store', async (place: StorePlace) => {
      const store = await openStore(place);
      const service = withOlderBlobs(store, this.store({ ...place, store: 0 }));
      this.opened.set(handleOf(place), { service, store });
    });
    threads.offer('close store', (name: StoreName) =>
      this.opened.get(handleOf(name))?.store.close(),
    );
    threads.offer('add device', (device: number, map: SliceMap) => {
      const store = (number: number) => this.store({ device, store: number });
      const record = (slice: number) => threads.call<void>(0, 'record slice', [device, slice]);
      this.devices.set(device, slicedDevice({ map, workers: threads.count, store, record }));
    });
    threads.offer('record slice', (device: number, slice: number) =>
      this.recorders.get(device)?.(slice),
    );
  }

  /** Store 0 is opened by the main thread itself. */
  adopt(device: number, store: DeviceStore): void {
    this.opened.set(handleOf({ device, store: 0 }), { service: store, store });
  }

  async open(place: StorePlace): Promise<DeviceService> {
    await this.threads.call(place.store % this.workers, 'open store', [place]);
    return this.store(place);
  }

  close({ device, store }: StoreName): Promise<void> {
    return this.threads.call(store % this.workers, 'close store', [{ device, store }]);
  }

  /** Gives every worker a view of the device, once its stores are open. */
  async share(
    device: number,
    map: SliceMap,
    record: (slice: number) => Promise<void>,
  ): Promise<void> {
    this.recorders.set(device, record);
    await this.threads.callAll('add device', [device, map]);
  }

  private store(name: StoreName): DeviceService {
    const worker = name.store % this.workers;
    if (worker === this.threads.self) return this.local(handleOf(name));
    return remoteStore(this.threads, worker, handleOf(name));
  }

  private local(handle: number): DeviceService {
    const found = this.opened.get(handle);
    if (found === undefined) throw refusalOf('closed');
    return found.service;
  }
}
