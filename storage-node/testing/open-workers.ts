/** Opens a device as a process with several workers does, all in one thread. */
import type { ThreadCalls } from '#common';
import type { DeviceService } from '#wire';
import { refusalOf } from '../failures.ts';
import type { IndexStorage } from '../index/index-store.ts';
import type { DeviceStores } from '../slices/device-stores.ts';
import { openSlices, type WholeDevice } from '../slices/open-slices.ts';
import { firstSliceOnly } from '../slices/slice-map.ts';
import { layoutOf, slicedDevice } from '../slices/sliced-device.ts';
import { WorkerStores } from '../slices/worker-stores.ts';
import type { DeviceStore } from '../store/device-store.ts';
import { type OpenDeviceOptions, openDevice } from '../store/open-device.ts';

export interface WorkersOptions extends Omit<OpenDeviceOptions, 'index' | 'hasPeers'> {
  readonly threads: readonly ThreadCalls[];
  readonly hasPeers: boolean;
  /** Undefined selects LevelDB. */
  indexOf(store: number): IndexStorage | undefined;
}

export interface WorkersDevice {
  /** By worker. */
  readonly views: readonly DeviceService[];
  /** By store number. */
  readonly stores: ReadonlyMap<number, DeviceStore>;
  /** Reads the stores without messages between threads, for consistent checks. */
  readonly direct: DeviceService;
  readonly close: WholeDevice['close'];
  readonly identity: WholeDevice['identity'];
  readonly controls: DeviceStores;
  /** Changes the number of active workers, and moves the stores that are not in use. */
  scale(active: number): Promise<void>;
}

export async function openWithWorkers(options: WorkersOptions): Promise<WorkersDevice> {
  const { threads, indexOf, folder, disk, log, hasPeers, clock } = options;
  const stores = new Map<number, DeviceStore>();
  const open = async (store: number, place: Partial<OpenDeviceOptions>) => {
    const index = indexOf(store);
    const opened = await openDevice({ ...options, ...place, ...(index && { index }) });
    stores.set(store, opened);
    return opened;
  };
  const workers = threads.map(
    (calls) => new WorkerStores({ threads: calls, clock }, (at) => open(at.store, at)),
  );
  const main = present(workers[0]);
  for (const { self } of threads.slice(1)) await main.join(self);
  const announced = await main.announce(0, () => Promise.reject(refusalOf('failed')));
  const parts = { device: 0, folder, disk, log, hasPeers: () => hasPeers, stores: announced };
  const { close, identity } = await openSlices(await open(0, {}), parts);
  const now = {
    get layout() {
      const map = announced.map ?? firstSliceOnly;
      return layoutOf({ map, writable: map }, stores);
    },
  };
  const sliced = slicedDevice(now, () => Promise.reject(new Error('the direct view is for reads')));
  // A store is closed while it moves.
  const direct = viaAnyWorker(() => (announced.isMoving ? announced.view : sliced));
  const scale = (active: number) => {
    present(threads[0]).active = active;
    return main.place();
  };
  const views = workers.map(({ devices }) => present(devices.get(0)));
  return { views, stores, direct, close, identity, controls: announced, scale };
}

/** Routes each call to the worker that `choose` returns. */
export function viaAnyWorker<View extends DeviceService>(choose: () => View): View {
  return new Proxy(choose(), { get: (_, name) => Reflect.get(choose(), name) });
}

function present<T>(value: T | undefined): T {
  if (value === undefined) throw new Error('a worker or a store is missing');
  return value;
}
