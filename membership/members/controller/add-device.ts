/** `pileus ring add-device` on a member: it opens the device, and the controller records it. */

import { Failure } from '#common';
import type { DeviceService } from '#wire';
import type { MembershipArguments, MembershipHandlers } from '../../call-table.ts';
import { checkAddedFolders } from '../../disks/add-disks.ts';
import type { DataFolder } from '../../folder/data-folder.ts';
import { deviceName } from '../../folder/device-name.ts';
import { linkDevice } from '../../folder/link-device.ts';
import { addressOf } from '../../ports.ts';
import { type MemberDevice, type MemberEntry, withMember } from '../../record/cluster-record.ts';
import { newDevice } from '../../ring/new-devices.ts';
import { ringChangeRunning } from '../../ring/ring-change.ts';
import { measureDevices } from '../member-storage.ts';
import type { ControllerClient } from './controller-client.ts';
import type { MemberCallsParts } from './member-calls.ts';

export interface AddDeviceParts extends MemberCallsParts {
  readonly folder: DataFolder;
  readonly controller: ControllerClient;
  openDevice(id: number): Promise<DeviceService>;
}

type DeviceRequest = MembershipArguments<'ring-add-device'>;

interface DeviceCalls {
  /** `open` runs on the member, with the new device's ID. `request` is not read. */
  add(
    name: string,
    request: DeviceRequest,
    open: (id: number) => Promise<MemberDevice[]>,
  ): Promise<number>;
}

export function addDeviceCalls(parts: AddDeviceParts): MembershipHandlers<'ring-add-device'> {
  const { core, reconciler } = parts;
  const find = (name: string) => core.record.value.members.find((one) => one.name === name);
  core.mesh.offer<DeviceCalls>('devices', {
    add: (name, _, open) => reconciler.lock.within(() => addToRing(parts, find(name), open)),
  });
  return { 'ring-add-device': (request) => addDevice(parts, request) };
}

async function addDevice(
  { core, data, folder, controller, openDevice }: AddDeviceParts,
  request: DeviceRequest,
) {
  const { membership } = core;
  const { self } = core.mesh;
  const { path, zone = self.zone, region = self.region } = request;
  if (zone !== self.zone || region !== self.region) {
    const message = `The devices of member ${self.name} are in its zone ${self.zone} and region ${self.region}. Leave out --zone and --region`;
    throw new Failure('invalid', 'bad-arguments', message);
  }
  const parts = { folder, membership, replicator: data.replicator };
  if (path !== undefined) await checkAddedFolders(parts, { ...request, paths: [path] });
  const calls = await controller.of<DeviceCalls>('devices');
  const added = await calls.add(self.name, request, async (id) => {
    const { clusterId } = membership.map;
    if (path !== undefined) linkDevice(folder, { clusterId, path, device: deviceName(id) });
    membership.addLocal(id, await openDevice(id));
    return measureDevices(folder, [id]);
  });
  return { device: deviceName(added) };
}

async function addToRing(
  { core, data, reconciler }: MemberCallsParts,
  member: MemberEntry | undefined,
  open: (id: number) => Promise<MemberDevice[]>,
): Promise<number> {
  const { membership, closing } = core;
  if (member?.state !== 'active') throw ringChangeRunning();
  const [id = 0] = data.deviceIds.allocate(membership.map, 1);
  await core.commit();
  const devices = [...member.devices, ...(await open(id))];
  // If the ring is blocked for lack of devices, the reconciler gives the new device its weight.
  const isPlaced = member.isPlaced && !reconciler.isBlocked;
  await core.commit((record) => withMember(record, member.id, { devices, isPlaced }));
  await reconciler.updateMap(closing.signal);
  // A failed first join leaves an only member, which the reconciler does not place.
  if (!isPlaced && (reconciler.isBlocked || core.mesh.list().length > 1)) return id;
  const { host: ip, port } = addressOf(member, 'storage');
  const { zone, region } = member;
  const added = newDevice({ id, region, zone, ip, port, device: deviceName(id) });
  await data.change.addDevices([added], closing.signal);
  return id;
}
