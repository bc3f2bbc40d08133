/**
 * Opens, creates and moves a device's additional stores, from the main thread. No stored data
 * moves. Before the first write to a slice:
 *
 * 1. Create the store of the slice's worker, unless it exists. Every worker now raises new fences
 *    in it too. Then copy the device's fences to it.
 * 2. Record the slice. Until then a new store holds nothing else, so a crash only repeats step 1.
 * 3. Raise the device's format, so that earlier releases refuse it and a lost `slices.json` is
 *    detected.
 * 4. Tell every worker where the slice is, and then that it may be written.
 *
 * A store moves to another worker as in a restart: it is closed, and opened again. A move only
 * gains speed, so it waits for as long as another replica does not serve (quorum/DESIGN.md).
 */
import { assert, type Disk, Failure, isFailure, joinPath, type Logger, messageOf } from '#common';
import type { DeviceService } from '#wire';
import { refusalOf } from '../failures.ts';
import { asDeviceFailure } from '../space/space.ts';
import type { DeviceStore } from '../store/device-store.ts';
import { type DeviceIdentity, deviceFormat, hasIdentity, raiseFormat } from '../store/identity.ts';
import { dropInheritedMark, RefillMark } from '../store/refill-mark.ts';
import type { DeviceStores, OtherReplicas, SliceKeeper } from './device-stores.ts';
import {
  findSliceMap,
  firstSliceOnly,
  type SliceMap,
  sliceMapLost,
  storesIn,
  writeSliceMap,
} from './slice-map.ts';

export interface SlicesOptions {
  /** The device's ID in the ring. */
  readonly device: number;
  readonly folder: string;
  readonly stores: DeviceStores;
  /** Other devices can refill a store whose folder is lost. */
  hasPeers(): boolean;
  readonly disk: Disk;
  readonly log: Logger;
}

export type WholeDevice = DeviceService & Pick<DeviceStore, 'identity' | 'close'>;

const fencesPage = 1_000;
/** Stores that move together wait for each other's syncs, and a single replica has no quorum. */
const movesMax = 2;

/** `first` is store 0. It is closed with the returned device, or when this fails. */
export async function openSlices(first: DeviceStore, options: SlicesOptions): Promise<WholeDevice> {
  const { stores } = options;
  const { identity } = first;
  const slices = new Slices(first, options);
  try {
    await stores.exclusively(() => slices.open());
  } catch (error) {
    await slices.close();
    throw error;
  }
  return { ...stores.view, identity, close: () => slices.close() };
}

class Slices implements SliceKeeper {
  private readonly first: DeviceStore;
  private readonly identity: DeviceIdentity;
  private readonly options: SlicesOptions;
  private map = firstSliceOnly;
  /** The slice map that all workers know, and may use for writes. */
  private shared: SliceMap | undefined;
  /** Slices that wait to be recorded. They go through the steps together. */
  private readonly requested = new Set<number>();
  private isClosed = false;

  constructor(first: DeviceStore, options: SlicesOptions) {
    this.first = first;
    this.identity = first.identity;
    this.options = options;
    options.stores.adopt(first);
  }

  async open(): Promise<void> {
    const { disk, folder, stores } = this.options;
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
    stores.keeper = this;
    await stores.share(this.map);
  }

  record(slice: number): Promise<void> {
    const { stores } = this.options;
    this.requested.add(slice);
    return stores.exclusively(async () => {
      if (this.isClosed) throw refusalOf('closed');
      const slices = [slice, ...this.requested].filter((one) => this.map[one] === undefined);
      this.requested.clear();
      if (slices.length > 0) await this.addSlices(slices);
      if (this.shared !== this.map) await stores.share(this.map);
      this.shared = this.map;
    });
  }

  private async addSlices(slices: readonly number[]): Promise<void> {
    const { workers } = this.options.stores;
    const map = [...this.map];
    const add = async (store: number) => {
      if (map[store] === undefined && (await this.addStore(store))) map[store] = store;
    };
    await allDone([...new Set(slices.map((slice) => slice % workers))].map(add));
    for (const slice of slices) map[slice] ??= map[slice % workers] ?? 0;
    await this.write(map);
  }

  async place(replicas: OtherReplicas): Promise<void> {
    const { stores } = this.options;
    const those = (isOpen: boolean, among = stores.misplaced) =>
      stores.misplaced.filter((store) => among.includes(store) && stores.isOpen(store) === isOpen);
    const move = (moving: number[]) => Promise.all(moving.map((store) => this.move(store)));
    // Opening a store that is closed only adds redundancy.
    for (const next of batchesOf(those(false)))
      await stores.exclusively(async () => this.isClosed || move(those(false, next)));
    for (const next of batchesOf(those(true))) {
      if (this.isClosed || !(await this.isHealthy()) || !(await replicas.serve(next))) return;
      await stores.exclusively(async () => {
        // Invariant: nothing is awaited between this check and the pause, which other moves then
        // see.
        if (!this.isClosed && replicas.areOpen()) await move(await stores.pause(those(true, next)));
      });
    }
  }

  async close(): Promise<void> {
    const { stores } = this.options;
    this.isClosed = true;
    // Nothing may write to the folder once the next process can lock it.
    await stores.exclusively(() => allDone(stores.openStores.map((store) => stores.close(store))));
  }

  /** A store on a full or failing disk might not open again, and its failure must stay visible. */
  private async isHealthy(): Promise<boolean> {
    try {
      const { state, disk } = await this.options.stores.view.status();
      return state === 'ok' && (disk?.health ?? 'healthy') === 'healthy';
    } catch (error) {
      if (!isFailure(error)) throw error;
      return false;
    }
  }

  /** A store that does not open again refuses its calls, and the next `place` retries. */
  private async move(store: number): Promise<void> {
    const { stores, disk, folder, log } = this.options;
    try {
      await stores.close(store);
      // An unmounted disk leaves an empty folder, or another disk.
      if (!(await hasIdentity(disk, folder, this.identity))) throw refusalOf('failed');
      await this.reopenStore(store);
    } catch (error) {
      await stores.refuseStore(store, `Cannot open ${this.folderOf(store)}: ${messageOf(error)}`);
      if (!isFailure(error)) throw error;
      if (error.kind !== 'closed') log.error({ err: error, store }, 'cannot open a store again');
    }
  }

  /** A device without space for another store continues with its existing stores. */
  private async addStore(store: number): Promise<boolean> {
    try {
      const { state, refilling = false } = await this.first.status();
      if (state !== 'ok') throw refusalOf(state);
      await this.createStore(store, refilling);
    } catch (error) {
      if (!isFailure(error, 'busy')) throw error;
      this.options.log.warn({ err: error, store }, 'cannot create a store for a worker');
      return false;
    }
    return true;
  }

  /** The folder may remain from an interrupted attempt, and the store may even be open. */
  private async createStore(store: number, isRefilling: boolean): Promise<void> {
    const { disk, stores } = this.options;
    const folder = this.folderOf(store);
    if (!stores.isOpen(store)) {
      await disk.makeDirectory(folder);
      // The lost data may have included this slice, or a fence.
      if (isRefilling) await (await RefillMark.open(disk, folder, false)).inherit();
      await this.openStore(store, false);
    }
    await disk.syncDirectory(folder);
    // With the first store's feed ID, readers take in the new store without a gap.
    const feedId = this.first.feedId();
    if (feedId !== '' && !isRefilling) await stores.startFeed(store, feedId);
    for (let where = {}; ;) {
      const page = await this.first.survey({ what: 'fences', limit: fencesPage, ...where });
      await stores.raiseFences(store, page.fences);
      if (page.next === undefined) return;
      where = { after: page.next };
    }
  }

  private async reopenStore(store: number): Promise<void> {
    const { disk } = this.options;
    const hasPeers = this.options.hasPeers();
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

  private async openStore(store: number, replaced: boolean): Promise<void> {
    const { stores, device } = this.options;
    const mark = `${this.identity.mark}/${store}`;
    await stores.open({
      device,
      store,
      folder: this.folderOf(store),
      deviceId: this.identity.device,
      clusterId: this.identity.cluster,
      mark,
      newMark: mark,
      replaced,
    });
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

const batchesOf = (stores: readonly number[]): number[][] =>
  Array.from({ length: Math.ceil(stores.length / movesMax) }, (_, batch) =>
    stores.slice(batch * movesMax, (batch + 1) * movesMax),
  );

/** Waits for all of the work before failing, so that no store opens after its device was closed. */
async function allDone<T>(work: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(work);
  return await Promise.all(work);
}
