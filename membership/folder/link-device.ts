/** Links `devices/dN` to the mount point of a new, empty disk. */

import { join, resolve } from 'node:path';
import type { Files } from '#common';
import { Failure } from '#common/failure';
import { ifThere } from '#common/if-there';
import { type DataFolder, syncFolder } from './data-folder.ts';
import { deviceName } from './device-name.ts';
import { isMounted } from './mounts.ts';

export interface NewDevicePath {
  /** Empty if the cluster ID is not known yet. */
  readonly clusterId: string;
  readonly path: string;
}

/** `device` is the device's name, such as `d5`. */
export function linkDevice(
  folder: DataFolder,
  { device, ...location }: NewDevicePath & { readonly device: string },
): void {
  checkEmpty(folder.files, location);
  folder.files.mkdirSync(folder.path('devices'), { recursive: true });
  const link = folder.path('devices', device);
  if (folder.files.existsSync(link)) {
    const message = `${link} already exists. Move it away and add the device again`;
    throw new Failure('conflict', 'folder-not-empty', message);
  }
  folder.files.symlinkSync(resolve(location.path), link);
  syncFolder(folder.files, folder.path('devices'));
}

/** Links a data folder's first devices, and replaces the links of an interrupted attempt. */
export function linkDevices(
  folder: DataFolder,
  paths: readonly string[],
  ids: readonly number[],
): void {
  for (const link of linkedDevices(folder).values()) folder.files.unlinkSync(link);
  for (const [at, path] of paths.entries())
    linkDevice(folder, { clusterId: '', device: deviceName(ids[at] ?? at), path });
}

/** Replaces or removes a link. */
export function setLink(folder: DataFolder, device: string, target: string | undefined): void {
  const { files } = folder;
  const link = folder.path('devices', device);
  files.mkdirSync(folder.path('devices'), { recursive: true });
  if (target === undefined) ifThere(() => files.unlinkSync(link));
  else {
    ifThere(() => files.unlinkSync(`${link}.new`));
    files.symlinkSync(target, `${link}.new`);
    files.renameSync(`${link}.new`, link);
  }
  syncFolder(files, folder.path('devices'));
}

/** The links in `devices/`, by their target. */
export function linkedDevices(folder: DataFolder): Map<string, string> {
  const entries =
    ifThere(() => folder.files.readdirSync(folder.path('devices'), { withFileTypes: true })) ?? [];
  const links = entries.flatMap((one) =>
    one.isSymbolicLink() ? folder.path('devices', one.name) : [],
  );
  return new Map(links.map((link) => [folder.files.readlinkSync(link), link]));
}

export function checkEmpty(files: Files, { clusterId, path }: NewDevicePath): void {
  const target = resolve(path);
  const strangers = files.readdirSync(target).filter((name) => name !== 'lost+found');
  if (strangers.length > 0) throw notEmpty(files, target, clusterId);
}

/** Checked first, so that a caller who may only add disks learns nothing about other folders. */
export function checkMountPoint(files: Files, path: string): void {
  if (isMounted(resolve(path), files)) return;
  throw new Failure('invalid', 'not-mounted', `No disk is mounted on ${path}. Mount it first`);
}

function notEmpty(files: Files, target: string, clusterId: string): Failure {
  const cluster = clusterIn(files, join(target, 'device.json'));
  const why =
    cluster === undefined
      ? `${target} is not empty. A new device needs an empty folder`
      : clusterId === ''
        ? `${target} is not empty: it holds a device. To bring back its cloud, run \`pileus up --master-key FILE\` on the first machine, with a --device for each disk that has data`
        : cluster === clusterId
          ? staleText(target)
          : `${target} is a device of another cluster. If its data is no longer needed, empty the folder and add it again`;
  return new Failure('conflict', 'folder-not-empty', why);
}

export const staleText = (path: string): string =>
  `${path} was a device of this cluster and its data is stale. Once \`pileus status\` is healthy without it, empty the folder and add it again`;

/** The cluster ID of the device at `path`; undefined if there is no readable device. */
function clusterIn(files: Files, path: string): string | undefined {
  if (!files.existsSync(path)) return undefined;
  try {
    const { cluster } = JSON.parse(files.readFileSync(path, 'utf8')) as {
      readonly cluster?: unknown;
    };
    return typeof cluster === 'string' ? cluster : undefined;
  } catch {
    // The file is corrupt. The caller reports the folder as not empty.
    return undefined;
  }
}
