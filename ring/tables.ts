/** Fragment tables: their first version, their rebalancing, and the moves between two of them. */
import { assert } from '#common';
import { devicesOfClass, dispersedClasses } from './classes.ts';
import { buildClusterRing, type ClusterRingOptions } from './cluster-ring.ts';
import type { RingDevice } from './device.ts';
import { fragmentFormula } from './fragment-formula.ts';
import { halvesOf, joinedRows } from './halves.ts';
import { machineOf, redundantDomainsMin } from './machines.ts';
import type { Moves } from './moves.ts';
import { type FragmentTable, firstPartitionOf, Ring, tableOf } from './placement.ts';

export interface FragmentMove {
  readonly from: number;
  readonly to: number;
}

/** Spreading over failure domains comes before balance. */
const spreadingOverload = 10;

export const widthsOf = ({ tables }: Ring): number[] => tables.map(({ rows }) => rows.length);

export const withTables = (ring: Ring, tables: readonly FragmentTable[]): Ring =>
  new Ring({ ...ring, tables: tables.toSorted((a, b) => a.rows.length - b.rows.length) });

/** Where the fragments of this width belong, whether or not the ring stores a table for it. */
export function placementTable(ring: Ring, width: number): FragmentTable {
  return tableOf(ring, width) ?? formulaTable(ring, width, weighted(ring.devices));
}

/** Stores the tables that the ring lacks. They repeat the formula, so no fragment moves. */
export function withFirstTables(ring: Ring, widths: Iterable<number>): Ring {
  const all = [...new Set([...widthsOf(ring), ...widths])];
  if (all.length === ring.tables.length) return ring;
  return withTables(
    ring,
    all.map((width) => placementTable(ring, width)),
  );
}

/** The table for the devices of `target`, with as few moves from that of `old` as possible. */
export function rebalanceTable(
  table: FragmentTable,
  { old, target, driveOf }: { old: Ring; target: Ring } & Pick<ClusterRingOptions, 'driveOf'>,
): FragmentTable {
  if (target.classes === undefined) return rebalanced(table, old, target);
  const [all, width] = [weighted(target.devices), table.rows.length];
  const isOnHardDisks =
    target.classes.includes('hdd') &&
    dispersedClasses({ devices: all, width, driveOf }).includes('hdd');
  const limit = isOnHardDisks && { devices: devicesOfClass(all, 'hdd').map(({ id }) => id) };
  const ordinary = { ...limit, rows: table.rows.map((row) => row.subarray(0, row.length / 2)) };
  const { rows } = rebalanced(ordinary, old, halvesOf(target).ssd);
  // Hardly any fragment has a bulk hash. With equal halves, the entries still show the shares.
  return { ...limit, rows: joinedRows(rows, rows) };
}

function rebalanced(table: FragmentTable, old: Ring, target: Ring): FragmentTable {
  const width = table.rows.length;
  const devices = target.devices.flatMap((one) =>
    one === undefined
      ? []
      : table.devices?.includes(one.id) === false
        ? { ...one, weight: 0 }
        : one,
  );
  const usable = weighted(devices);
  // The builder puts no two fragments on one device, which a storage policy may allow.
  if (usable.length < width) return { ...table, ...formulaTable(target, width, usable) };
  const { partPower } = target;
  const machines = new Set(usable.map(machineOf)).size;
  const zones = new Set(usable.map(({ region, zone }) => `${region}/${zone}`)).size;
  const isRedundant = machines >= redundantDomainsMin;
  // Machines have a limit of their own. An even split would also force fragments onto small
  // machines.
  const overload = isRedundant && zones === machines ? 0 : spreadingOverload;
  const spec = { partPower, replicas: width, overload, minPartHours: 0, seed: width, devices };
  const before = new Ring({ partPower, devices: old.devices, rows: table.rows });
  const { rows } = buildClusterRing(spec, before);
  return { ...table, rows: inFormerRows(table.rows, rows) };
}

/**
 * Balances the table of a code of which nothing is stored yet. The other tables and the replicas
 * stay.
 */
export function withBalancedTable(ring: Ring, width: number): Ring {
  const others = ring.tables.filter(({ rows }) => rows.length !== width);
  return withTables(ring, [
    ...others,
    rebalanceTable(placementTable(ring, width), { old: ring, target: ring }),
  ]);
}

/** Unlike replicas, fragments differ, so a device that changes its row needs another fragment. */
export function fragmentMovesAt(
  before: FragmentTable,
  after: FragmentTable,
  partition: number,
): FragmentMove[] {
  const moves: FragmentMove[] = [];
  for (const [index, row] of before.rows.entries()) {
    const [from, to] = [row[partition] as number, after.rows[index]?.[partition] as number];
    if (from !== to) moves.push({ from, to });
  }
  return moves;
}

/** Both rings must have the same partitions. */
export function planFragmentMoves(before: Ring, after: Ring, width: number): Moves {
  const [old, table] = [placementTable(before, width), placementTable(after, width)];
  const moves = Array.from({ length: after.partitionCount }, (_, partition) =>
    fragmentMovesAt(old, table, partition).map((move) => ({ ...move, partition })),
  ).flat();
  return {
    partitions: Uint32Array.from(moves, ({ partition }) => partition),
    from: Int32Array.from(moves, ({ from }) => from),
    to: Int32Array.from(moves, ({ to }) => to),
  };
}

const weighted = (devices: Ring['devices']): RingDevice[] =>
  devices.flatMap((one) => (one !== undefined && one.weight > 0 ? one : []));

/** With fewer devices than fragments, they are assigned round-robin. */
function formulaTable(ring: Ring, width: number, devices: readonly RingDevice[]): FragmentTable {
  assert(devices.length > 0, 'a table has a device');
  const formula = fragmentFormula(devices, width);
  const rows = Array.from({ length: width }, () => new Uint16Array(ring.partitionCount));
  const parts = 2 ** ring.doublings;
  for (let partition = 0; partition < ring.partitionCount; partition += parts) {
    const owners = formula(firstPartitionOf(ring, partition));
    for (const [index, row] of rows.entries())
      row.fill(owners[index % owners.length] as number, partition, partition + parts);
  }
  return { rows };
}

/** The same sets of devices, in which each device that stays keeps its former fragment. */
function inFormerRows(
  before: readonly Uint16Array[],
  after: readonly Uint16Array[],
): Uint16Array[] {
  const rows = before.map((row) => Uint16Array.from(row));
  for (let partition = 0; partition < (rows[0]?.length ?? 0); partition++) {
    const unplaced = after.map((row) => row[partition] as number);
    const vacant = rows.filter((row) => {
      const at = unplaced.indexOf(row[partition] as number);
      if (at >= 0) unplaced.splice(at, 1);
      return at < 0;
    });
    // Invariant: each fragment gets a device. A missing entry would be stored as device 0.
    assert(vacant.length === unplaced.length, 'each device that leaves has a successor');
    for (const [at, row] of vacant.entries()) row[partition] = unplaced[at] as number;
  }
  return rows;
}
