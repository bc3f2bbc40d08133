/** Forecasts the ring change for one more member, in a zone of its own. */
import { Failure } from '#common';
import type { Replicator } from '#replicator';
import type { RingPlan } from '../call-types.ts';
import { type Membership, nodeName } from '../membership.ts';
import { planRing } from '../ring/ring-plan.ts';
import { findUnhealthy } from '../ring/unhealthy-devices.ts';
import type { CloudStatus } from '../status/cloud-status.ts';
import type { MemberEntry } from './cluster-record.ts';
import { formRing } from './form-ring.ts';

export interface JoinForecastParts {
  readonly membership: Membership;
  readonly replicator: Replicator;
  readonly partitionsMax: number;
  readonly bytesPerSecond: number;
  status(): Promise<CloudStatus>;
}

export async function forecastJoin(
  parts: JoinForecastParts,
  deviceBytes: readonly number[],
): Promise<RingPlan> {
  const { membership, replicator } = parts;
  const { ring } = membership.map;
  const status = await parts.status();
  const present = presentMembers(parts, status);
  const newcomer = memberEntry('(new)', {
    zone: Math.max(...status.devices.map(({ zone }) => zone)) + 1,
    region: present[0]?.region ?? 1,
    isPlaced: false,
    devices: deviceBytes.map((sizeBytes, at) => ({ id: ring.devices.length + at, sizeBytes })),
  });
  const members = [...present, newcomer];
  const portOf = (member: MemberEntry) => member.portBase;
  const target = formRing({ ring, goal: ring, members, leaving: new Set(), portOf });
  if (target === undefined) {
    const message =
      'No data would move yet: two machines need two devices on the first. Join a third machine too, or add a device';
    throw new Failure('conflict', 'too-few-devices', message);
  }
  return planRing({
    ring,
    target,
    replicator,
    nodeOf: (id) => (id < ring.devices.length ? nodeName(membership, id) : newcomer.name),
    unhealthy: await findUnhealthy(membership.devices),
    partitionsMax: parts.partitionsMax,
    bytesPerSecond: parts.bytesPerSecond,
  });
}

function presentMembers(
  { membership }: JoinForecastParts,
  { machines, devices, capacity }: CloudStatus,
): MemberEntry[] {
  // A member divides a file system among its own devices only.
  const sharers = ({ name, node }: CloudStatus['devices'][number]) => {
    const group = capacity.sharedFileSystems.find((names) => names.includes(name)) ?? [name];
    return devices.filter((other) => other.node === node && group.includes(other.name)).length;
  };
  return machines
    .filter(({ kind }) => kind === 'member')
    .map(({ name, zone, region }) =>
      memberEntry(name, {
        zone: zone ?? 1,
        region: region ?? 1,
        isPlaced: membership.isMember,
        ...addressIn(membership.map, name),
        devices: devices
          .filter(({ node, state }) => node === name && state !== 'failed')
          .map((device) => ({
            id: membership.view.devices.findIndex((one) => one?.device === device.name),
            sizeBytes:
              device.usedBytes + (device.overheadBytes ?? 0) + device.freeBytes / sharers(device),
          })),
      }),
    );
}

function addressIn({ nodes }: Membership['map'], name: string) {
  const node = nodes.find((one) => one.name === name);
  return node && { host: node.host, portBase: node.port };
}

const memberEntry = (
  name: string,
  placement: Pick<MemberEntry, 'zone' | 'region' | 'isPlaced' | 'devices'>,
): MemberEntry => ({
  name,
  id: name,
  processName: name,
  host: name,
  portBase: 1,
  state: 'active',
  ...placement,
});
