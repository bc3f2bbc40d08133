/** Raw and usable capacity, from the devices that respond. Pure. */
import { sumOf } from '#common';
import type { Ring } from '#ring';
import type { RingDeviceStatus } from './cloud-status.ts';
import type { CapacityStatus } from './machine-types.ts';

export type DeviceUsage = Pick<
  RingDeviceStatus,
  'name' | 'state' | 'usedBytes' | 'freeBytes' | 'refilled'
>;
type Placement = Pick<Ring, 'rows' | 'partitionCount'>;

const knownShares = new WeakMap<Placement, ReadonlyMap<number, number>>();

/**
 * `devices` are by ring ID. Each group of `sharedFileSystems` reports the same free space, which
 * counts once.
 */
export function capacityOf(
  ring: Placement,
  devices: ReadonlyMap<number, DeviceUsage>,
  sharedFileSystems: CapacityStatus['sharedFileSystems'],
): CapacityStatus {
  const shares = sharesOf(ring);
  const living = [...devices]
    .map(([id, device]) => ({ ...device, share: shares.get(id) ?? 0 }))
    .filter(({ state }) => state !== 'failed');
  const groups = Map.groupBy(
    living,
    ({ name }) => sharedFileSystems.find((names) => names.includes(name)) ?? name,
  );
  const fileSystems = [...groups.values()].map((group) => ({
    freeBytes: Math.min(...group.map(({ freeBytes }) => freeBytes)),
    share: sumOf(group.map(({ share }) => share)),
  }));
  const capacities = fileSystems.flatMap(({ freeBytes, share }) =>
    share > 0 ? freeBytes / share : [],
  );
  const complete = living.filter(({ share, refilled }) => share > 0 && refilled === undefined);
  const copies = sumOf(complete.map(({ share }) => share));
  return {
    rawUsedBytes: sumOf(living.map(({ usedBytes }) => usedBytes)),
    rawFreeBytes: sumOf(fileSystems.map(({ freeBytes }) => freeBytes)),
    usedBytes:
      copies === 0 ? 0 : Math.round(sumOf(complete.map(({ usedBytes }) => usedBytes)) / copies),
    freeBytes: capacities.length === 0 ? 0 : Math.floor(Math.min(...capacities)),
    sharedFileSystems,
  };
}

/** The fraction of all partitions of which each device holds a replica. */
function sharesOf(ring: Placement): ReadonlyMap<number, number> {
  const known = knownShares.get(ring);
  if (known !== undefined) return known;
  const shares = new Map<number, number>();
  for (const row of ring.rows)
    for (const id of row) shares.set(id, (shares.get(id) ?? 0) + 1 / ring.partitionCount);
  knownShares.set(ring, shares);
  return shares;
}
