/** Finds the devices and write logs that share a file system, also across members on one host. */

import { sumOf, systemCodeOf, unlessLate } from '#common';
import { machineTime } from '#common/system/machine-time';
import type { DeviceService } from '#wire';
import type { DataFolder } from '../folder/data-folder.ts';
import { deviceName } from '../folder/device-name.ts';
import { fileSystemOf } from '../folder/mount-table.ts';
import { findMountOf } from '../folder/mounts.ts';
import type { Membership } from '../membership.ts';
import type { RingDeviceStatus } from './cloud-status.ts';
import type { MachineReport } from './machine-types.ts';

export type FileSystemReport = Pick<MachineReport, 'fileSystems' | 'writeLog'>;

const statMsMax = 300;

/**
 * Each device is examined once after it opens, and the write log by one call at a time, so that a
 * disk that hangs blocks at most one thread for each.
 */
export function watchFileSystems(
  folder: DataFolder,
  membership: Pick<Membership, 'clock' | 'local'>,
): () => Promise<FileSystemReport> {
  const { bootId } = machineTime(folder.files);
  const known = new WeakMap<DeviceService, Promise<string | undefined>>();
  const identify = ([id, device]: readonly [number, DeviceService]) => {
    const fileSystem =
      known.get(device) ??
      findMountOf(folder.files, folder.path('devices', deviceName(id))).then((mount) => {
        // `status` reports the device as failed. It is examined again after its replacement.
        if (mount === undefined) known.delete(device);
        return mount && fileSystemOf(mount);
      });
    known.set(device, fileSystem);
    return unlessLate(membership.clock, statMsMax, fileSystem);
  };
  let measuring: Promise<MachineReport['writeLog']> | undefined;
  return async () => {
    const names = [...membership.local.keys()].map(deviceName);
    const systems = await Promise.all([...membership.local].map(identify));
    // A device number is unique within a kernel. Without a boot ID, no other member matches.
    const kernel = bootId || names[0];
    const fileSystems = names.map((name, at) => [name, `${kernel} ${systems[at] ?? name}`]);
    measuring ??= measureWriteLog(folder).finally(() => {
      measuring = undefined;
    });
    const log = await unlessLate(membership.clock, statMsMax, measuring);
    return {
      fileSystems: Object.fromEntries(fileSystems),
      ...(log && { writeLog: { ...log, fileSystem: `${kernel} ${log.fileSystem}` } }),
    };
  };
}

/** Undefined without a gateway, or if its disk fails: `status` must work then too. */
async function measureWriteLog({ files, path }: DataFolder): Promise<MachineReport['writeLog']> {
  const mount = await findMountOf(files, path('gateway'));
  if (mount === undefined) return undefined;
  let bytes = 0;
  try {
    for (const name of await files.promises.readdir(path('gateway')))
      if (name.startsWith('log-')) bytes += (await files.promises.stat(path('gateway', name))).size;
  } catch (error) {
    if (systemCodeOf(error) === undefined) throw error;
    return undefined;
  }
  return { fileSystem: fileSystemOf(mount), bytes };
}

/** A write log counts as overhead of the first working device on its file system, if any. */
export function withWriteLogs(
  devices: readonly RingDeviceStatus[],
  reports: readonly FileSystemReport[],
): RingDeviceStatus[] {
  const systems = new Map(reports.flatMap(({ fileSystems = {} }) => Object.entries(fileSystems)));
  const firstOn = (fileSystem: string) =>
    devices.find(({ name, state }) => state !== 'failed' && systems.get(name) === fileSystem);
  const logs = Map.groupBy(
    reports.flatMap(({ writeLog }) => writeLog ?? []),
    ({ fileSystem }) => firstOn(fileSystem),
  );
  return devices.map((device) => {
    const bytes = sumOf((logs.get(device) ?? []).map((log) => log.bytes));
    return bytes === 0 ? device : { ...device, overheadBytes: (device.overheadBytes ?? 0) + bytes };
  });
}

/** The groups of devices that are on one file system. */
export function sharedFileSystemsOf(reports: readonly FileSystemReport[]): (readonly string[])[] {
  const devices = reports.flatMap(({ fileSystems = {} }) => Object.entries(fileSystems));
  const groups = [...Map.groupBy(devices, ([, fileSystem]) => fileSystem).values()];
  return groups.filter((group) => group.length > 1).map((group) => group.map(([name]) => name));
}
