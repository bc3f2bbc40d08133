/**
 * Devices that were given up with their data. They stay in the ring, and count as down, until a
 * ring change has rebuilt their replicas elsewhere.
 */
import { removedMark } from '#ring';
import type { ClusterMap, ClusterNode } from './cluster-map.ts';

/** The node is renamed, because the member's replacement may take its name. */
export const removedNodeName = (member: { readonly name: string; readonly id: string }): string =>
  `${member.name.slice(0, 50)}-removed-${member.id.slice(0, 4)}`;

/** A storage node that has joined has a fingerprint, whatever its name. */
export const isRemovedNode = (node: ClusterNode | undefined): boolean =>
  node !== undefined && node.fingerprint === undefined && /-removed-[0-9a-f]{4}$/.test(node.name);

/** By ring ID: the devices of removed members, and those that `pileus recover` has marked. */
export function removedDevices({ ring, nodes }: Pick<ClusterMap, 'ring' | 'nodes'>): number[] {
  const ofMembers = new Set(nodes.filter(isRemovedNode).flatMap(({ devices }) => devices));
  return ring.devices.flatMap((device) =>
    device !== undefined && (device.meta === removedMark || ofMembers.has(device.id))
      ? device.id
      : [],
  );
}
