/** Whether the disks have room for what a plan moves to them. Pure. */
import { sumOf } from '#common';
import { renderBytes } from '#common/amounts';
import { arrivalsAt, type Ring, withDetours } from '#ring';
import { deviceName } from '../folder/device-name.ts';
import { type DeviceDisk, type DeviceDisks, drivesOf, fileSystemOf } from './hardware.ts';

const namedMax = 8;
const tightShare = 0.8;

/** In bytes, by ring ID. */
export interface DeviceBytes {
  /** An estimate of what the present ring assigns to it. Only the ratios matter. */
  readonly assigned: ReadonlyMap<number, number>;
  readonly arriving: ReadonlyMap<number, number>;
  readonly leaving: ReadonlyMap<number, number>;
}

/**
 * Waves release what leaves a disk, so only the difference must fit. What it stores beyond its
 * assignment needs no further room: handoffs go back, and a running wave's copies have arrived.
 * `optionalShareOf` what arrives on a device need not fit either.
 */
export function findShortage(
  bytes: DeviceBytes,
  disks: DeviceDisks,
  optionalShareOf: (id: number) => number = () => 0,
): string | undefined {
  const { assigned, arriving, leaving } = bytes;
  const owners = [...disks].filter(([id]) => assigned.get(id));
  const scale =
    sumOf(owners.map(([, { usedBytes }]) => usedBytes)) /
    Math.max(1, sumOf(owners.map(([id]) => assigned.get(id) ?? 0)));
  const growthOf = ([id, { usedBytes }]: [number, DeviceDisk]) => {
    const surplus = Math.max(0, Math.round(usedBytes - scale * (assigned.get(id) ?? 0)));
    return (arriving.get(id) ?? 0) - (leaving.get(id) ?? 0) - surplus;
  };
  const sized = [...disks].filter(([, { usedBytes, freeBytes }]) => usedBytes + freeBytes > 0);
  const short = [...Map.groupBy(sized, ([id, one]) => fileSystemOf(id, one)).values()]
    .map((group) => {
      const names = group.flatMap(([id]) => (arriving.has(id) ? deviceName(id) : []));
      const free = Math.min(...group.map(([, { freeBytes }]) => freeBytes));
      const lacking = sumOf(group.map(growthOf)) - free;
      const optionalOf = ([id]: [number, DeviceDisk]) =>
        Math.floor((arriving.get(id) ?? 0) * optionalShareOf(id));
      const optional = lacking > 0 ? sumOf(group.map(optionalOf)) : 0;
      return { names: names.join(' and '), bytes: lacking - optional };
    })
    .filter(({ bytes }) => bytes > 0);
  if (short.length === 0) return undefined;
  const each = short
    .slice(0, namedMax)
    .map(({ names, bytes }) => `${renderBytes(bytes)} on ${names}`);
  const total = renderBytes(sumOf(short.map(({ bytes }) => bytes)));
  if (short.length === 1) return `it lacks ${each[0]}`;
  return `it lacks ${total} on ${short.length} disks (${each.join(', ')}${short.length > namedMax ? ', …' : ''})`;
}

/** The share of the moves to a device that only improve the balance, and can be left out. */
export function balancingShare(
  { current, target, disks }: { current: Ring; target: Ring; disks: DeviceDisks },
  id: number,
): number {
  const entries = arrivalsAt(current, target, id);
  const space = new Map([...disks].map(([one, disk]) => [one, { ...disk, freeBytes: 0 }]));
  const without = withDetours(target, entries, { current, space, driveOf: drivesOf(disks) });
  return without === undefined ? 0 : 1 - arrivalsAt(current, without, id).length / entries.length;
}

/** If so, a wave's space is released before the next wave begins. */
export const isTight = (disks: DeviceDisks): boolean =>
  [...disks.values()].some((one) => one.usedBytes > tightShare * (one.usedBytes + one.freeBytes));
