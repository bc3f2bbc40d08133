/** Device IDs are never reused. Otherwise a removed disk that returns would pass for a current device, and resurrect deleted data. */
import * as fs from 'node:fs';
import { ifThere } from '#common/if-there';
import { decodeRingFile } from '#ring';
import type { ClusterMap } from './cluster-map.ts';
import { changeIn } from './folder/change-file.ts';
import { type DataFolder, writePrivate } from './folder/data-folder.ts';
import { readDevicesInUse } from './folder/devices-in-use.ts';

export { deviceName } from './folder/device-name.ts';

/** For machines and disks that come at once: what one of them was given is in no map yet when the next one asks. */
export class DeviceIds {
  private readonly folder: DataFolder;

  constructor(folder: DataFolder) {
    this.folder = folder;
  }

  give(map: ClusterMap, count: number): readonly number[] {
    const path = this.folder.path('ring', 'next-device');
    const stored = Number(ifThere(() => fs.readFileSync(path, 'utf8'))) || 0;
    const first = Math.max(stored, nextDeviceId(this.folder, map));
    fs.mkdirSync(this.folder.path('ring'), { recursive: true });
    writePrivate(path, `${first + count}\n`);
    return Array.from({ length: count }, (_, at) => first + at);
  }
}

/** Above all that were ever given. */
function nextDeviceId(folder: DataFolder, { ring, next, nodes }: ClusterMap): number {
  // A ring has a place for each id that was given, also when the device has gone.
  const ringLengths = [ring, next].map((one) => one?.devices.length ?? 0);
  const onNodes = nodes.flatMap(({ devices }) => devices.map((id) => id + 1));
  return Math.max(...ringLengths, ...onNodes, ...traces(folder));
}

/** Rings of the first version lost the places after their last device. What else tells of devices that were there: */
function traces(folder: DataFolder): number[] {
  const change = changeIn(folder).load();
  const rings = change === undefined ? [] : [change.from, change.target];
  const devices = folder.path('devices');
  const folders = fs.existsSync(devices) ? fs.readdirSync(devices) : [];
  return [
    ...rings.map((text) => decodeRingFile(Buffer.from(text, 'base64')).devices.length),
    // `d5` has the id 4.
    ...[...readDevicesInUse(folder).keys(), ...folders].map((name) =>
      Number(/^d([1-9][0-9]{0,4})$/.exec(name)?.[1] ?? 0),
    ),
  ];
}
