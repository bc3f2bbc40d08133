/** A test fixture: a storage cluster in one process, on virtual time, with disks that can crash. */

import {
  createMetrics,
  defaultsOf,
  Failure,
  MemoryDisk,
  noObservers,
  type Random,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { type Cluster, clusterSettings, createCluster, fixedPlacement, KeyHasher } from '#quorum';
import { createReplicator, memoryCursors, type Replicator, replicatorSettings } from '#replicator';
import { type DeviceStore, openDevice, storageNodeSettings } from '#storage-node';
import type { DeviceService } from '#wire';
import { MemoryIndex } from '../../storage-node/index/memory-index.ts';

const deviceCount = 4;
const salt = Buffer.alloc(16, 7);
const owners = [0, 1, 2];
const standIns = [3];
const settings = {
  ...defaultsOf(storageNodeSettings),
  logFileBytes: 256 * 1024,
  logAheadBytes: 16_384,
  groupBytesMax: 64 * 1024,
  reserveBytes: 0,
};

/** A device and its disk, across power losses. */
class Host {
  disk = new MemoryDisk();
  device: DeviceStore | undefined;
  /** Whether the disk was replaced by an empty one. */
  replaced = false;

  /** Drops unsynced writes at random, and fails all later calls. */
  powerOff(random: Random): void {
    const left = this.disk.crash(random);
    this.disk.faults.before = (operation, path) => {
      throw new Failure('unreachable', 'disk-error', 'The power is off', {
        facts: { operation, path },
      });
    };
    this.disk = left;
    this.device = undefined;
  }

  get service(): DeviceService {
    if (this.device === undefined)
      throw new Failure('unreachable', 'device-away', 'This device is off');
    return this.device;
  }
}

/** Forwards each call to the host's current device. */
function through(host: Host): DeviceService {
  return {
    readRow: async (key, want) => host.service.readRow(key, want),
    acceptRow: async (write) => host.service.acceptRow(write),
    prepareRow: async (key, ballot) => host.service.prepareRow(key, ballot),
    scanRows: async (request) => host.service.scanRows(request),
    aggregate: async (table, partition, hash, fence) =>
      host.service.aggregate(table, partition, hash, fence),
    putBlob: async (key, chunks, options) => host.service.putBlob(key, chunks, options),
    openBlob: async (key, options) => host.service.openBlob(key, options),
    readBlob: async (key, offset, length) => host.service.readBlob(key, offset, length),
    statBlob: async (key) => host.service.statBlob(key),
    deleteBlob: async (key) => host.service.deleteBlob(key),
    listBlobs: async (request) => host.service.listBlobs(request),
    raiseFence: async (fence) => host.service.raiseFence(fence),
    status: async () => host.service.status(),
    survey: async (request) => host.service.survey(request),
  };
}

export class ClusterFixture {
  readonly random: Random;
  readonly clock = new VirtualClock();
  readonly hasher = new KeyHasher(salt);
  private readonly hosts = Array.from({ length: deviceCount }, () => new Host());
  private current: Cluster | undefined;

  constructor(seed: number) {
    this.random = seededRandom(seed);
  }

  get cluster(): Cluster {
    if (this.current === undefined) throw new Failure('closed', 'no-cluster', 'The cluster is off');
    return this.current;
  }

  /** Starts the devices that are off, and a new cluster client. */
  async powerOn(): Promise<void> {
    for (const host of this.hosts) {
      if (host.device === undefined) host.device = await this.open(host);
    }
    const devices = new Map(this.hosts.map((host, at) => [at, through(host)]));
    this.current = createCluster({
      ring: fixedPlacement(owners, standIns),
      devices,
      salt,
      coordinator: this.random.below(2 ** 32),
      clock: this.clock,
      random: this.random,
      settings: defaultsOf(clusterSettings),
      log: silentLogger,
      memoryBudget: unlimitedMemory,
      metrics: createMetrics(),
    });
  }

  private async open(host: Host): Promise<DeviceStore> {
    await host.disk.makeDirectory('/device');
    return this.settle(
      openDevice({
        folder: '/device',
        settings,
        disk: host.disk,
        clock: this.clock,
        random: this.random,
        log: silentLogger,
        observers: noObservers,
        metrics: createMetrics(),
        replaced: host.replaced,
        // Every start rebuilds the index from the log.
        index: new MemoryIndex(),
      }),
    );
  }

  powerOff(which: readonly number[]): void {
    for (const at of which) this.hosts[at]?.powerOff(this.random);
  }

  /** The device must be off. */
  replaceDisk(at: number): void {
    const host = this.hosts[at];
    if (host === undefined) return;
    host.disk = new MemoryDisk();
    host.replaced = true;
  }

  replicator(): Replicator {
    return createReplicator({
      ring: { partitionCount: 1, primaries: () => owners.map((id) => ({ id })) },
      devices: new Map(this.hosts.map((host, at) => [at, through(host)])),
      cursors: memoryCursors(),
      clock: this.clock,
      settings: { ...defaultsOf(replicatorSettings), enabled: false, restRatio: 0 },
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      metrics: createMetrics(),
    });
  }

  /** The digest of each primary's rows and blobs. */
  async digests(): Promise<string[]> {
    const ask = { what: 'digests', power: 0, first: 0, count: 1 } as const;
    const hosts = owners.flatMap((at) => this.hosts[at] ?? []);
    const replies = hosts.map((host) => host.service.survey(ask));
    return (await this.settle(Promise.all(replies))).map(({ digests }) => digests.toString('hex'));
  }

  /** Direct access to one device, for checks. */
  deviceAt(at: number): DeviceService {
    const host = this.hosts[at];
    if (host === undefined) throw new RangeError(`no device ${at}`);
    return host.service;
  }

  everyDevice(): number[] {
    return this.hosts.map((_, at) => at);
  }

  /** Advances virtual time until the promise settles. */
  async settle<T>(promise: Promise<T>): Promise<T> {
    let done = false;
    const mark = () => {
      done = true;
    };
    promise.then(mark, mark);
    while (!done) await this.clock.advance(5);
    return promise;
  }
}
