/** Opens a device as a process with several workers does, all in one thread. */
import type { ThreadCalls } from '#common';
import type { DeviceService } from '#wire';
import { refusalOf } from '../failures.ts';
import type { IndexStorage } from '../index/index-store.ts';
import { openSlices, type WholeDevice } from '../slices/open-slices.ts';
import { findSliceMap, firstSliceOnly } from '../slices/slice-map.ts';
import { slicedDevice } from '../slices/sliced-device.ts';
import { type DeviceStores, WorkerStores } from '../slices/worker-stores.ts';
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
}

export async function openWithWorkers(options: WorkersOptions): Promise<WorkersDevice> {
  const { threads, indexOf, folder, disk, log, hasPeers } = options;
  const stores = new Map<number, DeviceStore>();
  const open = async (store: number, place: Partial<OpenDeviceOptions>) => {
    const index = indexOf(store);
    const opened = await openDevice({ ...options, ...place, ...(index && { index }) });
    stores.set(store, opened);
    return opened;
  };
  const workers = threads.map((calls) => new WorkerStores(calls, (at) => open(at.store, at)));
  const announced = await present(workers[0]).announce(0, () =>
    Promise.reject(refusalOf('failed')),
  );
  const parts = { device: 0, folder, disk, log, hasPeers, stores: announced };
  const { close, identity } = await openSlices(await open(0, {}), parts);
  const direct = slicedDevice({
    map: (await findSliceMap(disk, folder)) ?? firstSliceOnly,
    workers: threads.length,
    store: (number) => present(stores.get(number)),
    record: () => Promise.reject(new Error('the direct view is for reads')),
  });
  const views = workers.map(({ devices }) => present(devices.get(0)));
  return { views, stores, direct, close, identity, controls: announced };
}

/** Routes each call to the worker that `choose` returns. */
export function viaAnyWorker<View extends DeviceService>(choose: () => View): View {
  return new Proxy(choose(), { get: (_, name) => Reflect.get(choose(), name) });
}

function present<T>(value: T | undefined): T {
  if (value === undefined) throw new Error('a worker or a store is missing');
  return value;
}
