/**
 * `pileus disk add`. It can be repeated after an interruption.
 *
 *  1. All folders are checked before one is used.
 *  2. An empty disk becomes a new device. A disk that holds a device of this cluster is that
 *     device.
 *  3. One ring change fills the new devices, and retires those in the data folder if it can.
 */

import { Failure, pollUntil } from '#common';
import type { MembershipArguments, MembershipResult } from '../call-table.ts';
import type { DiskAddition, RingPlan } from '../call-types.ts';
import { deviceName } from '../folder/device-name.ts';
import { readDevicesInUse } from '../folder/devices-in-use.ts';
import { checkMountPoint, setLink, staleText } from '../folder/link-device.ts';
import { nodeName } from '../membership.ts';
import { removedDevices } from '../removed-devices.ts';
import { isNewDevice } from '../ring/new-devices.ts';
import { deviceStatuses } from '../status/device-status.ts';
import { disksIn } from '../status/shared-drives.ts';
import { adoptMark } from './arrange-disks.ts';
import { ifReadable } from './block-devices.ts';
import { checkRelink, examineFolder, relink } from './device-folder.ts';
import type { DiskCallsParts } from './disk-calls-parts.ts';
import { type FoundDisk, findDisk } from './disk-identity.ts';
import { checkNewDisks, type NewDisks } from './new-disks.ts';
import type { OwnDevices } from './own-devices.ts';
import { findTrialDevices } from './trial-devices.ts';

type Added = DiskAddition['disks'][number];

/** The members exchange their claims, and the former owner must release the disk. */
const claimMsMax = 20_000;

export async function addDisks(
  parts: DiskCallsParts,
  { paths, mounted, allowShared, force = false }: MembershipArguments<'disk-add'>,
): Promise<DiskAddition> {
  const { folder, membership, ownDevices, callController } = parts;
  if (ownDevices === undefined) {
    const message = 'This node has no devices of its own. Add a storage node with pileus node add';
    throw new Failure('conflict', 'no-devices-here', message);
  }
  const found = new Map<string, FoundDisk | undefined>();
  for (const given of paths) {
    if (mounted) checkMountPoint(folder.files, given);
    const { path } = await examineFolder(given, folder);
    found.set(path, await checkDisk(parts, path));
  }
  const empty = [...found].flatMap(([path, disk]) => (disk === undefined ? path : []));
  await checkAddedFolders(parts, { paths: empty, allowShared });
  const disks: Added[] = [];
  for (const [path, disk] of found)
    if (disk !== undefined) disks.push(await adopt(parts, ownDevices, disk));
    else {
      const added = (await callController('ring-add-device', {
        path,
        // The folders were checked together.
        allowShared: true,
      })) as MembershipResult<'ring-add-device'>;
      disks.push({ device: added.device, folder: path, state: 'new' });
    }
  const trialDevices = await findTrialDevices(folder, membership);
  if (!membership.map.ring.devices.some(isNewDevice))
    return { disks, trialDevices: [], plan: null };
  const request = { weights: {}, remove: [], retire: trialDevices, force };
  return { disks, trialDevices, plan: (await callController('ring-apply', request)) as RingPlan };
}

/** `checkNewDisks` on a running machine. */
export async function checkAddedFolders(
  parts: Pick<DiskCallsParts, 'folder' | 'membership'> & Parameters<typeof deviceStatuses>[0],
  request: Pick<NewDisks, 'paths' | 'replaces' | 'allowShared'> & { readonly mounted?: boolean },
): Promise<void> {
  const { folder, membership } = parts;
  if (request.mounted) for (const path of request.paths) checkMountPoint(folder.files, path);
  const own = disksIn(await deviceStatuses(parts, (id) => membership.local.has(id)));
  await checkNewDisks(folder, { ...request, clusterId: membership.map.clusterId, own });
}

/** Undefined for a disk that holds no device of this cluster. */
async function checkDisk(parts: DiskCallsParts, path: string): Promise<FoundDisk | undefined> {
  const { folder, membership } = parts;
  const { clusterId } = membership.map;
  const disk = await findDisk(folder, path);
  if (disk?.clusterId !== clusterId) return undefined;
  const { id, mark } = disk;
  const isCurrent = membership.local.has(id)
    ? (readDevicesInUse(folder).get(deviceName(id)) ?? mark) === mark
    : parts.mayAdopt(disk);
  const isInRing =
    membership.view.devices[id] !== undefined && !removedDevices(membership.map).includes(id);
  if (isCurrent && isInRing) return disk;
  throw new Failure('conflict', 'folder-not-empty', staleText(path));
}

async function adopt(parts: DiskCallsParts, devices: OwnDevices, disk: FoundDisk): Promise<Added> {
  const { folder, membership, clock } = parts;
  const { id, path } = disk;
  const device = deviceName(id);
  const wasOwn = membership.local.has(id);
  const line = (await deviceStatuses(parts, (one) => one === id)).get(id);
  const link = folder.path('devices', device);
  const isLinked = wasOwn && (await ifReadable(folder.files.promises.realpath(link))) === path;
  if (line !== undefined && (line.state !== 'failed' || line.opening === true)) {
    if (isLinked) return { device, folder: path, state: 'in use' };
    throw inService(path, `${device} on ${line.node}`);
  }
  if (!isLinked) await checkRelink(folder, device, path);
  await devices.close(id);
  if (!isLinked) await relink(folder, device, { target: path, nowUs: clock.nowUs() });
  await adoptMark(folder, disk);
  await devices.open(id);
  const isHere = () => wasOwn || nodeName(membership, id) === membership.member;
  if (!(await pollUntil({ clock, everyMs: 200, limitMs: claimMsMax }, isHere))) {
    devices.forget(id);
    setLink(folder, device, undefined);
    throw inService(path, `${device} on ${nodeName(membership, id)}`);
  }
  await parts.callController('disk-changed', {});
  return { device, folder: path, state: 'found' };
}

const inService = (path: string, where: string): Failure =>
  new Failure(
    'conflict',
    'folder-not-empty',
    `${path} is a copy of ${where}, which still has its disk. To move that disk, stop the device and unmount it first`,
  );
