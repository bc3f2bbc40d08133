/** A machine with one device: production code of the storage node on a disk that forgets what was not synced. */
import {
  createMetrics,
  defaultsOf,
  isFailure,
  MemoryDisk,
  type Random,
  silentLogger,
  type VirtualClock,
} from '#common';
import { type DeviceStore, openDevice, ReadCache, storageNodeSettings } from '#storage-node';
import type { DeviceService } from '#wire';
import { MemoryIndex } from '../../../storage-node/index/memory-index.ts';
import { HostClock } from './host-clock.ts';
import type { Callee } from './network.ts';
import { SlowDisk } from './slow-disk.ts';

const folder = '/device';
/** Room for a few dozen segments of volumes, as in production. */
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

export class Machine implements Callee {
  readonly name: string;
  readonly zone: number;
  readonly skew = { us: 0 };
  ringEpoch = 0;
  losses = 0;
  disk: SlowDisk;
  store: DeviceStore | undefined;
  private clock: HostClock;
  private readonly time: VirtualClock;
  private readonly random: Random;
  private isReplaced = false;
  private hasReserve = true;
  private died = Promise.withResolvers<void>();
  private index = new MemoryIndex();

  constructor(parts: {
    readonly name: string;
    readonly zone: number;
    readonly time: VirtualClock;
    readonly random: Random;
  }) {
    this.name = parts.name;
    this.zone = parts.zone;
    this.time = parts.time;
    this.random = parts.random;
    this.clock = new HostClock(this.time, this.skew);
    this.disk = new SlowDisk(this.clock, new MemoryDisk(), this.random);
  }

  get device(): DeviceService | undefined {
    return this.store;
  }

  /** May be cut short by the next loss of power. */
  async start(): Promise<void> {
    if (this.store === undefined) await Promise.race([this.open(), this.died.promise]);
  }

  private async open(): Promise<void> {
    const { clock, disk } = this;
    try {
      await disk.makeDirectory(folder);
      const store = await openDevice({
        folder,
        settings,
        disk,
        clock,
        random: this.random,
        log: silentLogger,
        metrics: createMetrics(),
        replaced: this.isReplaced,
        hasPeers: true,
        index: this.index,
        // Never full, because the garbage collector would then decide what is cached.
        readCache: new ReadCache({ bytesMax: 2 ** 30, clock, readBytesMin: 8 * 1024 }),
      });
      if (clock.isAlive) this.store = store;
    } catch (error) {
      if (clock.isAlive || !isFailure(error)) throw error;
    }
  }

  powerOff(): void {
    this.clock.isAlive = false;
    this.died.resolve();
    this.died = Promise.withResolvers<void>();
    const { capacityBytes } = this.disk.inner.faults;
    const left = this.disk.powerOff(this.random);
    // A device does not open without a byte to spare, so only a disk with its reserve stays full.
    if (capacityBytes !== undefined && this.hasReserve) left.faults.capacityBytes = capacityBytes;
    this.clock = new HostClock(this.time, this.skew);
    this.disk = new SlowDisk(this.clock, left, this.random);
    this.store = undefined;
    // Every second life finds no index and makes it again from the log.
    this.index = this.random.below(2) === 0 ? new MemoryIndex() : this.index.crash(this.random);
  }

  /** Leaves at most so much free on its disk. A machine that is off is left alone: an empty disk needs room to become a device. */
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
    const { store } = this;
    this.store = undefined;
    await Promise.race([store?.close(), this.died.promise]);
    await this.start();
  }

  /** As an operator does: a device that lost files stays out of service until it is restarted. */
  async restartIfFailed(): Promise<void> {
    try {
      await this.store?.status();
    } catch (error) {
      if (!isFailure(error) || error.code !== 'device-files-lost') throw error;
      await this.restart();
    }
  }

  /** It must be off. An empty disk stands where this one was. */
  replaceDisk(): void {
    this.losses += 1;
    this.disk = new SlowDisk(this.clock, new MemoryDisk(), this.random);
    this.index = new MemoryIndex();
    this.isReplaced = true;
  }

  /** It must be off, and has left the ring: it may come as a new device, which nobody expects anything of. */
  wipe(): void {
    this.replaceDisk();
    this.isReplaced = false;
  }

  rot(): Promise<string | undefined> {
    this.losses += 1;
    if (this.random.below(4) === 0) return this.disk.lose(`${folder}/blobs`, this.random);
    return this.disk.rot([`${folder}/log`, `${folder}/blobs`], this.random);
  }
}
