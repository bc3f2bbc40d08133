/**
 * The model of space behind every question of room in a ring change. Pure.
 *
 * Room belongs to a file system, whose devices share it. A device has no room while it is full or
 * refuses a wave, whatever it reports. What leaves a disk is released only after its wave.
 */
import { sumOf } from '#common';
import { renderBytes } from '#common/amounts';
import { arrivalsAt, type Entry, type Ring, withDetours } from '#ring';
import { deviceName } from '../folder/device-name.ts';
import { type DeviceDisks, drivesOf, fileSystemOf } from './hardware.ts';

const namedMax = 8;
/** From this share of its space on, a disk is nearly full, as `status` warns too. */
const tightShare = 0.8;
/** A change that nobody needs, such as a drain, fills no file system beyond this percentage. */
export const fullPercentMax = 85;

export interface ChangeRings {
  readonly current: Ring;
  readonly target: Ring;
  readonly disks: DeviceDisks;
}

export interface FileSystemSpace {
  readonly ids: readonly number[];
  readonly usedBytes: number;
  readonly freeBytes: number;
}

/** In bytes, by ring ID. */
export interface DeviceBytes {
  /** An estimate of what the present ring assigns to each device. Only the ratios matter. */
  readonly assigned: ReadonlyMap<number, number>;
  readonly arriving: ReadonlyMap<number, number>;
  readonly leaving: ReadonlyMap<number, number>;
}

/** Omits the devices of unknown size. */
export function fileSystemsOf(disks: DeviceDisks): FileSystemSpace[] {
  const sized = [...disks].filter(([, { usedBytes, freeBytes }]) => usedBytes + freeBytes > 0);
  return [...Map.groupBy(sized, ([id, one]) => fileSystemOf(id, one)).values()].map((group) => ({
    ids: group.map(([id]) => id),
    usedBytes: sumOf(group.map(([, one]) => one.usedBytes)),
    freeBytes: Math.min(...group.map(([, one]) => one.freeBytes)),
  }));
}

/** The disks, with no room on the disks that are full or `refusing`. */
export const roomOf = (disks: DeviceDisks, refusing: readonly number[]): DeviceDisks =>
  new Map(
    [...disks].map(([id, one]) => [
      id,
      refusing.includes(id) || one.state === 'full' ? { ...one, freeBytes: 0 } : one,
    ]),
  );

/** Whether a disk is nearly full. If so, a wave's space is released before the next wave begins. */
export const isTight = (disks: DeviceDisks): boolean =>
  disks.values().some((one) => one.usedBytes > tightShare * (one.usedBytes + one.freeBytes));

/** Names a file system that would be nearly full after its devices have grown by these bytes. */
export function findTightDisk(
  disks: DeviceDisks,
  growthOf: (id: number) => number,
): string | undefined {
  const tight = fileSystemsOf(disks).find(
    ({ ids, usedBytes, freeBytes }) =>
      usedBytes + sumOf(ids.map(growthOf)) > tightShare * (usedBytes + freeBytes),
  );
  const names = tight?.ids.map(deviceName).join(', ');
  return names && `the disk of ${names} would be more than ${100 * tightShare} % full`;
}

export const isOverfilled = ({ usedBytes, freeBytes }: FileSystemSpace, arrivingBytes: number) =>
  arrivingBytes > 0 && 100 * (usedBytes + arrivingBytes) > fullPercentMax * (usedBytes + freeBytes);

/**
 * The target with these entries on devices that have room; undefined if no device may take any
 * entry.
 */
export function divert(
  { current, target, disks }: ChangeRings,
  entries: readonly Entry[],
  { refusing, countMax = entries.length }: { refusing: readonly number[]; countMax?: number },
): Ring | undefined {
  const [space, driveOf] = [roomOf(disks, refusing), drivesOf(disks)];
  return withDetours(target, entries, { current, space, driveOf, countMax });
}

/**
 * Waves release what leaves a disk, so only the difference must fit. What a disk stores beyond its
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
  const growthOf = (id: number) => {
    const usedBytes = disks.get(id)?.usedBytes ?? 0;
    const surplus = Math.max(0, Math.round(usedBytes - scale * (assigned.get(id) ?? 0)));
    return (arriving.get(id) ?? 0) - (leaving.get(id) ?? 0) - surplus;
  };
  const optionalOf = (id: number) => Math.floor((arriving.get(id) ?? 0) * optionalShareOf(id));
  const short = fileSystemsOf(disks)
    .map(({ ids, freeBytes }) => {
      const names = ids.filter((id) => arriving.has(id)).map(deviceName);
      const lacking = sumOf(ids.map(growthOf)) - freeBytes;
      const optional = lacking > 0 ? sumOf(ids.map(optionalOf)) : 0;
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
export function balancingShare(rings: ChangeRings, id: number): number {
  const { current, target, disks } = rings;
  const entries = arrivalsAt(current, target, id);
  const without = divert(rings, entries, { refusing: [...disks.keys()] });
  return without === undefined ? 0 : 1 - arrivalsAt(current, without, id).length / entries.length;
}
