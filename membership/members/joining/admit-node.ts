/** The controller's checks for a storage node that becomes a member with its devices. */
import { Failure } from '#common';
import type { ClusterMap } from '../../cluster-map.ts';
import { deviceName } from '../../folder/device-name.ts';
import type { Membership } from '../../membership.ts';
import { isLoopback } from '../../ports.ts';
import type { MemberEntry } from '../../record/cluster-record.ts';
import { findUnhealthy } from '../../ring/unhealthy-devices.ts';
import type { JoinRequest } from './join-request.ts';

export const refuse = (why: string) => new Failure('denied', 'not-admitted', why);

const storageNodesOf = ({ nodes, members = [] }: ClusterMap) =>
  nodes.filter((node) => node.fingerprint && !members.some(({ name }) => name === node.name));

/** The node's place in the ring, which does not change. */
export async function placeOfNode(
  membership: Pick<Membership, 'map' | 'view' | 'devices'>,
  { name, deviceBytes }: Pick<JoinRequest, 'name' | 'deviceBytes'>,
  claim: NonNullable<JoinRequest['node']>,
): Promise<Pick<MemberEntry, 'zone' | 'region' | 'devices'>> {
  const { map, view } = membership;
  if (claim.clusterId !== map.clusterId)
    throw refuse(`Storage node ${name} belongs to another cluster. Use a token of that cluster`);
  const node = storageNodesOf(map).find((one) => one.name === name);
  const inRing = (node?.devices ?? []).flatMap((id) => view.devices[id] ?? []);
  const [first] = inRing;
  if (first === undefined || !inRing.every(({ id }) => claim.devices.includes(id)))
    throw refuse(
      `The devices of this folder are not those of a storage node ${name} in the ring. Join with a new folder and empty disks`,
    );
  const unhealthy = claim.isRunning ? [...(await findUnhealthy(membership.devices)).keys()] : [];
  const elsewhere = unhealthy.filter((id) => !claim.devices.includes(id));
  if (elsewhere.length > 0)
    throw refuse(
      `Storage node ${name} must restart, and ${elsewhere.map(deviceName).join(', ')} cannot stand in for it now. Repeat the command when \`pileus status\` is healthy, or stop the node first to accept an outage`,
    );
  const sizeOf = (id: number) => deviceBytes[claim.devices.indexOf(id)] ?? 0;
  const devices = inRing.map(({ id }) => ({ id, sizeBytes: sizeOf(id) }));
  return { zone: first.zone, region: first.region, devices };
}

/**
 * The ring would count the member and the node as separate machines, and could give both a replica.
 */
export function refuseHostOfNode(map: ClusterMap, host: string): void {
  const node = storageNodesOf(map).find((one) => one.host === host);
  // Machines on the loopback interface are simulated.
  if (node === undefined || isLoopback(host)) return;
  throw refuse(
    `Storage node ${node.name} runs at ${host}, and a member beside it would count as another machine. To make the node a member, repeat the command with --data and the folder of its node.yaml`,
  );
}
