/** An immutable ring: the primaries and handoffs of each partition. */
import { createHash } from 'node:crypto';
import { Failure } from '#common';
import type { DiskClass, RingDevice } from './device.ts';
import {
  bulkPartPowerMax,
  type Partitioning,
  partitionCountOf,
  partitionOfHash,
} from './hash-ranges.ts';
import { deviceIdMax, partPowerMax, replicasMax, slotsMax } from './limits.ts';

/** Assigns the fragments of all erasure codes of one width, which is the number of its rows. */
export interface FragmentTable {
  /** Row i has the primary of fragment i in each partition. */
  readonly rows: readonly Uint16Array[];
  /** The devices that the table may use. By default, all devices. */
  readonly devices?: readonly number[] | undefined;
}

export interface RingParts extends Partitioning {
  /** Indexed by device id; a removed device leaves a hole. */
  readonly devices: readonly (RingDevice | undefined)[];
  /** One row per replica, from partition to device ID. A fractional replica has a short row. */
  readonly rows: readonly Uint16Array[];
  readonly version?: number | undefined;
  readonly nextPartPower?: number | undefined;
  /** In the order of their widths. */
  readonly tables?: readonly FragmentTable[];
  /** How often every partition has been split in two. */
  readonly doublings?: number;
}

export const tableOf = (
  ring: Pick<RingParts, 'tables'>,
  width: number,
): FragmentTable | undefined => ring.tables?.find(({ rows }) => rows.length === width);

/**
 * The partition from which this partition was split. Everything that is computed from a partition's
 * number uses this number.
 */
export const firstPartitionOf = (ring: Pick<RingParts, 'doublings'>, partition: number): number =>
  partition >>> (ring.doublings ?? 0);

export interface Handoff {
  readonly device: RingDevice;
  readonly handoffIndex: number;
}

export class Ring {
  readonly partPower: number;
  readonly partitionCount: number;
  readonly devices: readonly (RingDevice | undefined)[];
  readonly rows: readonly Uint16Array[];
  /** The ring's epoch, which each build increments. */
  readonly version: number | undefined;
  readonly nextPartPower: number | undefined;
  readonly tables: readonly FragmentTable[];
  readonly doublings: number;
  readonly classes: readonly DiskClass[] | undefined;
  private readonly spread: Spread;

  /** Invariant: every slot names a device that is present. */
  constructor(parts: RingParts) {
    checkShape(parts);
    this.partPower = parts.partPower;
    this.classes = parts.classes;
    this.partitionCount = partitionCountOf(parts);
    this.devices = Object.freeze([...parts.devices]);
    this.rows = Object.freeze([...parts.rows]);
    this.version = parts.version;
    this.nextPartPower = parts.nextPartPower;
    this.tables = parts.tables ?? [];
    this.doublings = parts.doublings ?? 0;
    for (const { rows } of this.tables) holdersOf(this.devices, rows);
    this.spread = measureSpread(this.devices, this.rows);
  }

  /** Whole replicas plus the fraction of partitions that the last row covers. */
  get replicaCount(): number {
    const last = this.rows.at(-1);
    return last === undefined ? 0 : this.rows.length - 1 + last.length / this.partitionCount;
  }

  get assignedDeviceCount(): number {
    return this.spread.devices;
  }

  /** The partition of a key, from the first 32 bits of its hash as a number. */
  partitionOf(hashTop32: number): number {
    return partitionOfHash(this, hashTop32);
  }

  /** The devices that own a partition, in replica order, each once. */
  primaries(partition: number): RingDevice[] {
    this.checkPartition(partition);
    const owners: RingDevice[] = [];
    for (const row of this.rows) {
      const id = row[partition];
      if (id === undefined) continue;
      const device = this.device(id);
      if (!owners.includes(device)) owners.push(device);
    }
    return owners;
  }

  device(id: number): RingDevice {
    const device = this.devices[id];
    if (device === undefined) {
      const message = 'The ring has no such device. List devices with `pileus ring show`';
      throw new Failure('missing', 'no-such-device', message, { facts: { device: id } });
    }
    return device;
  }

  /**
   * Substitutes for unreachable primaries, in Swift's order: from unused regions first, then zones,
   * nodes and devices. The start depends only on the partition, so it survives most ring changes.
   */
  *handoffs(partition: number): Generator<Handoff, void, undefined> {
    const primaries = this.primaries(partition);
    const used = new Set(primaries.map((device) => device.id));
    let handoffIndex = 0;
    for (const tier of tierKeys) {
      const seen = new Set([...used].map((id) => tier.keyOf(this.device(id))));
      if (seen.size >= this.spread[tier.count]) continue;
      for (const device of this.walk(partition)) {
        const key = tier.keyOf(device);
        if (seen.has(key)) continue;
        seen.add(key);
        used.add(device.id);
        yield { device, handoffIndex: handoffIndex++ };
        if (seen.size >= this.spread[tier.count]) break;
      }
    }
  }

  /** Visits the slots in the order in which handoffs are sought: the partition's own half first. */
  private *walk(partition: number): Generator<RingDevice, void, undefined> {
    const half = 2 ** this.partPower;
    const own = partition < half ? 0 : half;
    yield* this.walkFrom(own, partition);
    if (this.classes !== undefined) yield* this.walkFrom(half - own, partition);
  }

  /** A doubling keeps the order. */
  private *walkFrom(offset: number, partition: number): Generator<RingDevice, void, undefined> {
    const { doublings, partPower } = this;
    const digest = createHash('md5')
      .update(String(firstPartitionOf(this, partition)))
      .digest();
    const count = (2 ** partPower) >>> doublings;
    const start = firstPartitionOf(this, partitionOfHash({ partPower }, digest.readUInt32BE(0)));
    const step = Math.max(1, Math.trunc(count / 65536));
    for (let part = 0; part < 2 ** doublings; part++) {
      const slotsOf = (first: number) => this.slotsOf(offset + (first << doublings) + part);
      for (let at = start; at < count; at += step) yield* slotsOf(at);
      // The second lap uses Swift's offset, which skips partition 0 if the step is 1.
      for (let at = step - ((count - start) % step); at < start; at += step) yield* slotsOf(at);
    }
  }

  private *slotsOf(partition: number): Generator<RingDevice, void, undefined> {
    for (const row of this.rows) {
      const id = row[partition];
      if (id !== undefined) yield this.device(id);
    }
  }

  private checkPartition(partition: number): void {
    if (Number.isInteger(partition) && partition >= 0 && partition < this.partitionCount) return;
    const message = "The partition number must be below the ring's partition count";
    throw new Failure('invalid', 'bad-partition', message, {
      facts: { partition, partitionCount: this.partitionCount },
    });
  }
}

/** How many domains of each tier hold partitions. The search for handoffs stops there. */
interface Spread {
  readonly regions: number;
  readonly zones: number;
  readonly nodes: number;
  readonly devices: number;
}

const tierKeys: readonly {
  readonly count: keyof Spread;
  readonly keyOf: (device: RingDevice) => string;
}[] = [
  { count: 'regions', keyOf: (device) => String(device.region) },
  { count: 'zones', keyOf: (device) => `${device.region}/${device.zone}` },
  { count: 'nodes', keyOf: (device) => `${device.region}/${device.zone}/${device.ip}` },
  { count: 'devices', keyOf: (device) => String(device.id) },
];

function measureSpread(
  devices: readonly (RingDevice | undefined)[],
  rows: readonly Uint16Array[],
): Spread {
  const holders = holdersOf(devices, rows);
  const distinct = tierKeys.map((tier) => new Set(holders.map(tier.keyOf)).size);
  const [regions = 0, zones = 0, nodes = 0, count = 0] = distinct;
  return { regions, zones, nodes, devices: count };
}

/** Throws if a slot names a device that is not present. */
function holdersOf(
  devices: readonly (RingDevice | undefined)[],
  rows: readonly Uint16Array[],
): RingDevice[] {
  const held = new Uint8Array(deviceIdMax + 2);
  for (const row of rows) for (const id of row) held[id] = 1;
  const holders: RingDevice[] = [];
  for (let id = held.indexOf(1); id >= 0; id = held.indexOf(1, id + 1)) {
    const device = devices[id];
    if (device === undefined) {
      const message = 'The ring assigns a partition to an unknown device. Rebuild the ring';
      throw new Failure('corrupt', 'ring-names-no-device', message, { facts: { device: id } });
    }
    holders.push(device);
  }
  return holders;
}

function checkShape(parts: RingParts): void {
  const partitions = partitionCountOf(parts);
  const last = parts.rows.length - 1;
  const wholeRows = parts.rows.every((row, index) =>
    index === last ? row.length >= 1 && row.length <= partitions : row.length === partitions,
  );
  const slots = parts.rows.length * partitions;
  const numbered = parts.devices.every((device, id) => device === undefined || device.id === id);
  const { tables = [], doublings = 0 } = parts;
  const wholeTables = tables.every(
    ({ rows }, at) =>
      rows.length > (tables[at - 1]?.rows.length ?? 0) &&
      rows.every(({ length }) => length === partitions),
  );
  const good =
    Number.isInteger(parts.partPower) &&
    parts.partPower >= 0 &&
    parts.partPower <= (parts.classes === undefined ? partPowerMax : bulkPartPowerMax) &&
    parts.rows.length >= 1 &&
    parts.rows.length <= replicasMax &&
    slots <= slotsMax &&
    (last > 0 || parts.rows[0]?.length === partitions) &&
    parts.devices.length <= deviceIdMax + 1 &&
    wholeRows &&
    wholeTables &&
    doublings <= parts.partPower &&
    numbered;
  if (good) return;
  const message =
    "The ring's part power, replica table and devices are inconsistent. Rebuild the ring";
  throw new Failure('invalid', 'bad-ring-shape', message, {
    facts: { partPower: parts.partPower, rows: parts.rows.length, devices: parts.devices.length },
  });
}
