/** Shared state of the cluster client: replicas, clocks, deadlines, settings and counters. */

import {
  backoffMs,
  type Clock,
  Counter,
  Failure,
  type Logger,
  type MemoryBudget,
  type Metrics,
  type Random,
} from '#common';
import { deviceName } from '#common/device-name';
import type { SlowCalls } from '#common/work/slow-calls';
import type { DeviceService } from '#wire';
import { absentDevice } from './absent-device.ts';
import { Epochs } from './epochs.ts';
import { FailureDomains } from './failure-domains.ts';
import { FormerRings } from './former-rings.ts';
import type { HybridClock } from './hybrid-clock.ts';
import type { KeyHasher } from './key-hash.ts';
import type { Placement } from './placement.ts';
import type { ReplicaSet } from './replica.ts';
import { Replica } from './replica.ts';
import type { ClusterSettings } from './settings.ts';
import type { PingWorkers } from './threads/local-timeout.ts';
import type { TimerWheel } from './timer-wheel.ts';

/** The memory that a process's streams buffer for their slowest devices. */
export interface StreamLag {
  readonly streamBytesMax: number;
  /** Above this total, a stream waits until all its devices have caught up or are dropped. */
  readonly totalBytesMax: number;
  totalBytes: number;
}

export interface CoreParts {
  readonly placement: Placement;
  readonly devices: ReadonlyMap<number, DeviceService>;
  readonly hasher: KeyHasher;
  readonly versions: HybridClock;
  readonly wheel: TimerWheel;
  readonly clock: Clock;
  readonly random: Random;
  readonly settings: ClusterSettings;
  readonly log: Logger;
  readonly memoryBudget: MemoryBudget;
  readonly metrics: Metrics;
  readonly blobSlice: () => number;
  readonly pingWorkers?: PingWorkers | undefined;
  readonly slowCalls?: SlowCalls | undefined;
}

const oneMachine = new FailureDomains();
const conflictBackoff = { firstMs: 1, maxMs: 64 };

export class Core {
  /**
   * The placement may be replaced at any await, so code that needs a consistent view reads it once.
   */
  placement: Placement;
  readonly former = new FormerRings();
  readonly epochs = new Epochs();
  readonly hasher: KeyHasher;
  readonly versions: HybridClock;
  readonly wheel: TimerWheel;
  readonly clock: Clock;
  readonly random: Random;
  readonly settings: ClusterSettings;
  readonly log: Logger;
  readonly memoryBudget: MemoryBudget;
  readonly blobSlice: () => number;
  readonly counters: Counters;
  readonly streamLag: StreamLag;
  /** The blob streams that read 4 MiB at a time. */
  wideStreams = 0;
  /** The memory of the runs that blob streams read from hard disks. */
  runBytes = 0;
  private readonly pingWorkers: PingWorkers | undefined;
  private readonly slowCalls: SlowCalls | undefined;
  private readonly replicas = new Map<number, Replica>();
  // Caches one array per set of primaries, to avoid an allocation on the hot path.
  private readonly sets = new WeakMap<readonly number[], ReplicaSet>();

  constructor(parts: CoreParts) {
    this.placement = parts.placement;
    this.hasher = parts.hasher;
    this.versions = parts.versions;
    this.wheel = parts.wheel;
    this.clock = parts.clock;
    this.random = parts.random;
    this.settings = parts.settings;
    const { blobLagBytesMax, blobLagTotalBytesMax } = this.settings;
    this.streamLag = {
      streamBytesMax: blobLagBytesMax,
      totalBytesMax: blobLagTotalBytesMax,
      totalBytes: 0,
    };
    this.log = parts.log;
    this.memoryBudget = parts.memoryBudget;
    this.blobSlice = parts.blobSlice;
    this.pingWorkers = parts.pingWorkers;
    this.slowCalls = parts.slowCalls;
    this.counters = createCounters(parts.metrics);
    for (const [device, service] of parts.devices) this.addReplica(device, service);
  }

  get all(): readonly Replica[] {
    return [...this.replicas.values()];
  }

  /** Resolves when all operations that started under an earlier placement have ended. */
  follow(placement: Placement, devices: ReadonlyMap<number, DeviceService>): Promise<void> {
    for (const [device, service] of devices)
      if (this.replicas.get(device)?.usesService(service) !== true)
        this.addReplica(device, service);
    for (const device of this.replicas.keys())
      if (!devices.has(device)) this.replicas.delete(device);
    this.placement = placement;
    return this.epochs.next();
  }

  get domains(): FailureDomains {
    return this.placement.domains ?? oneMachine;
  }

  /**
   * The replicas of which an operation needs a majority. While the leaving or arriving device of a
   * move is down, these are the primaries that stay, whose majority intersects every quorum before,
   * during and after the move. Otherwise a rebuild would make every request wait for the new
   * device.
   */
  primariesOf(hash: number): ReplicaSet {
    const owners = this.ownersOf(hash);
    if (owners.newcomers === undefined || !owners.some(({ isDown }) => isDown)) return owners;
    const staying = this.placement.stayingOf?.(hash);
    if (staying === undefined) return owners;
    const stays = ({ device }: Replica) => staying.includes(device);
    if (owners.some((owner) => stays(owner) && owner.isDown)) return owners;
    const nonVoting = owners.filter(
      (owner) => !stays(owner) && !owner.isSuspended && !owner.isSilent,
    );
    return Object.assign(owners.filter(stays), { newcomers: 0, nonVoting });
  }

  /** All primaries, including those of both rings while a replica moves. */
  ownersOf(hash: number): ReplicaSet {
    const primaries = this.placement.primariesOf(hash);
    const known = this.sets.get(primaries);
    if (known !== undefined) return known;
    const replicas: ReplicaSet = Object.assign(
      primaries.map((device) => this.replica(device)),
      movingOf(this.placement.newcomersOf?.(hash)),
    );
    this.sets.set(primaries, replicas);
    return replicas;
  }

  *handoffsOf(hash: number): Generator<Replica, void, undefined> {
    for (const device of this.placement.handoffsOf(hash)) yield this.replica(device);
  }

  /** Backoff with full jitter, so that conflicting writers do not collide again. */
  backOff(attempt: number): Promise<void> {
    return this.clock.sleep(this.random.unit() * backoffMs(attempt, conflictBackoff));
  }

  replica(device: number): Replica {
    const known = this.replicas.get(device);
    if (known !== undefined) return known;
    // The ring may name a device without a known address. Its replica always fails.
    return this.addReplica(device, absentDevice(unknownDevice(device)));
  }

  private addReplica(device: number, service: DeviceService): Replica {
    const onFailure = (failed: number, error: unknown) => {
      this.counters.deviceFailures.inc({ device: deviceName(failed) });
      this.log.debug({ device: failed, err: error }, 'device request failed');
    };
    const { clock, wheel, settings } = this;
    const onLeftBehind = () => this.counters.stragglers.inc({ device: deviceName(device) });
    const replica = new Replica({
      device,
      service,
      clock,
      wheel,
      settings,
      onFailure,
      onLeftBehind,
      pingWorkers: this.pingWorkers,
      slowCalls: this.slowCalls,
    });
    this.replicas.set(device, replica);
    return replica;
  }
}

function movingOf(newcomers: number | undefined): { readonly newcomers?: number } {
  return newcomers === undefined ? {} : { newcomers };
}

function unknownDevice(device: number): Failure {
  const message = 'The device has no known address. Check that its node has joined';
  return new Failure('unreachable', 'device-unknown', message, { facts: { device } });
}

export interface Counters {
  readonly deviceFailures: Counter<'device'>;
  readonly stragglers: Counter<'device'>;
  readonly codedFallbacks: Counter<never>;
  readonly repairs: Counter<'what' | 'outcome'>;
  readonly handoffs: Counter<'what'>;
  readonly codedReads: Counter<'way'>;
}

function createCounters(metrics: Metrics): Counters {
  const counter = <L extends string>(name: string, help: string, labels: readonly L[]) =>
    new Counter({
      name,
      help,
      labelNames: [...labels],
      registers: [metrics],
    });
  return {
    deviceFailures: counter(
      'pileus_cluster_device_failures_total',
      'Device requests that failed or timed out',
      ['device'],
    ),
    stragglers: counter(
      'pileus_cluster_stragglers_total',
      'Requests that stopped waiting for a slow device',
      ['device'],
    ),
    codedFallbacks: counter(
      'pileus_cluster_coded_fallbacks_total',
      'Blobs that were replicated because too few machines could take their fragments',
      [],
    ),
    repairs: counter('pileus_cluster_repairs_total', 'Read repairs of corrupt or stale replicas', [
      'what',
      'outcome',
    ]),
    handoffs: counter(
      'pileus_cluster_handoffs_total',
      'Writes sent to a handoff device instead of a primary',
      ['what'],
    ),
    codedReads: counter(
      'pileus_cluster_coded_reads_total',
      'Segment reads of erasure-coded blobs, direct or reconstructed',
      ['way'],
    ),
  };
}
