/**
 * Makes each `devices/dN` lead to the disk that says it is dN, wherever that is mounted today. It
 * runs before the devices open, changes only links, and can be repeated after a crash.
 */
import { resolve } from 'node:path';
import { ifThere, type Logger, systemCodeOf } from '#common';
import { type DataFolder, syncFolder, writePrivate } from '../folder/data-folder.ts';
import { deviceName } from '../folder/device-name.ts';
import { readDevicesInUse, writeDevicesInUse } from '../folder/devices-in-use.ts';
import { setLink } from '../folder/link-device.ts';
import { type FoundDisk, findDisks } from './disk-identity.ts';
import { deleteMountRecord, markMissing } from './expected-mounts.ts';

export interface ArrangeOptions {
  readonly clusterId: string;
  /** Further folders to look in. */
  readonly paths: readonly string[];
  readonly log: Logger;
  /** The devices that this machine had when it last ran. */
  readonly own: readonly number[];
  /** Whether this machine may open a disk that is not in `own`. */
  mayAdopt(disk: FoundDisk): boolean;
}

/** Where `devices/` goes if disks are mounted on its entries themselves, which cannot be moved. */
export const mountedFolder = 'mounted';

/** Returns the devices to open. */
export async function arrangeDisks(folder: DataFolder, options: ArrangeOptions): Promise<number[]> {
  const { own, log } = options;
  linkMounted(folder);
  const before = targetsIn(folder);
  const journal = folder.path('ring', 'disk-paths');
  const noted = ifThere(() => folder.files.readFileSync(journal, 'utf8').split('\0')) ?? [];
  const paths = [...new Set([...before.values(), ...noted, ...options.paths])];
  const found = await findDisks(folder, paths);
  const disks = chooseDisks(folder, found, options);
  const moved = disks.filter(({ id, path }) => before.get(deviceName(id)) !== path);
  const isDirect = (path = '') => path.startsWith(`${folder.path('devices')}/`);
  if (moved.some(({ id, path }) => isDirect(path) || isDirect(before.get(deviceName(id)))))
    return setMountsAside(folder) ? arrangeDisks(folder, options) : [...own];
  for (const disk of disks.filter(({ id }) => !own.includes(id))) await adoptMark(folder, disk);
  // In the middle of a swap, one of the disks has no link.
  if (moved.length > 0) writePrivate(folder.files, journal, paths.join('\0'));
  for (const [name, path] of planLinks(before, moved)) {
    // A device whose disk was not found must not pass for a new disk, whatever its new folder
    // holds.
    if (moved.some(({ id }) => deviceName(id) === name)) await deleteMountRecord(folder, name);
    else await markMissing(folder, name);
    log.warn({ device: name, from: before.get(name), to: path }, 'a disk is in another place');
    setLink(folder, name, path);
  }
  if (moved.length + noted.length > 0) folder.files.rmSync(journal);
  return [...new Set([...own, ...disks.map(({ id }) => id)])];
}

export const adoptMark = (folder: DataFolder, { id, mark }: FoundDisk): Promise<void> =>
  writeDevicesInUse(folder, new Map([...readDevicesInUse(folder), [deviceName(id), mark]]));

/** Chooses one disk for each device. A disk that was replaced gives way to its replacement. */
function chooseDisks(
  folder: DataFolder,
  found: readonly FoundDisk[],
  { clusterId, own, mayAdopt }: ArrangeOptions,
): FoundDisk[] {
  const [marks, targets] = [readDevicesInUse(folder), targetsIn(folder)];
  const usable = found.filter(
    (disk) => disk.clusterId === clusterId && (own.includes(disk.id) || mayAdopt(disk)),
  );
  const rankOf = ({ id, mark, path }: FoundDisk) =>
    2 * Number(marks.get(deviceName(id)) === mark) + Number(targets.get(deviceName(id)) === path);
  return [...Map.groupBy(usable, ({ id }) => id).values()].flatMap((rivals) =>
    rivals.toSorted((one, other) => rankOf(other) - rankOf(one)).slice(0, 1),
  );
}

/**
 * A device whose folder another disk has taken gets the folder that that disk has left, or none.
 */
function planLinks(
  before: ReadonlyMap<string, string>,
  moved: readonly FoundDisk[],
): [name: string, path: string | undefined][] {
  const links = new Map(moved.map(({ id, path }) => [deviceName(id), path]));
  const taken = new Set(links.values());
  const left = [...before].flatMap(([name, path]) =>
    links.has(name) && !taken.has(path) ? path : [],
  );
  const displaced = [...before].filter(([name, path]) => !links.has(name) && taken.has(path));
  return [
    ...displaced.map(([name], at): [string, string | undefined] => [name, left[at]]),
    ...links,
  ];
}

function targetsIn(folder: DataFolder): Map<string, string> {
  const entries = ifThere(() =>
    folder.files.readdirSync(folder.path('devices'), { withFileTypes: true }),
  );
  const devices = (entries ?? []).filter(({ name }) => /^d\d+$/.test(name));
  return new Map(
    devices.map((entry) => {
      const path = folder.path('devices', entry.name);
      if (!entry.isSymbolicLink()) return [entry.name, path];
      return [entry.name, resolve(folder.path('devices'), folder.files.readlinkSync(path))];
    }),
  );
}

/** Mounts move with their parent folder. Later mounts on `devices/dN` follow the new links. */
function setMountsAside(folder: DataFolder): boolean {
  try {
    folder.files.renameSync(folder.path('devices'), folder.path(mountedFolder));
  } catch (error) {
    // `devices/` is a mount point itself, or was set aside before. The devices report the cause.
    if (systemCodeOf(error) === undefined) throw error;
    return false;
  }
  syncFolder(folder.files, folder.root);
  return true;
}

function linkMounted(folder: DataFolder): void {
  const { files } = folder;
  const entries = ifThere(() =>
    files.readdirSync(folder.path(mountedFolder), { withFileTypes: true }),
  );
  if (entries === undefined || files.existsSync(folder.path('devices'))) return;
  const draft = folder.path('devices.new');
  files.rmSync(draft, { recursive: true, force: true });
  files.mkdirSync(draft);
  for (const { name } of entries)
    files.symlinkSync(folder.path(mountedFolder, name), `${draft}/${name}`);
  syncFolder(files, draft);
  files.renameSync(draft, folder.path('devices'));
  syncFolder(files, folder.root);
}
