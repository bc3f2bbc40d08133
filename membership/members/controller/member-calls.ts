/** The calls behind `node list`, `node remove` and `ring add-device`, extended to members. */

import { Failure } from '#common';
import type { DeviceService } from '#wire';
import type {
  MembershipArguments,
  MembershipHandlers,
  MembershipResult,
  NodeLine,
} from '../../call-table.ts';
import { deviceName } from '../../folder/device-name.ts';
import { checkPlace, linkDevice } from '../../folder/link-device.ts';
import { addressOf } from '../../ports.ts';
import {
  type MemberDevice,
  type MemberEntry,
  withMember,
  withoutMembers,
} from '../../record/cluster-record.ts';
import { findMaintenance } from '../../record/planned-work.ts';
import { newDevice, ringChangeRunning, withDevices } from '../../ring/ring-calls.ts';
import { findUnhealthy } from '../../ring/unhealthy-devices.ts';
import { version } from '../../version.ts';
import type { MemberCore } from '../member-core.ts';
import type { RingParts } from '../member-parts.ts';
import { measureDevices } from '../member-storage.ts';
import type { ControllerClient } from './controller-client.ts';
import { findLackOfSpace } from './lack-of-space.ts';
import type { Reconciler } from './reconciler.ts';
import { findRemovalRisk } from './removal-risk.ts';

export interface MemberCallsParts {
  readonly core: MemberCore;
  readonly controller: ControllerClient;
  readonly reconciler: Reconciler;
  readonly data: RingParts;
  openDevice(id: number): Promise<DeviceService>;
}

type DeviceWish = MembershipArguments<'ring-add-device'>;

interface DeviceCalls {
  /** `open` runs on the member, with the new device's ID. */
  add(
    name: string,
    wish: DeviceWish,
    open: (id: number) => Promise<MemberDevice[]>,
  ): Promise<number>;
}

/** `ofNodes` answers for storage nodes. */
export function memberCalls(
  ofNodes: Partial<MembershipHandlers<'node-'>>,
  parts: MemberCallsParts,
): {
  atController: MembershipHandlers<'node-list' | 'node-remove'>;
  here: MembershipHandlers<'ring-add-device'>;
} {
  const { core, reconciler } = parts;
  const { 'node-list': listNodes, 'node-remove': removeNode } = ofNodes;
  const find = (name: string) => core.record.value.members.find((one) => one.name === name);
  core.mesh.offer<DeviceCalls>('devices', {
    add: (name, ...rest) => reconciler.turns.within(() => addToRing(parts, find(name), ...rest)),
  });
  const atController: MembershipHandlers<'node-list' | 'node-remove'> = {
    'node-remove': async (args, report) => {
      const member = find(args.name);
      if (member === undefined) return (await removeNode?.(args, report)) ?? {};
      return reconciler.turns.within(() => removeMember(parts, member));
    },
    'node-list': async (...call) =>
      [
        ...core.record.value.members.map((member) => lineOf(core, member)),
        ...((await listNodes?.(...call)) ?? []).filter(({ name }) => find(name) === undefined),
      ].map((line) => withMaintenance(core, line)),
  };
  return { atController, here: { 'ring-add-device': (wish) => addDevice(parts, wish) } };
}

function withMaintenance({ record }: MemberCore, line: NodeLine): NodeLine {
  const entry = findMaintenance({ get: (key) => record.value.values[key] });
  return entry?.machine === line.name ? { ...line, maintenance: entry.state } : line;
}

function lineOf({ mesh, membership, record }: MemberCore, member: MemberEntry): NodeLine {
  const { name, state, devices } = member;
  const peer = mesh.others.get(name);
  const last = peer === undefined ? { version, epoch: membership.map.epoch } : peer.last;
  const sinceMs = peer === undefined ? performance.timeOrigin : peer.sinceUs / 1000;
  return {
    name,
    ...addressOf(member, 'storage'),
    devices: devices.map(({ id }) => deviceName(id)),
    joined: last !== undefined,
    since: last === undefined ? null : new Date(sinceMs).toISOString(),
    version: last?.version ?? null,
    epoch: last?.epoch ?? null,
    refused: null,
    member: name === record.state.committed.controller ? 'controller' : state,
  };
}

/** A living member is drained first. A dead one loses its vote and its name at once, and its replicas are rebuilt where there is room. */
async function removeMember(
  { core, data, reconciler }: MemberCallsParts,
  member: MemberEntry,
): Promise<MembershipResult<'node-remove'>> {
  const { name, id, state } = member;
  const refuse = (why: string) => new Failure('conflict', 'node-needed', `Member ${name} ${why}`);
  if (name === core.mesh.self.name)
    throw refuse('is the controller. Run `pileus failover switchover` first');
  const isDrained = state !== 'joining' && core.mesh.isReachable(name);
  const rest = withoutMembers(core.record.value, [name]);
  const target = state === 'joining' ? undefined : reconciler.plan(rest);
  const lack = isDrained ? target && (await findLackOfSpace(core.membership, target)) : undefined;
  if (lack !== undefined) throw refuse(`cannot be drained: ${lack}. Join its replacement first`);
  if (isDrained && target === undefined)
    throw refuse('holds data for which the others have no devices. Join its replacement first');
  const { ring } = core.membership.map;
  const replicas = target?.replicaCount ?? ring.replicaCount;
  const isLowered = replicas < ring.replicaCount;
  if (isDrained && isLowered)
    throw refuse(
      `leaves devices for only ${replicas} replicas. Add a device, or accept that with \`pileus ring apply --replicas ${replicas} --wait\``,
    );
  if (!isDrained && state !== 'joining') {
    const { refilling, fragments } = data.replicator.status();
    const risk = findRemovalRisk(ring, {
      lost: new Set(rest.removed.flatMap(({ devices }) => devices.map((device) => device.id))),
      unusable: [...refilling, ...(await findUnhealthy(core.membership.devices)).keys()],
      codes: fragments.codes,
    });
    if (risk !== undefined)
      throw refuse(
        `is down, and ${risk} without it. Bring back the machines and disks that \`pileus status\` lists; if several members are lost for good, run \`pileus recover --accept-loss\``,
      );
  }
  if (state !== 'joining') await reconciler.checkRemoval(member);
  await core.commit((record) =>
    isDrained ? withMember(record, id, { state: 'leaving' }) : withoutMembers(record, [name]),
  );
  await reconciler.updateMap(core.closing.signal);
  return { draining: isDrained, ...(isLowered && { replicas }) };
}

async function addDevice({ core, controller, openDevice }: MemberCallsParts, wish: DeviceWish) {
  const { folder, membership, context } = core;
  const { path, mounted = false } = wish;
  const place = path === undefined ? undefined : { clusterId: context.clusterId, path, mounted };
  if (place !== undefined) checkPlace(place);
  const calls = await controller.of<DeviceCalls>('devices');
  const added = await calls.add(core.mesh.self.name, wish, async (id) => {
    if (place !== undefined) linkDevice(folder, { ...place, device: deviceName(id) });
    membership.addLocal(id, await openDevice(id));
    return measureDevices(folder, [id]);
  });
  return { device: deviceName(added) };
}

async function addToRing(
  { core, data, reconciler }: MemberCallsParts,
  member: MemberEntry | undefined,
  wish: DeviceWish,
  open: (id: number) => Promise<MemberDevice[]>,
): Promise<number> {
  const { membership, closing } = core;
  if (member?.state !== 'active' || data.change.isRunning) throw ringChangeRunning();
  const [id = 0] = data.deviceIds.give(membership.map, 1);
  await core.commit();
  const devices = [...member.devices, ...(await open(id))];
  // A ring that waits for this device takes it by itself.
  const isPlaced = member.isPlaced && !reconciler.isBlocked;
  await core.commit((record) => withMember(record, member.id, { devices, isPlaced }));
  await reconciler.updateMap(closing.signal);
  if (!isPlaced) return id;
  const { host: ip, port } = addressOf(member, 'storage');
  const { zone = member.zone, region = member.region } = wish;
  const added = newDevice({
    id,
    region,
    zone,
    ip,
    port,
    device: deviceName(id),
    weight: 0,
    meta: '',
  });
  await membership.change(
    (map) => ({ ...map, ring: withDevices(map.ring, [added]) }),
    closing.signal,
  );
  return id;
}
