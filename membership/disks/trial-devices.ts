/** The devices that are plain folders in the data folder, as a bare `pileus up` creates them. */
import { ifThere, type Logger, messageOf } from '#common';
import type { DataFolder } from '../folder/data-folder.ts';
import { deviceName } from '../folder/device-name.ts';
import { findMountOf } from '../folder/mounts.ts';
import type { Membership } from '../membership.ts';
import type { OwnDevices } from './own-devices.ts';

async function isTrialDevice(folder: DataFolder, name: string): Promise<boolean> {
  const entries = ifThere(() =>
    folder.files.readdirSync(folder.path('devices'), { withFileTypes: true }),
  );
  if (entries?.find((entry) => entry.name === name)?.isDirectory() !== true) return false;
  const [own, home] = await Promise.all(
    [folder.path('devices', name), folder.root].map((path) => findMountOf(folder.files, path)),
  );
  return own !== undefined && own.mountPoint === home?.mountPoint;
}

export async function findTrialDevices(
  folder: DataFolder,
  { local, view }: Pick<Membership, 'local' | 'view'>,
): Promise<string[]> {
  const names: string[] = [];
  for (const id of local.keys())
    if ((view.devices[id]?.weight ?? 0) > 0 && (await isTrialDevice(folder, deviceName(id))))
      names.push(deviceName(id));
  return names;
}

export interface LeavingParts {
  readonly folder: DataFolder;
  readonly devices: OwnDevices;
  readonly membership: Pick<Membership, 'local'>;
  readonly log: Logger;
}

/**
 * Closes a device that has left the ring. A drained plain folder is deleted, but the contents of a
 * disk are not.
 */
export async function closeLeftDevice(parts: LeavingParts, id: number): Promise<void> {
  const { folder, devices, log } = parts;
  const device = deviceName(id);
  try {
    const isTrial = devices.isOpen(id) && (await isTrialDevice(folder, device));
    const status = isTrial ? await parts.membership.local.get(id)?.status() : undefined;
    await devices.close(id);
    if (status?.state !== 'ok' || status.rows + status.blobs > 0) return;
    await folder.disk.removeTree(folder.path('devices', device));
    log.info({ device }, 'deleted the folder of a drained device');
  } catch (error) {
    log.warn({ device }, `the folder of a removed device is kept: ${messageOf(error)}`);
    await devices.close(id);
  }
}
