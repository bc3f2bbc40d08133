/** A simulated disk and index that can lose power at any call, or fail temporarily. */
import { expect } from 'vitest';
import {
  createMetrics,
  diskFailure,
  Failure,
  MemoryDisk,
  memoryThreads,
  noObservers,
  type Random,
  silentLogger,
  systemError,
  VirtualClock,
} from '#common';
import { ReadCache } from '../blobs/read-cache.ts';
import type { IndexBatch, IndexEntry } from '../index/index-store.ts';
import { formatKey, miscountedFormat } from '../index/keys.ts';
import { MemoryIndex } from '../index/memory-index.ts';
import type { StoreOpenSpec } from '../slices/worker-stores.ts';
import type { DeviceStore } from '../store/device-store.ts';
import { type OpenDeviceOptions, openDevice } from '../store/open-device.ts';
import { settings } from './history.ts';
import { loseFolder } from './lose-folder.ts';
import { openWithWorkers, type WorkersDevice, type WorkersOptions } from './open-workers.ts';

const diskErrors = ['EIO', 'EUCLEAN', 'EBADMSG', 'ESTALE'] as const;

class FaultyIndex extends MemoryIndex {
  onApply: () => void = () => {};
  onGet: () => void = () => {};
  isGone = false;
  /** Small enough to be filled, saturated and rebuilt within one test. */
  override filterBytes = 64;
  private lookups = 0;

  override get(key: string): string | undefined {
    this.onGet();
    return super.get(key);
  }

  /** Reads immediately but returns after a varying delay, so that other calls overtake it. */
  override async lookUp(keys: readonly string[]): Promise<(string | undefined)[]> {
    const values = await super.lookUp(keys);
    for (let microtasks = (++this.lookups * 7) % 41; microtasks > 0; microtasks--) await undefined;
    return values;
  }

  override async scan(...values: Parameters<MemoryIndex['scan']>): ReturnType<MemoryIndex['scan']> {
    if (this.isGone) throw new Failure('unreachable', 'disk-error', 'The index process has ended');
    return await super.scan(...values);
  }

  override async apply(batch: IndexBatch): Promise<void> {
    this.onApply();
    await super.apply(batch);
  }
}

interface Left {
  readonly disk: MemoryDisk;
  readonly index: FaultyIndex;
  readonly more?: Map<number, FaultyIndex>;
}

export class SimulatedDevice {
  /** The state that survived the power loss or kill, if there was one. */
  left: Left | undefined;
  isHardDisk = false;
  readonly clock = new VirtualClock();
  readonly disk: MemoryDisk;
  private readonly index: FaultyIndex;
  private readonly more: Map<number, FaultyIndex>;

  constructor(from: Left = { disk: new MemoryDisk(), index: new FaultyIndex() }) {
    this.disk = from.disk;
    this.index = from.index;
    this.more = from.more ?? new Map();
  }

  open(random: Random, more: Partial<typeof settings> = {}): Promise<DeviceStore> {
    return openDevice({
      ...this.around(random),
      settings: { ...settings, ...more },
      observers: noObservers,
    });
  }

  /** One of the additional stores. */
  openStore(random: Random, spec: StoreOpenSpec): Promise<DeviceStore> {
    return openDevice({
      ...this.around(random),
      ...spec,
      index: this.indexOf(spec.store),
      observers: noObservers,
    });
  }

  /** Messages between the workers are reordered. */
  openWorkers(
    random: Random,
    count: number,
    more: Partial<WorkersOptions> = {},
  ): Promise<WorkersDevice> {
    const threads = memoryThreads(count, async (deliver) => {
      for (let microtasks = random.below(20); microtasks >= 0; microtasks--) await undefined;
      deliver();
    });
    const indexOf = (store: number) => (store === 0 ? this.index : this.indexOf(store));
    return openWithWorkers({
      ...this.around(random),
      threads,
      indexOf,
      ...more,
      observers: noObservers,
    });
  }

  private indexOf(store: number): FaultyIndex {
    const index = this.more.get(store) ?? new FaultyIndex();
    index.onApply = () => this.index.onApply();
    this.more.set(store, index);
    return index;
  }

  /** Scans of the additional stores fail, while their status stays `ok`. */
  endIndexProcess(isGone: boolean): void {
    for (const index of this.more.values()) index.isGone = isGone;
  }

  /** Also deletes the store's index. */
  async loseStore(store: number): Promise<void> {
    this.more.delete(store);
    await loseFolder(this.disk, `/device/stores/${store}`);
  }

  private around(random: Random) {
    return {
      folder: '/device',
      disk: this.disk,
      clock: this.clock,
      random,
      settings,
      log: silentLogger,
      observers: noObservers,
      metrics: createMetrics(),
      index: this.index,
      readCache: new ReadCache({ bytesMax: 2 ** 26, clock: this.clock, readBytesMin: 10_000 }),
      // Makes a store that detects lost data reject reads.
      hasPeers: true,
      isHardDisk: () => this.isHardDisk,
    } satisfies OpenDeviceOptions;
  }

  /** The same folder, as the next process finds it. */
  next(): SimulatedDevice {
    const world = new SimulatedDevice(
      this.left ?? { disk: this.disk, index: this.index, more: this.more },
    );
    world.calm();
    return world;
  }

  /** Closes the device and recounts its statistics, which must not change. */
  async expectCountedRight(device: DeviceStore, random: Random): Promise<void> {
    // Files removed before a power loss leave the ledger with the next write.
    await device.raiseFence({ scope: 'counted', epoch: 1 });
    await device.compactNow();
    await device.close();
    const counted = await this.counts();
    await this.index.apply(new Map([[formatKey, miscountedFormat]]));
    // Disables compaction.
    const again = await this.open(random, { compactBelowFraction: -1 });
    expect(await this.counts()).toEqual(counted);
    await again.close();
  }

  /** The index entries of aggregates, log files, promises and quarantines. */
  private async counts(): Promise<readonly IndexEntry[]> {
    const { entries } = await this.index.scan({ from: 'a', until: 'r', limit: 1e6 });
    return entries.filter(([name]) => /^[afpq]/.test(name));
  }

  /** Cuts the power or kills the process at that disk or index call. */
  crashAfter(calls: number, random: Random): void {
    let count = 0;
    const tick = (): void => {
      if (this.left !== undefined) throw new Error('the power is off');
      if (++count < calls) return;
      if (random.below(2) === 0) this.crash(random);
      else this.kill();
      throw new Error('the power went off');
    };
    this.disk.faults.before = (operation) => {
      if (operation !== 'read') tick();
    };
    this.index.onApply = tick;
  }

  crash(random: Random): void {
    const indexes = this.indexesLeft((index) => index.crash(random));
    this.left = { disk: this.disk.crash(random), ...indexes };
  }

  /** Written data survives for the next process, but unsynced data stays unsynced. */
  kill(): void {
    this.left = { disk: this.disk.survivors(), ...this.indexesLeft((index) => index) };
  }

  private indexesLeft(leftOf: (index: FaultyIndex) => MemoryIndex): Omit<Left, 'disk'> {
    const copy = (index: FaultyIndex) => Object.assign(new FaultyIndex(), leftOf(index));
    const more = new Map([...this.more].map(([store, index]) => [store, copy(index)]));
    return { index: copy(this.index), more };
  }

  /** Starts a fault: a nearly full disk or quota, failing log syncs, or random I/O errors. */
  async trouble(random: Random): Promise<void> {
    const { disk, index } = this;
    const kind = random.below(4);
    if (kind === 0) {
      const bytes = (await this.usedBytes()) + random.below(40_000);
      if (bytes % 3 === 0) disk.faults.quotaBytes = bytes;
      else this.fillAt(bytes);
      return;
    }
    const oneIn = 2 + random.below(12);
    const name = diskErrors[oneIn % diskErrors.length] ?? 'EIO';
    const fail = (operation = '', path = ''): void => {
      const isLogSync = operation === 'sync' && path.endsWith('.log');
      if (kind === 1 ? isLogSync : random.below(oneIn) === 0)
        throw diskFailure(systemError(name, operation, path), path);
    };
    disk.faults.before = fail;
    index.onApply = () => fail();
    index.onGet = () => fail();
  }

  async usedBytes(): Promise<number> {
    const { totalBytes, freeBytes } = await this.disk.space();
    return totalBytes - freeBytes;
  }

  fillAt(usedBytes: number): void {
    this.disk.faults.capacityBytes = usedBytes;
  }

  /** Direct and buffered writes must both be safe, and so must a switch between them. */
  refuseDirectAtTimes(random: Random): void {
    this.disk.faults.refusesDirect = random.below(4) === 0;
  }

  /** For files that are opened from now on. */
  forbidBlockingReads(): void {
    const open = this.disk.open.bind(this.disk);
    this.disk.open = async (path, mode) => ({
      ...(await open(path, mode)),
      readNow: () => expect.unreachable('a blocking read'),
    });
  }

  async overwrite(path: string, position: number): Promise<void> {
    await (await this.disk.open(path, 'write')).write([Buffer.from('damage')], position);
  }

  loseIndex(): Promise<void> {
    return this.index.wipe();
  }

  /** After this many reads the index fails, as it does while it is reopened. */
  closeIndexAfter(reads: number): void {
    let left = reads;
    this.index.onGet = () => {
      if (left-- <= 0) throw new Failure('unreachable', 'disk-error', 'The disk failed');
    };
  }

  calm(): void {
    this.disk.faults.before = () => {};
    delete this.disk.faults.capacityBytes;
    delete this.disk.faults.quotaBytes;
    Object.assign(this.index, { onApply: () => {}, onGet: () => {} });
  }
}
