/**
 * Gives entries of a change's target to other devices, when the planned devices prove to have no
 * room.
 */
import { assert } from '#common';
import type { RingDevice } from './device.ts';
import { largestGroup, machineOf } from './machines.ts';
import { Ring, tableOf } from './placement.ts';
import { type DeviceSpace, Relief } from './relief.ts';

/** A device's place in a partition. */
export interface Entry {
  readonly partition: number;
  /** The width of the fragment table; undefined for the replicas. */
  readonly width?: number | undefined;
  readonly device: number;
}

export interface DetourOptions {
  /** The ring in force, with the partitions and widths of the target. */
  readonly current: Ring;
  /** A device that is missing here gets nothing. */
  readonly space: ReadonlyMap<number, DeviceSpace>;
  readonly driveOf: (id: number) => number;
  readonly countMax?: number;
}

type Rows = readonly Uint16Array[];

const rowsOf = (ring: Ring, width: number | undefined): Rows =>
  width === undefined ? ring.rows : (tableOf(ring, width)?.rows ?? []);

/** The entries of `target` whose data has yet to be copied to `device`. */
export function arrivalsAt(current: Ring, target: Ring, device: number): Entry[] {
  const entries: Entry[] = [];
  for (const width of [undefined, ...target.tables.map(({ rows }) => rows.length)])
    for (const [index, row] of rowsOf(target, width).entries())
      for (const [partition, id] of row.entries())
        if (id === device && !isInPlace(current, { partition, width, device }, index))
          entries.push({ partition, width, device });
  return entries;
}

/** Each entry goes to the emptiest device that may hold it. Undefined if no device can. */
export function withDetours(
  target: Ring,
  entries: readonly Entry[],
  { current, space, driveOf, countMax = entries.length }: DetourOptions,
): Ring | undefined {
  const copied = (rows: Rows) => rows.map((row) => Uint16Array.from(row));
  const tables = target.tables.map((table) => ({ ...table, rows: copied(table.rows) }));
  const replicas = copied(target.rows);
  const relief = new Relief(current, space);
  const weighted = target.devices.flatMap((one) => (one?.weight ? one : []));
  let count = 0;
  for (const { partition, width, device } of entries) {
    const table = tables.find(({ rows }) => rows.length === width);
    const rows = width === undefined ? replicas : (table?.rows ?? []);
    const index = rows.findIndex((row) => row[partition] === device);
    const row = rows[index];
    if (row === undefined || count === countMax) continue;
    const owners = rows.flatMap((one) => target.devices[one[partition] ?? -1] ?? []);
    const eligible = weighted
      .filter(({ id }) => space.has(id) && table?.devices?.includes(id) !== false)
      .filter((one) => keepsDispersion(owners, { from: target.device(device), to: one }, driveOf));
    const chosen = relief.takeEmptiest(
      eligible.map(({ id }) => id),
      (id) => isInPlace(current, { partition, width, device: id }, index),
    );
    if (chosen === undefined) continue;
    row[partition] = chosen;
    count += 1;
    const after = rows.flatMap((one) => target.devices[one[partition] ?? -1] ?? []);
    // Invariant: no partition becomes less dispersed, so the target survives what it did before.
    for (const domainOf of tiersOf(driveOf))
      assert(
        largestGroup(after.map(domainOf)) <= largestGroup(owners.map(domainOf)),
        'a detour crowds no failure domain',
      );
  }
  return count === 0 ? undefined : new Ring({ ...target, rows: replicas, tables });
}

/** Replicas are alike, while each row has another fragment. */
const isInPlace = (ring: Ring, { partition, width, device }: Entry, index: number): boolean =>
  rowsOf(ring, width).some(
    (row, at) => row[partition] === device && (width === undefined || at === index),
  );

const tiersOf = (driveOf: DetourOptions['driveOf']): ((one: RingDevice) => number | string)[] => [
  ({ region }) => region,
  ({ region, zone }) => `${region}/${zone}`,
  machineOf,
  ({ id }) => driveOf(id),
];

/** A domain may grow to the size of the domain that shrinks, but never to a majority. */
function keepsDispersion(
  owners: readonly RingDevice[],
  { from, to }: { readonly from: RingDevice; readonly to: RingDevice },
  driveOf: DetourOptions['driveOf'],
): boolean {
  if (owners.some(({ id }) => id === to.id)) return false;
  return tiersOf(driveOf).every((domainOf) => {
    const sizeOf = (device: RingDevice) =>
      owners.filter((one) => domainOf(one) === domainOf(device)).length;
    const grown = sizeOf(to) + 1;
    const isWithin = grown === 1 || (grown <= sizeOf(from) && 2 * grown <= owners.length);
    return domainOf(from) === domainOf(to) || isWithin;
  });
}
