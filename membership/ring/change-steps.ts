/** The rings and maps that a ring change passes through. Pure. */
import { decodeRingFile, encodeRingFile, Ring, removedMark } from '#ring';
import type { ClusterMap, ClusterNode } from '../cluster-map.ts';
import type { ChangeFile } from '../folder/change-file.ts';

export const base64 = (ring: Ring): string => encodeRingFile(ring).toString('base64');
export const ringIn = (text: string): Ring => decodeRingFile(Buffer.from(text, 'base64'));

/** An undo keeps the added devices if another device is lost, since they may now be needed. */
export function originAfterLoss(change: ChangeFile, lost: ReadonlySet<number>): Ring {
  const origin = ringIn(change.from);
  if (![...lost].some((id) => origin.devices[id]?.weight)) return origin;
  const added = ringIn(change.target).devices;
  const devices = origin.devices.map((one, id) => (one?.weight === 0 ? (added[id] ?? one) : one));
  return new Ring({ ...origin, devices });
}

/** Running or being undone, also while it is paused. */
export const isActive = (
  change: ChangeFile | undefined,
): change is ChangeFile & { state: 'running' | 'undoing' } =>
  change?.state === 'running' || change?.state === 'undoing';

/** Whether a device that the change removes has already left `ring`. */
export function hasDroppedDevice(change: ChangeFile, ring: Ring): boolean {
  const rings = [ring, ringIn(change.target)];
  return ringIn(change.from).devices.some(
    (one) => one !== undefined && rings.every(({ devices }) => devices[one.id] === undefined),
  );
}

/** Edits both the initial ring and the target. */
export function withBothRings(change: ChangeFile, edit: (ring: Ring) => Ring): ChangeFile {
  const edited = (text: string) => base64(edit(ringIn(text)));
  return { ...change, from: edited(change.from), target: edited(change.target) };
}

export function withRing({ next: _next, ...map }: ClusterMap, ring: Ring): ClusterMap {
  return { ...map, ring };
}

/** Edits the rings of the map, which also gets the node if there is one. */
export function withAdditions(map: ClusterMap, edit: (ring: Ring) => Ring, node?: ClusterNode) {
  const nodes = node === undefined ? map.nodes : [...map.nodes, node];
  return { ...map, nodes, ring: edit(map.ring), ...(map.next && { next: edit(map.next) }) };
}

/** A storage node whose devices were all given up leaves the map with them. */
export function withoutLostNodes(map: ClusterMap, { devices: staying }: Ring): ClusterMap {
  const isLost = ({ name, devices }: ClusterNode) =>
    !map.members?.some((member) => member.name === name) &&
    devices.some((id) => map.ring.devices[id]?.meta === removedMark) &&
    devices.every((id) => staying[id] === undefined);
  return { ...map, nodes: map.nodes.filter((node) => !isLost(node)) };
}

/** Adds the devices that only `other` has, with no weight. */
export function withIdleDevices(ring: Ring, other: Ring): Ring {
  const length = Math.max(ring.devices.length, other.devices.length);
  const devices = Array.from({ length }, (_, id) => {
    const added = other.devices[id];
    return ring.devices[id] ?? (added && { ...added, weight: 0 });
  });
  return new Ring({ ...ring, devices });
}
