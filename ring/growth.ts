/**
 * Builds the next ring of a cluster with its fragment tables.
 *
 * 1. Codes in use get a table that says where their fragments are.
 * 2. All tables are doubled until every device would have enough entries.
 * 3. The ring gets bulk partitions if it is to use a class of disks.
 * 4. The replicas of each half, and each table, are rebalanced.
 */
import { assert, sumOf } from '#common';
import { type ClassSurvey, limitedTo, usedClasses, withDetectedClasses } from './classes.ts';
import type { ClusterRingOptions } from './cluster-ring.ts';
import { type DiskClass, diskClasses } from './device.ts';
import { halvesOf, joinedRows, withBulkPartitions } from './halves.ts';
import { bulkPartPowerMax } from './hash-ranges.ts';
import { Ring } from './placement.ts';
import type { RingSpec } from './spec.ts';
import { rebalanceTable, widthsOf, withFirstTables, withTables } from './tables.ts';

export interface Growth {
  /** The widths of the erasure codes in use. */
  readonly widths: readonly number[];
  /** Without a survey, no device changes its class, and no further class is used. */
  readonly classes?: ClassSurvey | undefined;
}

/** Rounding then costs a device at most 2 % of its space, and a rebuild has as many sources. */
const entriesMin = 100;
/** A table then takes 128 KiB for each row. */
const doubledPowerMax = 16;
/** A device with less than this share of the mean weight is no reason for a larger ring. */
const weightShareMin = 0.25;

export interface GrowthCase extends ClusterRingOptions {
  readonly spec: RingSpec;
  readonly old: Ring;
  /** If absent, the ring gets no further table or partition. */
  readonly growth?: Growth | undefined;
}

type Build = (spec: RingSpec, old: Ring) => Ring;

export function growRing({ spec: given, old, growth, ...options }: GrowthCase, build: Build): Ring {
  const survey = growth?.classes;
  const devices = survey ? withDetectedClasses(given.devices, survey) : given.devices;
  const mayDivide =
    old.classes !== undefined ||
    (Number.isInteger(given.replicas) && given.partPower <= bulkPartPowerMax);
  const width = Math.ceil(given.replicas);
  const classes = mayDivide ? usedClasses({ ...options, devices, width }, { old, survey }) : [];
  const isDivided = old.classes !== undefined || classes.length > 0;
  const spec = { ...given, devices, replicas: isDivided ? width : given.replicas };
  const specOf = (name: DiskClass) =>
    classes.includes(name) ? { ...spec, devices: limitedTo(devices, name) } : spec;
  const wanted = growth === undefined ? 0 : Math.max(...diskClasses.map(specOf).map(partPowerFor));
  const partPower = Math.max(
    spec.partPower,
    old.partPower,
    Math.min(wanted, isDivided ? bulkPartPowerMax : doubledPowerMax),
  );
  const larger = doubled(withFirstTables(old, growth?.widths ?? []), partPower);
  const base = isDivided ? withBulkPartitions(larger) : larger;
  // Invariant: the first three steps move no data, so they need no wave (`alignedWith`).
  assert(keepsOwners(old, base), 'a doubled ring has each replica on its former device');
  const buildHalf = (name: DiskClass) =>
    build({ ...specOf(name), partPower }, halvesOf(base)[name]);
  const built = buildHalf('ssd');
  const byId = new Map(devices.map((one) => [one.id, one]));
  const ring = new Ring({
    ...built,
    tables: [],
    doublings: base.doublings,
    ...(isDivided && {
      classes,
      devices: built.devices.map((_, id) => byId.get(id)),
      rows: joinedRows(built.rows, buildHalf('hdd').rows),
    }),
  });
  const grown = withTables(
    ring,
    base.tables.map((table) => rebalanceTable(table, { ...options, old: base, target: ring })),
  );
  // Invariant: a width keeps its table, or its fragments would be sought by the formula.
  const widths = widthsOf(grown);
  assert(
    widthsOf(old).every((width) => widths.includes(width)),
    'a ring keeps the fragment tables of its predecessor',
  );
  return grown;
}

/** The same placement of all data, with at least the partitions and tables of `other`. */
export function alignedWith(ring: Ring, other: Ring): Ring {
  const larger = doubled(withFirstTables(ring, widthsOf(other)), other.partPower);
  return other.classes === undefined ? larger : withBulkPartitions(larger);
}

/** Whether the ring has anything that release 0.6 would ignore or misread. */
export const isGrown = ({ tables, doublings, classes }: Ring): boolean =>
  tables.length + doublings > 0 || classes !== undefined;

function keepsOwners(old: Ring, larger: Ring): boolean {
  const times = larger.partPower - old.partPower;
  return old.rows.every((row, at) =>
    larger.rows[at]?.subarray(0, row.length << times).every((id, one) => id === row[one >>> times]),
  );
}

function partPowerFor({ devices, replicas }: RingSpec): number {
  const weights = devices.flatMap(({ weight }) => (weight > 0 ? weight : []));
  const total = sumOf(weights);
  const least = Math.max(Math.min(...weights), (weightShareMin * total) / weights.length);
  return Math.ceil(Math.log2((entriesMin * total) / least / replicas));
}

/** Both halves of a partition stay on its devices. */
function doubled(ring: Ring, partPower: number): Ring {
  const times = partPower - ring.partPower;
  if (times <= 0) return ring;
  const split = (row: Uint16Array) =>
    new Uint16Array(row.length << times).map((_, at) => row[at >>> times] as number);
  return new Ring({
    ...ring,
    partPower,
    doublings: ring.doublings + times,
    rows: ring.rows.map(split),
    tables: ring.tables.map((table) => ({ ...table, rows: table.rows.map(split) })),
  });
}
