/** Which of this machine's devices would outlast its data folder. Asks no data disk. */
import { ifThere } from '#common';
import { type DataFolder, entriesOf } from '../folder/data-folder.ts';
import { deviceName } from '../folder/device-name.ts';
import { linkedDevices } from '../folder/link-device.ts';

/** Whether any device was added by its path, or has a disk mounted on its folder. */
export const hasDataDisks = (folder: DataFolder): boolean =>
  linkedDevices(folder).size > 0 ||
  entriesOf(folder.files, folder.path('ring', 'mount-points')).length > 0;

/**
 * The file systems that hold these devices. A device whose disk is missing counts as a file system
 * of its own.
 */
export function countFileSystems(folder: DataFolder, ids: readonly number[]): number {
  const places = ids.map(deviceName).map((name) => {
    const record = folder.path('ring', 'mount-points', name);
    const mountPoint = ifThere(() => folder.files.readFileSync(record, 'utf8'));
    return mountPoint === '' ? name : mountPoint;
  });
  return new Set(places).size;
}
