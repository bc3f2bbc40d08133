/** Restores the symbolic links in `devices/` of disks that were added by path. */

import * as fs from 'node:fs';
import { basename } from 'node:path';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, systemFiles } from '#common';
import { ifThere } from '#common/if-there';
import { loadMap } from '#membership/cluster-map';
import { findDisk } from '#membership/disks/disk-identity';
import { deleteMountRecord, markMissing } from '#membership/disks/expected-mounts';
import { type DataFolder, entriesOf, syncFolder } from '#membership/folder/data-folder';
import { deviceName } from '#membership/folder/device-name';
import { readDevicesInUse, writeDevicesInUse } from '#membership/folder/devices-in-use';
import { linkedDevices } from '#membership/folder/link-device';
import { findMemberId } from '#membership/folder/member-id';
import { isMounted } from '#membership/folder/mounts';
import { deviceLinksFile, linkingFolderFile, ringDevices } from '#server/operator/control-archive';

const DeviceLinks = Type.Record(
  Type.String({ pattern: '^d[0-9]+$' }),
  Type.String({ pattern: '^/' }),
  { additionalProperties: false },
);

/** Keeps entries that the operator has already created. Changes nothing if a disk is missing. */
export function restoreDeviceLinks(folder: DataFolder, restored: DataFolder): void {
  const file = restored.path(deviceLinksFile);
  if (!fs.existsSync(file)) return;
  const links = readLinks(restored);
  const pathOf = (device: string) => folder.path('devices', device);
  const absent = Object.entries(links).filter(([device]) => entryAt(pathOf(device)) === undefined);
  for (const [device, target] of absent)
    if (!fs.existsSync(target)) {
      const message = `Device ${device} was at ${target}, which does not exist. Mount its disk, or an empty replacement, there or on ${pathOf(device)}, and restore again`;
      throw new Failure('missing', 'no-such-folder', message);
    }
  fs.mkdirSync(folder.path('devices'), { recursive: true });
  for (const [device, target] of absent) fs.symlinkSync(target, pathOf(device));
  syncFolder(systemFiles, folder.path('devices'));
  fs.rmSync(file);
  fs.rmSync(restored.path(linkingFolderFile), { force: true });
}

/**
 * A disk with data that the restore would link by itself, only because the original had that disk.
 */
export const findOriginalDisk = (folder: DataFolder, restored: DataFolder): string | undefined =>
  Object.entries(readLinks(restored)).find(
    ([device, path]) => entryAt(folder.path('devices', device)) === undefined && isDisk(path),
  )?.[1];

/** False for a backup that does not record the path of its data folder. */
export const isOriginalPath = (folder: DataFolder, restored: DataFolder): boolean =>
  ifThere(() => fs.readFileSync(restored.path(linkingFolderFile), 'utf8')) === folder.root;

const namesIn = (path: string) =>
  (ifThere(() => fs.readdirSync(path)) ?? []).filter((name) => name !== 'lost+found');

const isDisk = (path: string) =>
  namesIn(path).some((name) => ['device.json', 'ring.json'].includes(name));

function readLinks(restored: DataFolder): Record<string, string> {
  const file = restored.path(deviceLinksFile);
  if (!fs.existsSync(file)) return {};
  const links: unknown = JSON.parse(fs.readFileSync(file, 'utf8'));
  if (!Value.Check(DeviceLinks, links)) {
    const message = `The backup has an invalid ${deviceLinksFile}. Restore another backup`;
    throw new Failure('corrupt', 'backup-damaged', message);
  }
  return links;
}

/**
 * A disk of the data folder that is not empty, or a disk of the cluster at the path that the backup
 * records.
 */
export async function findUsedDisk(
  folder: DataFolder,
  restored: DataFolder,
  clusterId: string,
): Promise<string | undefined> {
  for (const parent of ['devices', 'mounted'])
    for (const name of namesIn(folder.path(parent)))
      if (namesIn(folder.path(parent, name)).length > 0) return folder.path(parent, name);
  for (const path of Object.values(readLinks(restored))) {
    if (!isDisk(path)) continue;
    if (((await findDisk(folder, path))?.clusterId ?? clusterId) === clusterId) return path;
  }
  return undefined;
}

/**
 * Whether the backup is of a single machine, and new disks are where that machine had its own
 * disks.
 */
export function hasReplacedDisks(folder: DataFolder, restored: DataFolder): boolean {
  if (findMemberId(restored) !== undefined || loadMap(restored)?.nodes.length) return false;
  const links = readLinks(restored);
  const isThere = (device: string) => {
    const path = folder.path('devices', device);
    return (
      fs.existsSync(links[device] ?? path) && (device in links || isMounted(path, systemFiles))
    );
  };
  return ringDevices(restored).some(isThere) && Object.keys(links).every(isThere);
}

/** Empty links and folders would be in the way of `up --device`. Mount points stay. */
export function clearEmptyDevices(folder: DataFolder): void {
  for (const link of linkedDevices(folder).values()) fs.unlinkSync(link);
  for (const name of entriesOf(systemFiles, folder.path('devices'))) {
    const path = folder.path('devices', name);
    if (!isMounted(path, systemFiles) && fs.readdirSync(path).length === 0) fs.rmdirSync(path);
  }
}

/**
 * Decides what the next start does with empty device folders, and says so. One empty folder is
 * refilled from the other devices. Several empty folders are more likely not mounted, and
 * formatting would disown the real disks.
 */
export async function settleEmptyDevices(folder: DataFolder, areLost: boolean): Promise<string[]> {
  const paths = emptyDevices(folder);
  const names = paths.map((path) => basename(path));
  if (areLost) for (const name of names) await deleteMountRecord(folder, name);
  const areAll = paths.length === ringDevices(folder).length;
  if (areLost && areAll && paths.length > 0) {
    await writeDevicesInUse(folder, new Map());
    return [
      'All devices are empty. Buckets and IAM users will return, without objects or volumes.',
    ];
  }
  if (areLost || paths.length === 0 || (paths.length === 1 && !areAll))
    return paths.map(
      (path) =>
        `${path} holds no data. Mount or link its disk there first, or it will be refilled in that folder.`,
    );
  for (const name of names) await markMissing(folder, name);
  return [
    ...paths.map((path) => `${path} holds no data.`),
    'Mount or link the disks there first, or name each with `up --device`. If they are lost, restore again with --empty-disks.',
  ];
}

/** The folders of this machine's devices that hold no device. */
export function emptyDevices(folder: DataFolder): string[] {
  const inUse = readDevicesInUse(folder);
  const nodes = loadMap(folder)?.nodes ?? [];
  const ofNodes = new Set(nodes.flatMap(({ devices }) => devices.map(deviceName)));
  return ringDevices(folder)
    .filter((device) => inUse.has(device) || !ofNodes.has(device))
    .map((device) => folder.path('devices', device))
    .filter((path) => !fs.existsSync(`${path}/device.json`));
}

const entryAt = (path: string) => fs.lstatSync(path, { throwIfNoEntry: false });
