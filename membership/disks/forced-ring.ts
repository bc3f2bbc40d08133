/**
 * Rewrites the ring after a loss that left partitions without a quorum.
 *
 * Invariant: afterwards every partition has a quorum of intact devices, and every quorum includes
 * its surviving replicas. Otherwise two empty devices could report that the data does not exist.
 *
 * Intact devices take the place of damaged owners, but only as many as the quorum needs. The other
 * damaged owners stay, and have no vote until a refill or a ring change has copied the data.
 */
import { Failure } from '#common';
import { machineOf, Ring, type RingDevice, type RingView, removedMark } from '#ring';
import { type ClusterMap, viewOf, withAcceptedLoss } from '../cluster-map.ts';
import { exposureOf } from '../ring/ring-exposure.ts';
import type { Damage } from '../status/loss-verdict.ts';

interface Survivors extends Pick<Damage, 'away'> {
  readonly ring: Ring;
  /** Includes the arriving devices of the running wave, which may have a copy already. */
  readonly view: RingView;
  /** The intact devices that have a weight and, if they are too few, those being drained. */
  readonly usable: readonly RingDevice[];
  isIntact(device: RingDevice): boolean;
}

/** A running wave is abandoned. The devices that are away are marked as removed. */
export function forceRing(
  map: ClusterMap,
  { away, refilling }: Pick<Damage, 'away' | 'refilling'>,
): ClusterMap {
  const { next: _, ...rest } = withAcceptedLoss(map);
  const [{ ring }, view] = [map, viewOf(map)];
  const isIntact = ({ id }: RingDevice) => !away.has(id) && !refilling.has(id);
  const weighted = view.devices.flatMap((one) => (one !== undefined && one.weight > 0 ? one : []));
  const holders = view.devices.flatMap((one) =>
    one !== undefined && exposureOf(ring).withReplicaOn(new Set([one.id])) > 0 ? one : [],
  );
  const mayShrink = areTwoEnough({ ring, isIntact });
  const staying = weighted.filter(isIntact);
  const usable =
    staying.length >= (mayShrink ? 1 : majorityOf(ring.rows.length))
      ? staying
      : [...new Set([...staying, ...holders.filter(isIntact)])];
  if (usable.length === 0)
    throw new Failure(
      'conflict',
      'no-device-left',
      'No device that has its data is in service, so there is nothing to recover from. Bring back a machine or a disk',
    );
  const survivors = { ring, view, away, usable, isIntact };
  const machinesOf = (devices: readonly RingDevice[]) => new Set(devices.map(machineOf)).size;
  // The last machine of a cluster may lack the space for a second copy.
  const isLastMachine =
    machinesOf(weighted) > 1 && machinesOf(weighted.filter(({ id }) => !away.has(id))) === 1;
  const isTooFew = usable.length < majorityOf(ring.rows.length);
  const isBlocked = !hasAllQuorums(survivors);
  const rows =
    isBlocked && mayShrink && (isLastMachine || isTooFew)
      ? shrunkRows(survivors)
      : substitutedRows(isBlocked && isTooFew ? withSmallerQuorum(survivors) : survivors);
  // The weights stay, because they determine where the fragments of a code without a table are.
  const devices = view.devices.map((inView, id) => {
    const device = inView && { ...inView, weight: ring.devices[id]?.weight ?? 0 };
    return device !== undefined && away.has(id) ? { ...device, meta: removedMark } : device;
  });
  return { ...rest, ring: new Ring({ ...ring, devices, rows, version: (ring.version ?? 0) + 1 }) };
}

const majorityOf = (owners: number): number => Math.floor(owners / 2) + 1;

function shortfallOf({ ring, isIntact }: Survivors, partition: number): number {
  const owners = ring.primaries(partition);
  return majorityOf(owners.length) - owners.filter(isIntact).length;
}

function hasAllQuorums(survivors: Survivors): boolean {
  for (let partition = 0; partition < survivors.ring.partitionCount; partition++)
    if (shortfallOf(survivors, partition) > 0) return false;
  return true;
}

/** Of five or more replicas, two survivors may both have missed a write that a third one has. */
function areTwoEnough({ ring, isIntact }: Pick<Survivors, 'ring' | 'isIntact'>): boolean {
  for (let partition = 0; partition < ring.partitionCount; partition++) {
    const owners = ring.primaries(partition);
    if (owners.length > 4 && owners.filter(isIntact).length > 2) return false;
  }
  return true;
}

/** Drops damaged owners until the usable devices, three or more, are a quorum. */
function withSmallerQuorum(survivors: Survivors): Survivors {
  const { ring, usable, isIntact } = survivors;
  const rows = ring.rows.slice(0, 2 * usable.length - 2).map((row) => Uint16Array.from(row));
  for (let partition = 0; partition < ring.partitionCount; partition++) {
    const owners = ring
      .primaries(partition)
      .toSorted((one, other) => Number(isIntact(other)) - Number(isIntact(one)));
    for (const [replica, row] of rows.entries())
      row[partition] = owners[replica % owners.length]?.id ?? 0;
  }
  return { ...survivors, ring: new Ring({ ...ring, rows }) };
}

function substitutedRows(survivors: Survivors): Uint16Array[] {
  const { ring, view, away, usable, isIntact } = survivors;
  const rows = ring.rows.map((row) => Uint16Array.from(row));
  const taken = new Map<number, number>();
  for (let partition = 0; partition < ring.partitionCount; partition++) {
    const shortfall = shortfallOf(survivors, partition);
    if (shortfall <= 0) continue;
    const owners = ring.primaries(partition);
    const live = owners.filter(({ id }) => !away.has(id));
    const arriving = new Set(view.primaries(partition).map(({ id }) => id));
    // A refilling owner is kept in preference to others, since it will have the partition again.
    const leaving = owners
      .filter((one) => !isIntact(one))
      .sort((one, other) => Number(away.has(other.id)) - Number(away.has(one.id)));
    for (const { id: left } of leaving.slice(0, shortfall)) {
      const machines = new Set(live.map(machineOf));
      const rankOf = (device: RingDevice) =>
        arriving.has(device.id) ? 0 : machines.has(machineOf(device)) ? 2 : 1;
      const loadOf = ({ id, weight }: RingDevice) => ((taken.get(id) ?? 0) + 1) / weight;
      const substitute = usable
        .filter(({ id }) => !live.some((one) => one.id === id))
        .reduce((best, one) =>
          (rankOf(one) - rankOf(best) || loadOf(one) - loadOf(best)) < 0 ? one : best,
        );
      live.push(substitute);
      taken.set(substitute.id, (taken.get(substitute.id) ?? 0) + 1);
      for (const row of rows) if (row[partition] === left) row[partition] = substitute.id;
    }
  }
  return rows;
}

/** With one or two replicas, a quorum is all of them. */
function shrunkRows({ ring, view, usable, isIntact }: Survivors): Uint16Array[] {
  const partitions = Array.from({ length: ring.partitionCount }, (_, partition) => partition);
  // Either of two survivors may have missed a write, so both stay, even if they are being drained.
  const several = partitions
    .map((partition) => ring.primaries(partition).filter(isIntact))
    .find(({ length }) => length > 1);
  const replicas = several === undefined ? 1 : 2;
  const rows = Array.from({ length: replicas }, () => new Uint16Array(ring.partitionCount));
  for (const partition of partitions) {
    const at = partition % usable.length;
    const preferred = [
      ...view.primaries(partition).filter(isIntact),
      ...usable.slice(at, at + 2),
      ...usable.slice(0, 1),
      ...(several ?? []),
    ];
    const ids = [...new Set(preferred.map(({ id }) => id))];
    for (const [replica, row] of rows.entries()) row[partition] = ids[replica] ?? 0;
  }
  return rows;
}
