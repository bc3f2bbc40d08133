/** A seeded test cluster: in-memory devices with faults, virtual time, and several clients. */
// Imported eagerly, because virtual time would advance during the cluster's lazy import.
import '../feed/quorum-feed.ts';
import {
  type Clock,
  createMetrics,
  defaultsOf,
  Failure,
  type Logger,
  type Random,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createMemoryDevice, type MemoryDevice } from '#storage-node';
import { type Cluster, type ClusterParts, createCluster } from '../cluster.ts';
import { FailureDomains } from '../failure-domains.ts';
import { fixedPlacement } from '../placement.ts';
import type { RingLike } from '../ring-placement.ts';
import { type ClusterSettings, clusterSettings } from '../settings.ts';
import { FilteredDevice } from './filtered-device.ts';

export interface Faults {
  delayMsMax: number;
  loss: number;
  /** The probability that a call succeeds but its reply is lost. */
  answerLoss: number;
  /** Calls never return. */
  hanging: boolean;
  down: boolean;
}

export interface TestReplica {
  readonly memory: MemoryDevice;
  readonly service: FilteredDevice;
  readonly faults: Faults;
  /** Call counts by method, for tests of cost. */
  readonly calls: Map<string, number>;
}

export interface TestReplicasOptions {
  readonly seed?: number;
  readonly log?: Logger;
  readonly devices?: number;
  readonly replicas?: number;
  /** The number of fragments of erasure-coded blobs, which go to the first devices. */
  readonly fragments?: number;
  readonly ring?: RingLike;
  /** Each device is a machine of its own, so that handoffs are checked for rows. */
  readonly isSpread?: boolean;
  readonly settings?: Partial<ClusterSettings>;
  readonly pingWorkers?: () => Promise<boolean>;
}

export const salt = Buffer.from('0123456789abcdef0123456789abcdef');

export class TestReplicas {
  readonly clock = new VirtualClock();
  readonly random: Random;
  readonly devices: readonly TestReplica[];
  private readonly options: TestReplicasOptions;
  private coordinators = 0;

  constructor(options: TestReplicasOptions = {}) {
    this.options = options;
    this.random = seededRandom(options.seed ?? 1);
    this.devices = Array.from({ length: options.devices ?? 3 }, () => this.makeDevice());
  }

  device(index: number): TestReplica {
    const device = this.devices[index];
    if (device === undefined) throw new RangeError(`no device ${index}`);
    return device;
  }

  /** Another client of the same devices, with an optional clock skew. */
  cluster(skewUs = 0, parts: Partial<ClusterParts> = {}): Cluster {
    const all = this.devices.map((_, index) => index);
    const { replicas = 3, fragments } = this.options;
    const machines = all.map((id) => ({
      id,
      region: 1,
      zone: id,
      ip: 'host',
      port: id,
      weight: 1,
    }));
    const placement = {
      ...fixedPlacement(all.slice(0, replicas), all.slice(replicas)),
      ...(this.options.isSpread && { domains: new FailureDomains(machines) }),
    };
    this.coordinators += 1;
    return createCluster({
      ring: this.options.ring ?? placement,
      ...(fragments === undefined
        ? {}
        : {
            placeFragments: (width: number) =>
              fixedPlacement(all.slice(0, width), all.slice(width)),
          }),
      devices: new Map(this.devices.map(({ service }, index) => [index, service])),
      salt,
      coordinator: this.coordinators,
      pingWorkers: this.options.pingWorkers,
      clock: skewed(this.clock, skewUs),
      random: this.random,
      settings: { ...defaultsOf(clusterSettings), ...this.options.settings },
      log: this.options.log ?? silentLogger,
      memoryBudget: unlimitedMemory,
      metrics: createMetrics(),
      ...parts,
    });
  }

  async run<T>(work: Promise<T>): Promise<T> {
    let done = false;
    const watched = work.finally(() => {
      done = true;
    });
    watched.catch(() => undefined);
    while (!done) {
      for (let turn = 0; turn < 3 && !done; turn++)
        await new Promise<void>((resolve) => setImmediate(resolve));
      if (!done) this.clock.step();
    }
    return watched;
  }

  private makeDevice(): TestReplica {
    const memory = createMemoryDevice();
    const calls = new Map<string, number>();
    const faults = { delayMsMax: 0, loss: 0, answerLoss: 0, hanging: false, down: false };
    const service = new FilteredDevice(memory, async (method, run) => {
      calls.set(method, (calls.get(method) ?? 0) + 1);
      if (faults.hanging) return new Promise(() => undefined);
      if (faults.down || this.random.unit() < faults.loss) throw lost();
      await this.pause(faults);
      const answer = await run();
      if (this.random.unit() < faults.answerLoss) throw lost();
      await this.pause(faults);
      return answer;
    });
    return { memory, service, faults, calls };
  }

  private async pause(faults: Faults): Promise<void> {
    if (faults.delayMsMax > 0) await this.clock.sleep(this.random.unit() * faults.delayMsMax);
  }
}

function lost(): Failure {
  return new Failure('unreachable', 'connection-lost', 'The call was lost');
}

function skewed(clock: Clock, skewUs: number): Clock {
  return {
    nowUs: () => clock.nowUs() + skewUs,
    earliestUs() {
      return this.nowUs();
    },
    latestUs() {
      return this.nowUs();
    },
    isConfirmed: () => true,
    monotonicMs: () => clock.monotonicMs(),
    after: (delayMs, run) => clock.after(delayMs, run),
    sleep: (delayMs, signal) => clock.sleep(delayMs, signal),
  };
}

export async function thrownBy(work: Promise<unknown>): Promise<unknown> {
  try {
    await work;
  } catch (error) {
    return error;
  }
  return undefined;
}
