/**
 * Opens a device's additional stores, in the main thread, before it serves. No stored data moves.
 *
 * 1. Open the stores that `slices.json` lists.
 * 2. Create a store for each worker whose slice has never been written here, and copy the device's
 *    fences to it.
 * 3. Record the new stores. Until then they hold nothing else, so a crash only repeats step 2.
 * 4. Raise the device's format, so that earlier releases refuse it and a lost `slices.json` is
 *    detected.
 *
 * Steps 3 and 4 also precede the first write to any other slice.
 */
import { assert, type Disk, Failure, isFailure, joinPath, KeyedLocks, type Logger } from '#common';
import type { DeviceService } from '#wire';
import { refusalOf } from '../failures.ts';
import type { DeviceStore } from '../store/device-store.ts';
import { type DeviceIdentity, deviceFormat, hasIdentity, raiseFormat } from '../store/identity.ts';
import { dropInheritedMark, RefillMark } from '../store/refill-mark.ts';
import { asDeviceFailure } from '../store/space.ts';
import {
  findSliceMap,
  firstSliceOnly,
  type SliceMap,
  sliceMapLost,
  storeOfSlice,
  storesIn,
  writeSliceMap,
} from './slice-map.ts';
import type { DeviceStores } from './worker-stores.ts';

export interface SlicesOptions {
  /** The device's ID in the ring. */
  readonly device: number;
  readonly folder: string;
  readonly stores: DeviceStores;
  /** Other devices can refill a store whose folder is lost. */
  readonly hasPeers: boolean;
  readonly disk: Disk;
  readonly log: Logger;
}

export type WholeDevice = DeviceService & Pick<DeviceStore, 'identity' | 'close'>;

const fencesPage = 1_000;

/** `first` is store 0. It is closed with the returned device, or when this fails. */
export async function openSlices(first: DeviceStore, options: SlicesOptions): Promise<WholeDevice> {
  const { stores } = options;
  const { identity } = first;
  const slices = new Slices(first, options);
  try {
    const map = await slices.open();
    await stores.share(map, (slice) => slices.record(slice));
  } catch (error) {
    await slices.close();
    throw error;
  }
  return { ...stores.view, identity, close: () => slices.close() };
}

class Slices {
  private readonly first: DeviceStore;
  private readonly identity: DeviceIdentity;
  private readonly options: SlicesOptions;
  private readonly opened = new Set([0]);
  private readonly writing = new KeyedLocks();
  private map = firstSliceOnly;
  private isClosed = false;

  constructor(first: DeviceStore, options: SlicesOptions) {
    this.first = first;
    this.identity = first.identity;
    this.options = options;
    options.stores.adopt(first);
  }

  async open(): Promise<SliceMap> {
    const { disk, folder } = this.options;
    const stored = await findSliceMap(disk, folder);
    if (stored === undefined && this.identity.format === deviceFormat) throw sliceMapLost(folder);
    this.map = stored ?? firstSliceOnly;
    if (stored !== undefined) {
      // A killed process may have renamed the file without syncing the directory.
      await disk.syncDirectory(folder);
      if (this.identity.format < deviceFormat) await this.raiseFormat();
    }
    const listed = storesIn(this.map).slice(1);
    await allDone(listed.map((store) => this.reopenStore(store)));
    const added = await this.createStores();
    if (added.length > 0)
      await this.write(this.map.map((store, slice) => (added.includes(slice) ? slice : store)));
    return this.map;
  }

  record(slice: number): Promise<void> {
    return this.writing.within('', async () => {
      const { map } = this;
      if (this.isClosed) throw refusalOf('closed');
      if (map[slice] === undefined)
        await this.write(map.with(slice, storeOfSlice(map, slice, this.options.stores.workers)));
    });
  }

  async close(): Promise<void> {
    const { stores } = this.options;
    this.isClosed = true;
    // Nothing may write to the folder once the next process can lock it.
    await this.writing.within('', async () => {});
    await allDone([...this.opened].map((store) => stores.close(store)));
  }

  /** A device without space for more stores continues with those that it has. */
  private async createStores(): Promise<number[]> {
    const { stores, log } = this.options;
    const missing = [...this.map.keys()].filter(
      (slice) => slice < stores.workers && this.map[slice] === undefined,
    );
    if (missing.length === 0) return [];
    try {
      const { state, refilling = false } = await this.first.status();
      if (state !== 'ok') throw refusalOf(state);
      const created = await allDone(missing.map((store) => this.createStore(store, refilling)));
      await copyFences(this.first, created);
      return missing;
    } catch (error) {
      if (!isFailure(error, 'busy')) throw error;
      log.warn({ err: error }, 'cannot create a store for each worker; the next start tries again');
      return [];
    }
  }

  /** The folder may remain from an interrupted attempt. */
  private async createStore(store: number, isRefilling: boolean): Promise<DeviceService> {
    const { disk } = this.options;
    const folder = this.folderOf(store);
    await disk.makeDirectory(folder);
    // The lost data may have included this slice, or a fence.
    if (isRefilling) await (await RefillMark.open(disk, folder, false)).inherit();
    const service = await this.openStore(store, false);
    await disk.syncDirectory(folder);
    return service;
  }

  private async reopenStore(store: number): Promise<void> {
    const { disk, hasPeers } = this.options;
    const folder = this.folderOf(store);
    if (!hasPeers && !(await disk.exists(folder))) {
      const message = `${folder} is missing and there is no other replica. Put it back, or create it empty to continue without its data`;
      throw new Failure('corrupt', 'log-missing', message);
    }
    await dropInheritedMark(disk, { store: folder, device: this.options.folder });
    await this.openStore(store, hasPeers);
  }

  private folderOf(store: number): string {
    return joinPath(this.options.folder, 'stores', `${store}`);
  }

  private async openStore(store: number, replaced: boolean): Promise<DeviceService> {
    const { stores, device } = this.options;
    const mark = `${this.identity.mark}/${store}`;
    const service = await stores.open({
      device,
      store,
      folder: this.folderOf(store),
      deviceId: this.identity.device,
      clusterId: this.identity.cluster,
      mark,
      newMark: mark,
      replaced,
    });
    this.opened.add(store);
    return service;
  }

  private async write(map: SliceMap): Promise<void> {
    const { disk, folder } = this.options;
    try {
      if (!(await hasIdentity(disk, folder, this.identity))) throw refusalOf('failed');
      // Invariant: a slice never changes its store.
      assert(
        this.map.every((store, slice) => store === undefined || store === map[slice]),
        'a recorded slice keeps its store',
      );
      await writeSliceMap(disk, folder, map);
      await this.raiseFormat();
    } catch (error) {
      throw asDeviceFailure(error);
    }
    this.map = map;
  }

  private raiseFormat(): Promise<void> {
    const { disk, folder } = this.options;
    return raiseFormat(disk, folder, { ...this.identity, format: deviceFormat });
  }
}

async function copyFences(from: DeviceService, to: readonly DeviceService[]): Promise<void> {
  let where = {};
  for (;;) {
    const { fences, next } = await from.survey({ what: 'fences', limit: fencesPage, ...where });
    await allDone(to.flatMap((store) => fences.map((fence) => store.raiseFence(fence))));
    if (next === undefined) return;
    where = { after: next };
  }
}

/** Waits for all before it fails, so that no store opens after its device was closed. */
async function allDone<T>(work: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(work);
  return await Promise.all(work);
}
