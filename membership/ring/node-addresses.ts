/** Keeps the addresses, zones and regions of the ring's devices equal to those of their nodes. */

import { machineOf, Ring } from '#ring';
import type { ClusterNode } from '../cluster-map.ts';
import { locate, nodesByDevice, zoneName } from './failure-domains.ts';

/**
 * No replica moves. The placement of fragments depends on which devices share a machine, so the
 * same ring is returned if that would change, as when one of two members has swapped its address.
 */
export function withNodeAddresses(ring: Ring, nodes: readonly ClusterNode[]): Ring {
  const nodeOf = nodesByDevice(nodes);
  const moves: { readonly from: string; readonly to: string }[] = [];
  const devices = ring.devices.map((device) => {
    if (device === undefined) return device;
    const { host: ip = device.ip, port = device.port } = nodeOf.get(device.id) ?? {};
    moves.push({ from: machineOf(device), to: machineOf({ ip, port }) });
    return { ...device, ip, port, replicationIp: ip, replicationPort: port };
  });
  if (moves.every(({ from, to }) => from === to)) return ring;
  return isOneToOne(moves) ? new Ring({ ...ring, devices }) : ring;
}

/**
 * Whether the ring has a device in another zone or region than its member, or puts devices on one
 * machine that are in fact on several, or the reverse.
 */
export function isMisplaced({ devices }: Ring, nodes: readonly ClusterNode[]): boolean {
  const owned = [...nodesByDevice(nodes)].flatMap(([id, node]) =>
    devices[id] === undefined ? [] : { device: devices[id], node },
  );
  if (!isOneToOne(owned.map(({ device, node }) => ({ from: machineOf(device), to: node.name }))))
    return true;
  const used = owned.filter(({ device }) => device.weight > 0);
  // The zones of an only machine stand for its drives.
  if (new Set(used.map(({ node }) => node)).size < 2) return false;
  return [...Map.groupBy(used, ({ node }) => node)].some(([node, own]) => {
    // So do the zones of a first member whose storage nodes were converted, since a conversion
    // moves no data.
    if (new Set(own.map(({ device }) => device.zone)).size > 1) return false;
    return own.some(({ device }) => zoneName(device) !== zoneName(locate(device, node)));
  });
}

function isOneToOne(moves: readonly { readonly from: string; readonly to: string }[]): boolean {
  const count = (keyOf: (move: (typeof moves)[number]) => string) => new Set(moves.map(keyOf)).size;
  const pairs = count(({ from, to }) => `${from} ${to}`);
  return pairs === count(({ from }) => from) && pairs === count(({ to }) => to);
}
