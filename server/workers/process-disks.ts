import { type Disk, Failure, ifThere, type ThreadCalls, unlessLate } from '#common';
import { loadMap, viewOf } from '#membership/cluster-map';
import { DiskInventory } from '#membership/disks/disk-inventory';
import { RingQuorums } from '#membership/disks/ring-quorums';
import type { DataFolder } from '#membership/folder/data-folder';
import { deviceName } from '#membership/folder/device-name';
import { fileSystemOf } from '#membership/folder/mount-table';
import { findMountOf } from '#membership/folder/mounts';
import type { RingView } from '#ring';
import {
  BackgroundPacer,
  type DeviceStore,
  DiskCalls,
  DiskMonitor,
  SharedDisk,
  type SpaceAccount,
  type StoreOpenSpec,
  sharedDiskWords,
  type ThreadTime,
  watchedDisk,
  watchedStore,
} from '#storage-node';
import type { ServerContext } from '../process/context.ts';

/** What a store uses to reach its disk. */
export interface DiskAccess {
  readonly disk: Disk;
  readonly watch: DiskCalls['watch'];
  readonly backgroundPacer: BackgroundPacer;
  readonly account: SpaceAccount;
  readonly isHardDisk: () => boolean;
}

interface FileSystem {
  readonly slot: number;
  readonly inventory: DiskInventory;
  devices: number;
}

/** The limit on file systems, including those that were abandoned while they hung. */
const slotsMax = 256;
const identifyMsMax = 2000;
export const createDiskTable = () => new SharedArrayBuffer(4 * sharedDiskWords * slotsMax);

/** A thread, and the table that it shares with the others. */
export interface DiskThread {
  readonly threads: ThreadCalls;
  readonly disks: SharedArrayBuffer;
}

export class ProcessDisks {
  readonly quorums: RingQuorums;
  private readonly threads: ThreadCalls;
  private readonly context: Pick<ServerContext, 'settings' | 'log' | 'clock' | 'machine'>;
  private readonly table: SharedArrayBuffer;
  private readonly calls = new Map<number, DiskCalls>();
  private readonly pacers = new Map<DiskCalls, BackgroundPacer>();
  private readonly threadTime: ThreadTime = {
    busyMs: () => this.context.machine.busyMs(),
    notBeforeMs: 0,
  };
  // These are used in the main thread only.
  private readonly monitor: DiskMonitor;
  private readonly fileSystems = new Map<string, FileSystem>();
  private readonly slotOfDevice = new Map<number, number>();

  constructor(
    { threads, disks }: DiskThread,
    folder: DataFolder,
    context: ProcessDisks['context'],
  ) {
    this.threads = threads;
    this.context = context;
    this.table = disks;
    this.quorums = new RingQuorums(savedView(folder), this.context.clock);
    this.monitor = new DiskMonitor({
      settings: context.settings.storage,
      // libuv's default, where the launcher has not set it.
      poolSize: Number(process.env.UV_THREADPOOL_SIZE) || 4,
      quorums: this.quorums,
      clock: this.context.clock,
      log: context.log.child({ room: 'storage' }),
    });
    threads.offer('slot of disk', (device: number) => this.slotOfDevice.get(device));
  }

  /** A device's store 0 is opened first, in the main thread. */
  async open(
    { device, store, folder }: StoreOpenSpec,
    openStore: (access: DiskAccess) => Promise<DeviceStore>,
  ): Promise<DeviceStore> {
    const unmonitor = store === 0 ? await this.monitorDevice(device, folder) : () => {};
    const calls = this.callsAt(await this.threads.call<number>(0, 'slot of disk', [device]));
    const disk = watchedDisk(this.context.machine.disk, calls);
    const name = deviceName(device);
    const backgroundPacer = this.pacers.get(calls) ?? new BackgroundPacer(this.threadTime);
    this.pacers.set(calls, backgroundPacer);
    const { account } = calls.shared;
    const isHardDisk = () => calls.shared.isHardDisk;
    try {
      return watchedStore(
        await openStore({ disk, watch: calls.watch, backgroundPacer, account, isHardDisk }),
        {
          name,
          calls,
          log: this.context.log.child({ room: 'storage', device: name, store }),
          describe: () => this.monitor.describe(calls.shared),
          onClosed: (isAbandoned) => {
            if (isAbandoned) disk.fence();
            unmonitor();
          },
        },
      );
    } catch (error) {
      unmonitor();
      throw error;
    }
  }

  /** Returns the function that stops the monitoring. */
  private async monitorDevice(id: number, folder: string): Promise<() => void> {
    const mount = await findMountOf(this.context.machine.files, folder);
    const key = mount === undefined ? 'unknown' : fileSystemOf(mount);
    const { log, settings } = this.context;
    const parts = {
      ...this.context.machine,
      log,
      smartIntervalMs: settings.storage.smartIntervalMs,
    };
    const system = this.fileSystems.get(key) ?? {
      slot: this.freeSlot(),
      inventory: new DiskInventory(mount, parts),
      devices: 0,
    };
    system.devices += 1;
    this.fileSystems.set(key, system);
    this.slotOfDevice.set(id, system.slot);
    const calls = this.callsAt(system.slot);
    calls.shared.account.devices = system.devices;
    const facts = () => system.inventory.facts;
    const disk = {
      shared: calls.shared,
      disk: watchedDisk(this.context.machine.disk, calls),
      facts,
    };
    const remove = this.monitor.add(disk, { id, name: deviceName(id), folder });
    // A ring that is planned at once must know the drives.
    await unlessLate(this.context.clock, identifyMsMax, system.inventory.identified);
    return () => {
      remove();
      calls.shared.account.devices = --system.devices;
      if (system.devices > 0) return;
      system.inventory.close();
      this.fileSystems.delete(key);
    };
  }

  /** A slot is free when no device uses it and no call to an earlier disk is pending. */
  private freeSlot(): number {
    const taken = new Set([...this.fileSystems.values()].map(({ slot }) => slot));
    for (let slot = 0; slot < slotsMax; slot++)
      if (!taken.has(slot) && this.callsAt(slot).shared.isIdle) return slot;
    const message = `A process can use at most ${slotsMax} file systems. Put the device on another node`;
    throw new Failure('busy', 'too-many-open-files', message);
  }

  private callsAt(slot: number): DiskCalls {
    let calls = this.calls.get(slot);
    if (calls === undefined) {
      const words = new Int32Array(this.table, 4 * sharedDiskWords * slot, sharedDiskWords);
      calls = new DiskCalls(new SharedDisk(words), {
        thread: this.threads.self,
        clock: this.context.clock,
      });
      this.calls.set(slot, calls);
    }
    return calls;
  }
}

/** The ring in the data folder, which is decoded again only when its file has changed. */
function savedView(folder: DataFolder): () => RingView | undefined {
  let known: { changedMs: number | undefined; view: RingView | undefined } | undefined;
  return () => {
    const changedMs = ifThere(() => folder.files.statSync(folder.path('ring', 'map.json')).mtimeMs);
    if (known === undefined || known.changedMs !== changedMs) {
      const map = loadMap(folder);
      known = { changedMs, view: map && viewOf(map) };
    }
    return known.view;
  };
}
