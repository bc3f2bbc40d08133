/** The devices and their partitions under the current ring. */

import { isDeepStrictEqual } from 'node:util';
import { type Clock, Failure } from '#common';
import {
  type Code,
  FailureDomains,
  type FragmentDevice,
  type FragmentPlacementOf,
  fragmentPlacementOfRing,
  ownersOf,
} from '#quorum';
import {
  type FragmentTable,
  hashesOfPartition,
  type Partitioning,
  partitionOfHash,
  removedMark,
} from '#ring';
import type { DeviceService } from '#wire';
import { DeviceClient } from './device-client.ts';

/** The part of a ring that the replicator uses. */
export interface ReplicatorRing extends Pick<Partitioning, 'classes'> {
  readonly partitionCount: number;
  primaries(partition: number): readonly { readonly id: number }[];
  /** The old and the new ring of a joint ring, whose `primaries` are the union of both. */
  readonly before?: ReplicatorRing;
  readonly after?: ReplicatorRing;
  readonly tables?: readonly FragmentTable[];
  /** The devices determine the placement of fragments without a table. */
  readonly devices?: readonly ((FragmentDevice & { readonly meta?: string }) | undefined)[];
}

export interface LayoutParts {
  readonly ring: ReplicatorRing;
  readonly devices: ReadonlyMap<number, DeviceService>;
  readonly clock: Clock;
  readonly timeoutMs: number;
  /** The epoch of the cluster map that contains the ring. */
  readonly epoch?: number;
}

/** A partition with a replica that moves to or from a device. */
export interface Move {
  readonly partition: number;
  readonly before: readonly number[];
  readonly after: readonly number[];
}

export class Layout {
  /** Incremented with every new ring. */
  generation = 0;
  epoch: number;
  /** The latest epoch for which no commit under an earlier epoch is in flight. */
  settledEpoch: number;
  peers: readonly DeviceClient[] = [];
  /**
   * Whether fragment placement changes. Former primaries keep their fragments while the ring is
   * joint.
   */
  fragmentsMove = false;
  private readonly parts: Pick<LayoutParts, 'clock' | 'timeoutMs'>;
  partitioning: Partitioning = { partPower: 0 };
  private ring: ReplicatorRing;
  private placeFragments: FragmentPlacementOf = fragmentPlacementOfRing({});
  private readonly fragmentRings = new Map<number, ReturnType<FragmentPlacementOf>>();
  private readonly formerFragmentRings = new Map<number, ReturnType<FragmentPlacementOf>>();
  private byDevice: ReadonlyMap<number, DeviceClient> = new Map();
  private formerRing: ReplicatorRing | undefined;
  /** Only the coordinator needs the moves, and finding them reads the whole ring. */
  private readonly knownMoves = new WeakMap<ReplicatorRing, ReadonlyMap<number, Move>>();
  private domains: FailureDomains | undefined;
  private following = new AbortController();
  private readonly commits = new Set<Promise<unknown>>();
  private readonly known = new Map<number, readonly number[]>();

  constructor({ ring, devices, clock, timeoutMs, epoch = 0 }: LayoutParts) {
    this.epoch = epoch;
    this.settledEpoch = epoch;
    this.parts = { clock, timeoutMs };
    this.ring = ring;
    this.follow(ring, devices);
  }

  /** The count can double with a new ring, so a partition's number is valid for one generation. */
  get partitionCount(): number {
    return this.ring.partitionCount;
  }

  follow(ring: ReplicatorRing, devices: ReadonlyMap<number, DeviceService>): void {
    const { clock, timeoutMs } = this.parts;
    if (ring.before === undefined && this.isJoint) this.formerRing = this.ring;
    if (ring.partitionCount !== this.partitionCount) this.formerRing = undefined;
    this.ring = ring;
    const { classes, partitionCount } = ring;
    this.partitioning = { classes, partPower: Math.log2(partitionCount / (classes ? 2 : 1)) };
    this.generation += 1;
    const before = this.following;
    this.following = new AbortController();
    this.known.clear();
    this.domains = undefined;
    this.formerFragmentRings.clear();
    this.placeFragments = fragmentPlacementOfRing(ring);
    this.fragmentRings.clear();
    this.peers = [...devices].map(([device, service]) => {
      const known = this.byDevice.get(device);
      if (known?.usesService(service) === true) return known;
      return new DeviceClient({ device, service, clock, timeoutMs });
    });
    this.byDevice = new Map(this.peers.map((peer) => [peer.device, peer]));
    this.fragmentsMove =
      placesOf(ring.before) !== placesOf(ring.after) ||
      !isDeepStrictEqual(ring.before?.tables, ring.after?.tables);
    before.abort(new Failure('closed', 'ring-changed', 'The ring has changed'));
  }

  /** Keyed by partition; empty outside a ring change. */
  get moves(): ReadonlyMap<number, Move> {
    return this.movesIn(this.ring);
  }

  /** The moves of the last completed wave. */
  get formerMoves(): ReadonlyMap<number, Move> {
    return this.formerRing === undefined ? new Map() : this.movesIn(this.formerRing);
  }

  /** Aborted when the ring changes. */
  get signal(): AbortSignal {
    return this.following.signal;
  }

  /**
   * Runs an action that is valid only under the ring that it was planned for: a deletion, or the
   * end of a refill. `signal` must include that ring's signal. Copies are safe under any ring.
   */
  async commit<T>(signal: AbortSignal, run: () => Promise<T>): Promise<T> {
    signal.throwIfAborted();
    const commit = run();
    this.commits.add(commit);
    try {
      return await commit;
    } finally {
      this.commits.delete(commit);
    }
  }

  /** Switches to a ring, and resolves when no commit under an earlier ring is in flight. */
  async adopt(
    ring: ReplicatorRing,
    devices: ReadonlyMap<number, DeviceService>,
    epoch = this.epoch,
  ): Promise<void> {
    this.epoch = epoch;
    this.follow(ring, devices);
    await Promise.allSettled([...this.commits]);
    this.settledEpoch = Math.max(this.settledEpoch, epoch);
  }

  /** False on a storage node whose controller does not serve its own devices. */
  get reachesAll(): boolean {
    return (this.ring.devices ?? []).every((one) => one === undefined || this.byDevice.has(one.id));
  }

  /** Two rings are in use, and a primary in one may be a handoff in the other. */
  get isJoint(): boolean {
    return this.ring.before !== undefined;
  }

  primariesOf(partition: number): readonly number[] {
    const known = this.known.get(partition);
    if (known !== undefined) return known;
    const primaries = idsOf(this.ring, partition);
    this.known.set(partition, primaries);
    return primaries;
  }

  partitionOfHash(hash: number): number {
    return partitionOfHash(this.partitioning, hash);
  }

  primariesOfHash(hash: number): readonly number[] {
    return this.primariesOf(this.partitionOfHash(hash));
  }

  /** The operator has given the device up, so its data will not return. */
  isRemoved(device: number): boolean {
    return this.ring.devices?.[device]?.meta === removedMark;
  }

  /** Whether the partition is moving to this device. */
  isNewcomer(device: number, partition: number): boolean {
    const { before, after } = this.ring;
    if (before === undefined || after === undefined) return false;
    return idsOf(after, partition).includes(device) && !idsOf(before, partition).includes(device);
  }

  /** The primary of each fragment; undefined if this process has no connection to it. */
  fragmentOwners({ k, m }: Code, hash: number): readonly (DeviceClient | undefined)[] {
    const width = k + m;
    const ring = this.fragmentRings.getOrInsertComputed(width, () => this.placeFragments(width));
    return ownersOf(ring.primariesOf(hash), width).map((device) => this.byDevice.get(device));
  }

  /** The primary of each fragment before the running wave. */
  formerFragmentOwners({ k, m }: Code, hash: number): readonly number[] {
    const width = k + m;
    const ring =
      this.formerFragmentRings.get(width) ??
      fragmentPlacementOfRing(this.ring.before ?? this.ring)(width);
    this.formerFragmentRings.set(width, ring);
    return ownersOf(ring.primariesOf(hash), width);
  }

  /** The fragments whose primary changes in the running wave, by index. */
  movingFragments(code: Code, hash: number): readonly number[] {
    if (!this.fragmentsMove) return [];
    const former = this.formerFragmentOwners(code, hash);
    const owners = this.fragmentOwners(code, hash);
    return [...owners.keys()].filter((index) => owners[index]?.device !== former[index]);
  }

  /**
   * The failure domains, if these primaries survive the loss of any one of them; otherwise
   * undefined.
   */
  dispersionOf(code: Code, owners: readonly number[]) {
    this.domains ??= new FailureDomains(this.ring.devices);
    return this.domains.ofFragments(code, owners);
  }

  /** How many fragments of a blob these devices can hold: one each, and m in one failure domain. */
  fragmentsOnMax(
    devices: readonly number[],
    { code, hash }: { readonly code: Code; readonly hash: number },
  ): number {
    if (devices.length <= code.m) return devices.length;
    const ring = this.ring.before ?? this.ring;
    const owners = this.formerFragmentOwners(code, hash);
    const dispersion = new FailureDomains(ring.devices).ofFragments(code, owners);
    const isOneDomain = dispersion && new Set(devices.map(dispersion.domainOf)).size === 1;
    return isOneDomain ? code.m : devices.length;
  }

  peersOf(devices: readonly number[]): DeviceClient[] {
    return devices.flatMap((device) => this.byDevice.get(device) ?? []);
  }

  /** The half-open hash range of a partition. */
  hashesOf(partition: number): readonly [from: number, until: number] {
    return hashesOfPartition(this.partitioning, partition);
  }

  private movesIn(ring: ReplicatorRing): ReadonlyMap<number, Move> {
    return this.knownMoves.getOrInsertComputed(ring, () => movesOf(ring));
  }
}

function movesOf({ before, after, partitionCount }: ReplicatorRing): Map<number, Move> {
  const moves = new Map<number, Move>();
  if (before === undefined || after === undefined) return moves;
  for (let partition = 0; partition < partitionCount; partition++) {
    const old = idsOf(before, partition);
    const now = idsOf(after, partition);
    if (old.length === now.length && old.every((id) => now.includes(id))) continue;
    moves.set(partition, { partition, before: old, after: now });
  }
  return moves;
}

/** Everything that the placement of fragments without a table depends on. */
function placesOf(ring: ReplicatorRing | undefined): string {
  return (ring?.devices ?? [])
    .flatMap((device) => (device && device.weight > 0 ? device : []))
    .map(({ id, weight, region, zone, ip, port }) => [id, weight, region, zone, ip, port])
    .join();
}

function idsOf(ring: ReplicatorRing, partition: number): number[] {
  return ring.primaries(partition).map(({ id }) => id);
}
