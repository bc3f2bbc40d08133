/**
 * Builds the next ring of a cluster with its fragment tables.
 *
 * 1. Codes in use get a table that says where their fragments are.
 * 2. All tables are doubled until every device would have enough entries.
 * 3. The replicas and each table are rebalanced.
 *
 * Invariant: the first two steps move no data, so they need no wave (`alignedWith`).
 */
import { assert, sumOf } from '#common';
import { Ring } from './placement.ts';
import type { RingSpec } from './spec.ts';
import { rebalanceTable, widthsOf, withFirstTables, withTables } from './tables.ts';

export interface Growth {
  /** The widths of the erasure codes in use. */
  readonly widths: readonly number[];
}

/** Rounding then costs a device at most 2 % of its space, and a rebuild has as many sources. */
const entriesMin = 100;
/** A table then takes 128 KiB for each row. */
const doubledPowerMax = 16;
/** A device with less of the mean weight is no reason for a larger ring. */
const weightShareMin = 0.25;

/** Without `growth`, the ring gets no further table or partition. */
export function growRing(
  { spec, old, growth }: { spec: RingSpec; old: Ring; growth?: Growth | undefined },
  build: (spec: RingSpec, old: Ring) => Ring,
): Ring {
  const wanted = growth === undefined ? 0 : partPowerFor(spec);
  const base = doubled(
    withFirstTables(old, growth?.widths ?? []),
    Math.max(spec.partPower, wanted),
  );
  const { partPower, doublings } = base;
  const ring = new Ring({ ...build({ ...spec, partPower }, base), tables: [], doublings });
  assert(ring.partPower >= old.partPower, 'partitions are split, and never merged');
  const grown = withTables(
    ring,
    base.tables.map((table) => rebalanceTable(table, base, ring)),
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
export const alignedWith = (ring: Ring, other: Ring): Ring =>
  doubled(withFirstTables(ring, widthsOf(other)), other.partPower);

/** Whether it has what release 0.6 would ignore or misread. */
export const isGrown = ({ tables, doublings }: Ring): boolean => tables.length + doublings > 0;

function partPowerFor({ devices, replicas }: RingSpec): number {
  const weights = devices.flatMap(({ weight }) => (weight > 0 ? weight : []));
  const total = sumOf(weights);
  const least = Math.max(Math.min(...weights), (weightShareMin * total) / weights.length);
  return Math.min(doubledPowerMax, Math.ceil(Math.log2((entriesMin * total) / least / replicas)));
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
