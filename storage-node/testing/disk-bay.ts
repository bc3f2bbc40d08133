/** A machine with one store on each of several simulated disks that can hang, fail or slow down. */
import {
  createMetrics,
  type Disk,
  diskFailure,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  systemError,
  VirtualClock,
} from '#common';
import type { DiskStatus } from '#wire';
import { type CallKind, DiskCalls } from '../health/disk-calls.ts';
import { DiskMonitor } from '../health/disk-monitor.ts';
import { SharedDisk } from '../health/shared-disk.ts';
import { watchedDisk } from '../health/watched-disk.ts';
import { watchedStore } from '../health/watched-store.ts';
import { MemoryIndex } from '../index/memory-index.ts';
import type { DeviceStore } from '../store/device-store.ts';
import { openDevice } from '../store/open-device.ts';
import { settings } from './history.ts';

/** Faults are injected below the limit and the measurements, in place of the thread pool. */
export class FaultyCalls extends DiskCalls {
  latencyMs = 0;
  isFailing = false;
  threadsInUse = 0;
  private hang: PromiseWithResolvers<void> | undefined;
  private readonly time: VirtualClock;

  constructor(shared: SharedDisk, clock: VirtualClock, thread = 0) {
    super(shared, { thread, clock });
    this.time = clock;
  }

  pause(): void {
    this.hang = Promise.withResolvers();
  }

  resume(): void {
    this.hang?.resolve();
    this.hang = undefined;
  }

  override run<T>(kind: CallKind, bytes: number, work: () => Promise<T>): Promise<T> {
    return super.run(kind, bytes, async () => {
      this.threadsInUse += 1;
      await this.hang?.promise;
      if (this.latencyMs > 0 && kind !== 'other') await this.time.sleep(this.latencyMs);
      this.threadsInUse -= 1;
      if (this.isFailing) throw diskFailure(systemError('EIO', 'write', '/device'), '/device');
      return work();
    });
  }
}

export interface Slot {
  readonly calls: FaultyCalls;
  readonly disk: Disk;
  readonly store: DeviceStore;
  health(): Pick<DiskStatus, 'health' | 'isSetAside'>;
}

export class DiskBay {
  readonly clock = new VirtualClock();
  /** Quorums survive the loss of this many devices. */
  spareDevices = 1;
  hasHardDisks = false;
  unusable: number[] | undefined = [];
  private readonly slots: Slot[] = [];
  private writes = 0;
  private readonly monitor = new DiskMonitor({
    settings,
    poolSize: 48,
    clock: this.clock,
    log: silentLogger,
    quorums: {
      survive: (devices, lost) => new Set([...devices, ...lost]).size <= this.spareDevices,
      findUnusable: () => this.unusable,
    },
  });

  async add(): Promise<Slot> {
    const { clock, monitor } = this;
    const id = this.slots.length;
    const [name, folder, log] = [`d${id + 1}`, '/device', silentLogger];
    const shared = new SharedDisk();
    const calls = new FaultyCalls(shared, clock);
    const disk = watchedDisk(new MemoryDisk(), calls);
    const facts = () => ({
      blockDevice: '/dev/sdb',
      drives: [{ path: '/dev/sdb', serial: 'Z1', rotational: this.hasHardDisks }],
    });
    const remove = monitor.add({ shared, disk, facts }, { id, name, folder });
    const around = { random: seededRandom(id), metrics: createMetrics(), index: new MemoryIndex() };
    const store = watchedStore(
      await openDevice({ ...around, folder, settings, disk, clock, log, observers: noObservers }),
      {
        name,
        calls,
        log,
        describe: () => monitor.describe(shared),
        onClosed: (isAbandoned) => {
          if (isAbandoned) disk.fence();
          remove();
        },
      },
    );
    const health = () => ({ health: shared.health, isSetAside: shared.isSetAside });
    this.slots.push({ calls, disk, store, health });
    return { calls, disk, store, health };
  }

  write({ store }: Slot): Promise<unknown> {
    const key = { table: 't', partition: 'p', sort: `${++this.writes}`, hash: 1 };
    const [meta, body] = [Buffer.from('meta'), Buffer.from('body')];
    const version = { timeUs: this.clock.nowUs(), coordinator: 1 };
    return store.acceptRow({ key, version, deleted: false, meta, body, bytes: 4 }).then(
      ({ outcome }) => outcome,
      (error: { code: string }) => error.code,
    );
  }

  /** Writes to every disk twice a second. */
  async serve(seconds: number): Promise<void> {
    for (let half = 0; half < 2 * seconds; half++) {
      for (const slot of this.slots) void this.write(slot);
      await this.clock.advance(500);
    }
  }
}
