/** Finds the devices that share a file system, also across members on one host. */

import { unlessLate } from '#common';
import { machineTime } from '#common/system/machine-time';
import type { DeviceService } from '#wire';
import type { DataFolder } from '../folder/data-folder.ts';
import { deviceName } from '../folder/device-name.ts';
import { fileSystemOf } from '../folder/mount-table.ts';
import { findMountOf } from '../folder/mounts.ts';
import type { Membership } from '../membership.ts';
import type { MachineReport } from './machine-types.ts';

export type FileSystemReport = Pick<MachineReport, 'fileSystems'>;

const statMsMax = 300;

/** Each device is examined once after it opens, so a disk that hangs blocks at most one thread. */
export function watchFileSystems(
  folder: DataFolder,
  membership: Pick<Membership, 'clock' | 'local'>,
): () => Promise<FileSystemReport> {
  const { bootId } = machineTime(folder.files);
  const known = new WeakMap<DeviceService, Promise<string | undefined>>();
  const identify = ([id, device]: readonly [number, DeviceService]) => {
    const fileSystem = known.getOrInsertComputed(device, () =>
      findMountOf(folder.files, folder.path('devices', deviceName(id))).then((mount) => {
        // `status` reports the device as failed. The device is examined again after its
        // replacement.
        if (mount === undefined) known.delete(device);
        return mount && fileSystemOf(mount);
      }),
    );
    return unlessLate(membership.clock, statMsMax, fileSystem);
  };
  return async () => {
    const names = [...membership.local.keys()].map(deviceName);
    const systems = await Promise.all([...membership.local].map(identify));
    // A device number is unique within a kernel. Without a boot ID, no other member matches.
    const kernel = bootId || names[0];
    const fileSystems = names.map((name, at) => [name, `${kernel} ${systems[at] ?? name}`]);
    return { fileSystems: Object.fromEntries(fileSystems) };
  };
}

/** The groups of devices that are on one file system. */
export function sharedFileSystemsOf(reports: readonly FileSystemReport[]): (readonly string[])[] {
  const devices = reports.flatMap(({ fileSystems = {} }) => Object.entries(fileSystems));
  const groups = [...Map.groupBy(devices, ([, fileSystem]) => fileSystem).values()];
  return groups.filter((group) => group.length > 1).map((group) => group.map(([name]) => name));
}
