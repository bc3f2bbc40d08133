/**
 * `ring/devices-in-use` has a line per device with its name and its disk's mark. An empty device
 * was replaced and must be refilled; a disk with another mark is stale.
 */
import { replaceWhole } from '#common';
import type { DataFolder } from './data-folder.ts';

/** Disk marks by device name. A disk from before marks existed has an empty mark. */
export type DevicesInUse = ReadonlyMap<string, string>;

const pathIn = (folder: DataFolder) => folder.path('ring', 'devices-in-use');

export function readDevicesInUse(folder: DataFolder): DevicesInUse {
  const path = pathIn(folder);
  if (!folder.files.existsSync(path)) return new Map();
  const lines = folder.files.readFileSync(path, 'utf8').split('\n').filter(Boolean);
  return new Map(
    lines.map((line) => {
      const [name = '', mark = ''] = line.split(' ');
      return [name, mark];
    }),
  );
}

export async function writeDevicesInUse(folder: DataFolder, now: DevicesInUse): Promise<void> {
  const textOf = (devices: DevicesInUse) =>
    [...devices].map(([name, mark]) => `${name} ${mark}`.trimEnd().concat('\n')).join('');
  if (textOf(now) === textOf(readDevicesInUse(folder))) return;
  await folder.disk.makeDirectory(folder.path('ring'));
  await replaceWhole(folder.disk, pathIn(folder), Buffer.from(textOf(now)));
}
