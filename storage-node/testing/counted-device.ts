/** A store on a simulated disk with many small files, whose disk calls are counted. */
import {
  createMetrics,
  Failure,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  VirtualClock,
} from '#common';
import type { BlobKey } from '#wire';
import { MemoryIndex } from '../index/memory-index.ts';
import type { DeviceStore } from '../store/device-store.ts';
import { type OpenDeviceOptions, openDevice } from '../store/open-device.ts';
import { settings } from './history.ts';

/** Blob sizes: the first fills a log file, and the second gets its own file. */
export const [inLogBytes, inFileBytes] = [3000, 4096];

export const countedSettings = {
  ...settings,
  logFileBytes: 4096,
  logAheadBytes: 0,
  checkpointBytes: 16_384,
  ownFileBytesMin: inFileBytes,
  freeSlotsMax: 16,
};

/** Ascending numbers are scattered over the index. */
export const keyOf = (at: number): BlobKey => ({
  id: String(at).padStart(32, '0'),
  hash: Math.imul(at, 0x9e3779b1) >>> 0,
});
export const contentOf = (at: number, bytes: number): Buffer => Buffer.alloc(bytes, `${at};`);

export class CountedDevice {
  readonly clock = new VirtualClock();
  readonly disk: MemoryDisk;
  readonly index: MemoryIndex;
  readonly calls = { open: [] as string[], read: [] as string[], list: [] as string[] };
  openFiles = 0;
  readonly unreadable = new Set<string>();
  /** By path, the offset of one unreadable block. */
  readonly badBlocks = new Map<string, number>();
  failsRead = (): boolean => false;

  constructor(disk = new MemoryDisk(), index = new MemoryIndex()) {
    this.disk = disk;
    this.index = index;
    const [open, list] = [disk.open.bind(disk), disk.list.bind(disk)];
    disk.list = (path) => {
      this.calls.list.push(path);
      return list(path);
    };
    disk.open = async (path, mode) => {
      const file = await open(path, mode);
      this.calls.open.push(path);
      this.openFiles += 1;
      return {
        ...file,
        readCached: () => 0,
        read: (...values) => {
          this.calls.read.push(path);
          const [[{ length }, position], bad] = [values, this.badBlocks.get(path)];
          const isHit = bad !== undefined && position < bad + 4096 && bad < position + length;
          if (!isHit && !this.unreadable.has(path) && !this.failsRead())
            return file.read(...values);
          return Promise.reject(new Failure('unreachable', 'disk-error', 'Disk I/O failed'));
        },
        close: () => {
          this.openFiles -= 1;
          return file.close();
        },
      };
    };
  }

  open(more: Partial<OpenDeviceOptions> = {}): Promise<DeviceStore> {
    this.forgetCalls();
    return openDevice({
      folder: '/device',
      settings: countedSettings,
      disk: this.disk,
      index: this.index,
      clock: this.clock,
      hasPeers: true,
      random: seededRandom(7),
      log: silentLogger,
      observers: noObservers,
      metrics: createMetrics(),
      openFilesShare: () => 8,
      ...more,
    });
  }

  forgetCalls(): void {
    for (const paths of Object.values(this.calls)) paths.length = 0;
  }

  /** The state after `kill -9`. */
  async killed(): Promise<CountedDevice> {
    const index = new MemoryIndex();
    const { entries } = await this.index.scan({ from: '', until: '\u007f', limit: 1e9 });
    await index.apply(new Map(entries));
    return new CountedDevice(this.disk.survivors(), index);
  }
}

export async function putBlobs(device: DeviceStore, numbers: Iterable<number>, bytes: number) {
  for (const at of numbers) await device.putBlob(keyOf(at), [contentOf(at, bytes)], {});
}

export async function wrongBlobs(device: DeviceStore, numbers: Iterable<number>, bytes: number) {
  const wrong: number[] = [];
  for (const at of numbers)
    if (!(await device.readBlob(keyOf(at), 0, bytes)).equals(contentOf(at, bytes))) wrong.push(at);
  return wrong;
}

export const range = (from: number, until: number): number[] =>
  Array.from({ length: until - from }, (_, at) => from + at);
