/** Raw and usable capacity, from the devices that respond. Pure. */
import { sumOf } from '#common';
import type { Code } from '#quorum';
import { diskClasses, halvesOf, type Ring } from '#ring';
import { exposureOf } from '../ring/ring-exposure.ts';
import type { RingDeviceStatus } from './cloud-status.ts';
import type { CapacityStatus, ClassCapacity, PolicyCapacity } from './machine-types.ts';

export type DeviceUsage = Pick<
  RingDeviceStatus,
  'name' | 'class' | 'state' | 'usedBytes' | 'freeBytes' | 'refilled'
>;
/** By ring ID, the bytes that a device stores for each byte of data. */
type Shares = ReadonlyMap<number, number>;

export interface CapacityOptions {
  /** Each group reports the same free space, which counts once. */
  readonly sharedFileSystems?: CapacityStatus['sharedFileSystems'];
  readonly codes?: readonly Code[];
}

/** `devices` are by ring ID. */
export function capacityOf(
  ring: Ring,
  devices: ReadonlyMap<number, DeviceUsage>,
  { sharedFileSystems = [], codes = [] }: CapacityOptions = {},
): Omit<CapacityStatus, 'sharedDrives'> {
  const living = [...devices]
    .map(([id, device]) => ({ ...device, id }))
    .filter(({ state }) => state !== 'failed');
  const groups = Map.groupBy(
    living,
    ({ name }) => sharedFileSystems.find((names) => names.includes(name)) ?? name,
  );
  const fileSystems = [...groups.values()].map((group) => ({
    group,
    freeBytes: Math.min(...group.map(({ freeBytes }) => freeBytes)),
  }));
  const policyOf = (code: string | null, shares: Shares, pieceShare: number): PolicyCapacity => {
    // Handoffs take the share of the failed devices, and one device takes one piece of a blob.
    const growth = sumOf([...shares.values()]) / sumOf(living.map(({ id }) => shares.get(id) ?? 0));
    const limits = fileSystems.flatMap(({ group, freeBytes }) => {
      const used = group.filter(({ id }) => shares.has(id));
      const own = sumOf(used.map(({ id }) => shares.get(id) ?? 0));
      const grown = living.length < devices.size && own > 0 ? own * growth : own;
      const share = used.length === 1 ? Math.min(grown, Math.max(own, pieceShare)) : grown;
      const limitedBy = used.map(({ name }) => name);
      return share > 0 ? { freeBytes: Math.floor(freeBytes / share), limitedBy } : [];
    });
    const [least] = limits.sort((one, other) => one.freeBytes - other.freeBytes);
    return { code, freeBytes: 0, limitedBy: [], ...least };
  };
  const shares = exposureOf(ring).replicaShares();
  const named = new Map(codes.map((code) => [`${code.k}+${code.m}`, code]));
  const ofHalf = (name: 'ssd' | 'hdd') =>
    policyOf(null, exposureOf(halvesOf(ring)[name]).replicaShares(), 1);
  const policies = [
    ring.classes?.length ? withOverflow(ring, ofHalf('ssd'), ofHalf('hdd')) : ofHalf('ssd'),
    ...[...named].map(([name, code]) =>
      policyOf(name, exposureOf(ring).fragmentShares(code), 1 / code.k),
    ),
  ];
  const complete = living.filter(({ id, refilled }) => shares.has(id) && refilled === undefined);
  const copies = sumOf(complete.map(({ id }) => shares.get(id) ?? 0));
  const classes = diskClasses.map((name): ClassCapacity => {
    const isOwn = (one: (typeof living)[number]) =>
      one.class === name && ring.devices[one.id]?.weight;
    const own = living.filter(isOwn);
    return {
      name,
      devices: own.map((one) => one.name),
      isUsed: ring.classes?.includes(name) === true,
      rawUsedBytes: sumOf(own.map(({ usedBytes }) => usedBytes)),
      rawFreeBytes: sumOf(fileSystems.map((one) => (one.group.some(isOwn) ? one.freeBytes : 0))),
    };
  });
  return {
    ...(classes.every((one) => one.isUsed || one.devices.length > 0) && { classes }),
    rawUsedBytes: sumOf(living.map(({ usedBytes }) => usedBytes)),
    rawFreeBytes: sumOf(fileSystems.map(({ freeBytes }) => freeBytes)),
    usedBytes:
      copies === 0 ? 0 : Math.round(sumOf(complete.map(({ usedBytes }) => usedBytes)) / copies),
    freeBytes: Math.min(...policies.map(({ freeBytes }) => freeBytes)),
    policies,
    sharedFileSystems,
  };
}

/** A full class overflows to the other class. Their space adds up unless they share devices. */
function withOverflow({ classes }: Ring, ssd: PolicyCapacity, hdd: PolicyCapacity): PolicyCapacity {
  const larger = ssd.freeBytes > hdd.freeBytes ? ssd : hdd;
  if (classes?.length !== diskClasses.length) return larger;
  return { ...larger, freeBytes: ssd.freeBytes + hdd.freeBytes };
}
