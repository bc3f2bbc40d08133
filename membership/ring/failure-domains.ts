/**
 * The failure domains, and which devices share each. What a ring survives on them is judged in
 * `status/survival.ts`. Pure.
 */
import { machineOf, type Ring, type RingDevice, type RingView } from '#ring';
import type { ClusterNode } from '../cluster-map.ts';
import { type DeviceDisks, drivesOf } from './hardware.ts';

/** Largest first. A disk is a drive, or the drives below one volume, with all its devices. */
export const failureDomains = ['region', 'zone', 'machine', 'disk', 'device'] as const;
export type FailureDomain = (typeof failureDomains)[number];

/** Equal for the devices that fail together. */
export type Place = Readonly<Record<FailureDomain, string | number>>;

/** Where the devices are now, which the ring learns only with its next change. */
export interface Sites {
  readonly nodes: readonly ClusterNode[];
  readonly disks: DeviceDisks;
}

/** The ring IDs of the devices in each region, in each zone, and so on. */
export type Domains = Readonly<Record<FailureDomain, readonly ReadonlySet<number>[]>>;

declare const approved: unique symbol;
/** The target of a ring change. Only `status/survival.ts` creates this type. */
export type ApprovedRing = Ring & { readonly [approved]: true };

export const zoneName = ({ region, zone }: Pick<RingDevice, 'region' | 'zone'>): string =>
  `r${region}z${zone}`;

/** The place as the ring records it. The ring knows no disks. */
export const placeInRing = (device: RingDevice): Place => ({
  region: device.region,
  zone: zoneName(device),
  machine: machineOf(device),
  disk: device.id,
  device: device.id,
});

/** A member's devices are in its region and zone. Other devices are where the ring says. */
export function locate(device: RingDevice, node: ClusterNode | undefined): RingDevice {
  const { region = device.region, zone = device.zone } = node ?? {};
  return { ...device, region, zone };
}

export const nodesByDevice = (nodes: Sites['nodes']): ReadonlyMap<number, ClusterNode> =>
  new Map(nodes.flatMap((node) => node.devices.map((id) => [id, node] as const)));

/** Each domain lies within one of the next larger kind. */
export function domainsOf({ devices }: Pick<RingView, 'devices'>, sites: Sites): Domains {
  const [nodes, driveOf] = [nodesByDevice(sites.nodes), drivesOf(sites.disks)];
  const machines = Map.groupBy(
    devices.flatMap((one) => (one === undefined ? [] : locate(one, nodes.get(one.id)))),
    (one) => nodes.get(one.id)?.name ?? machineOf(one),
  );
  const places = [...machines].flatMap(([machine, own]) => {
    // As in the ring's builder, a machine whose zones stand for its drives is a zone of its own.
    const hasZone = new Set(own.map(zoneName)).size === 1;
    return own.map((one) => ({
      region: own[0]?.region,
      zone: hasZone ? zoneName(one) : `machine ${machine}`,
      machine,
      disk: driveOf(one.id),
      device: one.id,
    }));
  });
  const groupsOf = (domain: FailureDomain) =>
    [...Map.groupBy(places, (place) => place[domain]).values()].map(
      (group) => new Set(group.map(({ device }) => device)),
    );
  return Object.fromEntries(failureDomains.map((one) => [one, groupsOf(one)])) as never;
}

/** Null stands for no domain, and is smaller than any domain. */
export function isSmaller(one: FailureDomain | null, other: FailureDomain | null): boolean {
  const rankOf = (domain: FailureDomain | null) =>
    domain === null ? failureDomains.length : failureDomains.indexOf(domain);
  return rankOf(one) > rankOf(other);
}
