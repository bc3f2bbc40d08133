/** The repairers of one partition over memory devices, on whose calls a test can act. */
import { type Clock, Failure, silentLogger, systemClock, unlimitedMemory } from '#common';
import type { DeviceService } from '#wire';
import { copySlots } from '../copy/copy-slots.ts';
import { PartitionRepairer } from '../copy/partition-repairer.ts';
import { StripeRepairer } from '../copy/stripe-repairer.ts';
import { Layout } from '../layout.ts';
import { Throttle } from '../machines/throttle.ts';
import { RepairCounters } from '../repair-counters.ts';
import { ReplicatorFixture } from './world.ts';

export const failures = {
  lost: new Failure('unreachable', 'connection-lost', 'The call was lost'),
  full: new Failure('busy', 'device-full', 'The device is full'),
  bug: new TypeError('A programming error'),
};

/** Devices 0 to 2 are the primaries of rows and replicated blobs. Copies run one at a time. */
export class ScriptedRepair {
  readonly world = new ReplicatorFixture({ devices: 6, power: 0 });
  readonly tally = new RepairCounters();
  readonly stop = new AbortController();
  /** Such as `putBlob 2`, `wait 0` for the throttle's bytes, and `sleep`. */
  readonly calls: string[] = [];
  /** Each runs before the calls of its name. */
  readonly before = new Map<string, () => unknown>();
  readonly devices = new Map<number, DeviceService>();
  readonly layout: Layout;
  readonly partitions: PartitionRepairer;
  readonly stripes: StripeRepairer;
  nowMs = 0;

  constructor() {
    const { world, devices, tally } = this;
    for (const [device, service] of world.devices) devices.set(device, this.watch(device, service));
    const clock: Clock = Object.assign(Object.create(systemClock), {
      monotonicMs: () => this.nowMs,
      sleep: () => this.enter('sleep'),
    });
    const throttle = new Throttle({ clock, bytesPerSecond: 0, clientCalls: undefined });
    const wait = throttle.wait.bind(throttle);
    throttle.wait = (bytes, signal) => this.enter(`wait ${bytes}`).then(() => wait(bytes, signal));
    this.layout = new Layout({ ring: world.ring, devices, clock, timeoutMs: 600_000 });
    const settings = { irreparableMax: 10, settleMs: 1 };
    const parts = {
      layout: this.layout,
      throttle,
      tally,
      clock,
      settings,
      slots: copySlots(1),
      memoryBudget: unlimitedMemory,
    };
    this.stripes = new StripeRepairer({
      ...parts,
      log: silentLogger,
      memoryBudget: unlimitedMemory,
    });
    const own = {
      log: silentLogger,
      memoryBudget: unlimitedMemory,
      nowUs: () => 0,
      renew: undefined,
    };
    this.partitions = new PartitionRepairer({ ...parts, ...own });
  }

  fail(call: string, error: Error = failures.lost): void {
    this.before.set(call, () => Promise.reject(error));
  }

  count(call: string): number {
    return this.calls.filter((one) => one.startsWith(call)).length;
  }

  /** This machine loses its connection to the device. */
  disconnect(device: number): void {
    this.devices.delete(device);
    this.layout.follow(this.world.ring, this.devices);
  }

  private async enter(call: string): Promise<void> {
    this.calls.push(call);
    await this.before.get(call)?.();
  }

  private watch(device: number, service: DeviceService): DeviceService {
    return new Proxy(service, {
      get: (_, method: string) => {
        const run = Reflect.get(service, method);
        if (typeof run !== 'function') return run;
        return (...given: unknown[]) => this.enter(`${method} ${device}`).then(() => run(...given));
      },
    });
  }
}
