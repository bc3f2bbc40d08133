/** A simulated machine: the production storage node on a disk that loses unsynced writes. */
import {
  createMetrics,
  defaultsOf,
  isFailure,
  MemoryDisk,
  noObservers,
  type Random,
  silentLogger,
  type VirtualClock,
} from '#common';
import type { Ring } from '#ring';
import { ReadCache, storageNodeSettings, type trackDevice } from '#storage-node';
import type { DeviceService } from '#wire';
import { MemoryIndex } from '../../../storage-node/index/memory-index.ts';
import { loseFolder } from '../../../storage-node/testing/lose-folder.ts';
import {
  openWithWorkers,
  viaAnyWorker,
  type WorkersDevice,
} from '../../../storage-node/testing/open-workers.ts';
import { HostClock } from './host-clock.ts';
import type { Callee } from './network.ts';
import { SlowDisk } from './slow-disk.ts';
import { anyOf, oneWorker, scaleAtTimes, startThreads, type WorkerCounts } from './workers.ts';

const folder = '/device';
const folderOf = (store: number) => (store === 0 ? folder : `${folder}/stores/${store}`);
/** Holds a few dozen volume segments, as in production. */
export const reserveBytes = 2 * 1024 * 1024;
/** Small files, so that a few writes reach every path. */
const settings = {
  ...defaultsOf(storageNodeSettings),
  logFileBytes: 64 * 1024,
  logAheadBytes: 4096,
  groupBytesMax: 32 * 1024,
  ownFileBytesMin: 8 * 1024,
  directBytesMin: 16 * 1024,
  indexBatchEntries: 16,
  checkpointBytes: 32 * 1024,
  reserveBytes,
  upkeepIdleMs: 300_000,
};

export type OpenedDisk = Parameters<typeof trackDevice>[0] & { readonly mark: string };

export class Machine implements Callee {
  readonly name: string;
  readonly zone: number;
  readonly skew = { us: 0 };
  ringEpoch = 0;
  losses = 0;
  disk: SlowDisk;
  /** The network's entry point. A call arrives at a random worker. */
  device: DeviceService | undefined;
  /** `opened` runs before the device serves. */
  watcher: { opened(disk: OpenedDisk): Promise<void>; closed(): Promise<void> } | undefined;
  private replacements = 0;
  private opened: WorkersDevice | undefined;
  /** The open or close in progress. */
  private changing: Promise<void> | undefined;
  private readonly workers: WorkerCounts;
  private clock: HostClock;
  private readonly time: VirtualClock;
  private readonly random: Random;
  private isReplaced = false;
  private hasReserve = true;
  private died = Promise.withResolvers<void>();
  /** By store. */
  private readonly indexes = new Map<number, MemoryIndex>();

  constructor(parts: {
    readonly name: string;
    readonly zone: number;
    readonly time: VirtualClock;
    readonly random: Random;
    readonly workers?: WorkerCounts;
  }) {
    this.workers = parts.workers ?? oneWorker;
    this.name = parts.name;
    this.zone = parts.zone;
    this.time = parts.time;
    this.random = parts.random;
    this.clock = new HostClock(this.time, this.skew);
    this.disk = new SlowDisk(this.clock, new MemoryDisk(), this.random);
  }

  /** Direct access without delays, for checks. */
  get store(): DeviceService | undefined {
    return this.opened?.direct;
  }

  /** A power loss may interrupt the start. */
  async start(): Promise<void> {
    while (this.changing !== undefined) await this.changing;
    if (this.opened === undefined) await this.change(this.open());
  }

  /** Only one process at a time may have the folder open. */
  private change(work: Promise<void>): Promise<void> {
    this.changing = Promise.race([work, this.died.promise]).finally(() => {
      this.changing = undefined;
    });
    return this.changing;
  }

  private async open(): Promise<void> {
    const { clock, disk, random } = this;
    try {
      await disk.makeDirectory(folder);
      const indexes = new Map(this.indexes);
      const threads = startThreads(this.workers, clock, random);
      const opened = await openWithWorkers({
        threads,
        folder,
        settings,
        disk,
        clock,
        random,
        log: silentLogger,
        observers: noObservers,
        metrics: createMetrics(),
        replaced: this.isReplaced,
        hasPeers: true,
        // Never full, or V8's garbage collector would decide what is cached.
        readCache: new ReadCache({ bytesMax: 2 ** 30, clock, readBytesMin: 8 * 1024 }),
        indexOf: (store) => {
          const index = indexes.get(store) ?? new MemoryIndex();
          if (clock.isAlive) this.indexes.set(store, index);
          return index;
        },
      });
      if (this.watcher !== undefined && clock.isAlive) {
        const { identity, controls: stores } = opened;
        await this.watcher.opened({ disk, folder, identity, stores, mark: `${this.replacements}` });
      }
      if (!clock.isAlive) return;
      this.opened = opened;
      this.device = viaAnyWorker(() => {
        scaleAtTimes(threads, random, opened.scale);
        return anyOf(opened.views, random);
      });
    } catch (error) {
      if (clock.isAlive || !isFailure(error)) throw error;
    }
  }

  powerOff(): void {
    this.clock.isAlive = false;
    void this.watcher?.closed();
    this.died.resolve();
    this.died = Promise.withResolvers<void>();
    const { capacityBytes } = this.disk.inner.faults;
    const left = this.disk.powerOff(this.random);
    // A device needs some space to open, so only a disk with its reserve stays full.
    if (capacityBytes !== undefined && this.hasReserve) left.faults.capacityBytes = capacityBytes;
    this.clock = new HostClock(this.time, this.skew);
    this.disk = new SlowDisk(this.clock, left, this.random);
    this.opened = undefined;
    this.device = undefined;
    // Half of the restarts lose the index, and rebuild it from the log.
    for (const [store, index] of this.indexes)
      if (this.random.below(2) === 0) this.indexes.delete(store);
      else this.indexes.set(store, index.crash(this.random));
  }

  /** Leaves at most `freeBytes` free. Skips a machine that is off, which may need to format. */
  async fill(freeBytes: number): Promise<void> {
    if (this.store === undefined) return;
    const { faults } = this.disk.inner;
    const space = await this.disk.space();
    faults.capacityBytes = space.totalBytes - Math.max(0, space.freeBytes - freeBytes);
    this.hasReserve &&= freeBytes > reserveBytes / 2;
  }

  makeRoom(): void {
    delete this.disk.inner.faults.capacityBytes;
    this.hasReserve = true;
  }

  async restart(): Promise<void> {
    const { opened } = this;
    this.opened = undefined;
    this.device = undefined;
    if (opened !== undefined)
      await this.change(this.watcher?.closed().then(opened.close) ?? opened.close());
    await this.start();
  }

  /** A device that lost files stays out of service until an operator restarts it. */
  async restartIfFailed(): Promise<void> {
    try {
      await this.store?.status();
    } catch (error) {
      if (!isFailure(error) || error.code !== 'device-files-lost') throw error;
      await this.restart();
    }
  }

  /** The machine must be off. */
  replaceDisk(): void {
    this.losses += 1;
    this.replacements += 1;
    this.disk = new SlowDisk(this.clock, new MemoryDisk(), this.random);
    this.indexes.clear();
    this.isReplaced = true;
  }

  /** The result restores the disk of a machine that is off, unless it was replaced meanwhile. */
  snapshot(): () => boolean {
    const { replacements } = this;
    const copy = this.disk.inner.survivors();
    return () => {
      if (replacements !== this.replacements) return false;
      this.losses += 1;
      this.disk = new SlowDisk(this.clock, copy, this.random);
      this.indexes.clear();
      return true;
    };
  }

  /** Deletes a store other than the first, and returns its path. The machine must be off. */
  async loseStore(): Promise<string | undefined> {
    const { inner } = this.disk;
    if (!(await inner.exists(`${folder}/stores`))) return undefined;
    const found = await inner.list(`${folder}/stores`);
    if (found.length === 0) return undefined;
    const store = Number(anyOf(found, this.random).name);
    this.losses += 1;
    this.indexes.delete(store);
    await loseFolder(inner, folderOf(store));
    return folderOf(store);
  }

  /** Makes it a new, empty device. It must be off and removed from the ring. */
  wipe(): void {
    this.replaceDisk();
    this.isReplaced = false;
  }

  rot(): Promise<string | undefined> {
    this.losses += 1;
    const at = folderOf(anyOf([...(this.opened?.stores.keys() ?? [0])], this.random));
    if (this.random.below(4) === 0) return this.disk.lose(`${at}/blobs`, this.random);
    return this.disk.rot([`${at}/log`, `${at}/blobs`], this.random);
  }
}

/** One machine for each device of the ring, by device ID. */
export function machinesOf(
  ring: Ring,
  partsOf: (device: {
    readonly id: number;
  }) => Omit<ConstructorParameters<typeof Machine>[0], 'zone'>,
): Map<number, Machine> {
  const devices = ring.devices.filter((device) => device !== undefined);
  return new Map(devices.map((one) => [one.id, new Machine({ ...partsOf(one), zone: one.zone })]));
}
