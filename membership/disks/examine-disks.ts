/** The disks of devices that have not been opened yet. */
import { unlessLate } from '#common';
import { spaceOf } from '#common/system/disk-space';
import { isHardDisk } from '#wire';
import type { DataFolder } from '../folder/data-folder.ts';
import { deviceName } from '../folder/device-name.ts';
import { findMountOf } from '../folder/mounts.ts';
import type { DeviceDisk, DeviceDisks } from '../ring/hardware.ts';
import type { InventoryParts } from './disk-inventory.ts';

interface ExamineParts extends Pick<InventoryParts, 'findBlockDevices'> {
  readonly reserveBytes: number;
}

/** A device without a folder will get one in the data folder. */
export async function examineDisks(
  folder: DataFolder,
  ids: readonly number[],
  { findBlockDevices, reserveBytes }: ExamineParts,
): Promise<DeviceDisks> {
  const disks = new Map<number, DeviceDisk>();
  const known = new Map<string, DeviceDisk>();
  for (const id of ids) {
    const own = folder.path('devices', deviceName(id));
    const path = folder.files.existsSync(own) ? own : folder.root;
    const mount = await findMountOf(folder.files, path);
    if (mount === undefined) continue;
    const disk = known.get(mount.mountPoint) ?? {
      machine: '',
      disk: { mountPoint: mount.mountPoint, ...(await findBlockDevices(mount)) },
      usedBytes: 0,
      freeBytes: Math.max(0, spaceOf(folder.files.statfsSync(path)).freeBytes - reserveBytes),
    };
    known.set(mount.mountPoint, disk);
    disks.set(id, disk);
  }
  return disks;
}

/** A disk that hangs must not hold up the start. */
const lookupMsMax = 2000;

/** Devices that cannot be identified do not count. */
export async function areOnHardDisks(
  folder: DataFolder,
  ids: readonly number[],
  { findBlockDevices, clock }: Pick<InventoryParts, 'findBlockDevices' | 'clock'>,
): Promise<boolean> {
  const isHard = async (id: number) => {
    const mount = await findMountOf(folder.files, folder.path('devices', deviceName(id)));
    return mount && isHardDisk(await findBlockDevices(mount));
  };
  const kinds = await Promise.all(ids.map((id) => unlessLate(clock, lookupMsMax, isHard(id))));
  return kinds.includes(true) && !kinds.includes(false);
}
