/** The ordinary and the bulk partitions of a ring, each as a ring of its own. */
import type { DiskClass } from './device.ts';
import { Ring } from './placement.ts';

type Rows = readonly Uint16Array[];

const known = new WeakMap<Ring, Readonly<Record<DiskClass, Ring>>>();

/**
 * The two halves, by the class of disks that each is meant for. Without bulk partitions, both are
 * the ring itself.
 */
export function halvesOf(ring: Ring): Readonly<Record<DiskClass, Ring>> {
  if (ring.classes === undefined) return { ssd: ring, hdd: ring };
  const count = 2 ** ring.partPower;
  const halfFrom = (first: number) => {
    const cut = (rows: Rows) =>
      rows.map((row) => row.subarray(first, first + count)).filter(({ length }) => length > 0);
    const tables = ring.tables.map((table) => ({ ...table, rows: cut(table.rows) }));
    return new Ring({ ...ring, classes: undefined, rows: cut(ring.rows), tables });
  };
  return known.getOrInsertComputed(ring, () => ({
    ssd: halfFrom(0),
    hdd: halfFrom(count),
  }));
}

export const joinedRows = (ordinary: Rows, bulk: Rows): Uint16Array[] =>
  ordinary.map((row, at) => Uint16Array.from([...row, ...(bulk[at] ?? [])]));

/**
 * The hashes of the bulk partitions belonged to the last partition, so the bulk partitions get its
 * devices and nothing moves.
 */
export function withBulkPartitions(ring: Ring): Ring {
  if (ring.classes !== undefined) return ring;
  const count = ring.partitionCount;
  const extended = (rows: Rows) =>
    joinedRows(
      rows,
      rows.map((row) => new Uint16Array(row.length < count ? 0 : count).fill(row.at(-1) ?? 0)),
    );
  const tables = ring.tables.map((table) => ({ ...table, rows: extended(table.rows) }));
  return new Ring({ ...ring, classes: [], rows: extended(ring.rows), tables });
}
