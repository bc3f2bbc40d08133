/** Checks every folder that `up`, `join`, `disk` or `ring add-device` is to give a device. */
import { Failure } from '#common';
import type { DataFolder } from '../folder/data-folder.ts';
import { deviceName } from '../folder/device-name.ts';
import { checkEmpty } from '../folder/link-device.ts';
import type { DeviceDisks } from '../ring/hardware.ts';
import { examineFolder, type FolderDetails } from './device-folder.ts';

export interface NewDisks {
  readonly paths: readonly string[];
  /** Absent before the machine has a cluster. */
  readonly clusterId?: string;
  /** The devices of a running machine. */
  readonly own?: DeviceDisks;
  /** The ring ID of the device whose disk the folder replaces. */
  readonly replaces?: number;
  readonly allowShared?: boolean | undefined;
}

export async function checkNewDisks(folder: DataFolder, request: NewDisks): Promise<void> {
  const added = await Promise.all(request.paths.map((path) => examineFolder(path, folder)));
  for (const { path } of added)
    checkEmpty(folder.files, { clusterId: request.clusterId ?? '', path });
  if (new Set(added.map(({ path }) => path)).size < added.length) {
    const message = 'Two devices name the same folder. Give each disk once';
    throw new Failure('invalid', 'bad-arguments', message);
  }
  if (added.length === 0 || request.allowShared === true) return;
  // A new machine may be meant to have its data folder on a data disk, as `pileus server` puts it.
  const home = request.own ? (await examineFolder(folder.root, folder)).mountPoint : undefined;
  checkUnshared(added, { ...request, home });
}

/**
 * The mount point of a disk that is not mounted is an empty folder too, and its device would fill
 * the system disk. A trial is exempt: a machine whose devices all stay on one file system, or a new
 * one that has most of them there.
 */
export function checkUnshared(
  added: readonly Pick<FolderDetails, 'path' | 'mountPoint'>[],
  {
    own = new Map(),
    replaces = -1,
    home,
  }: Pick<NewDisks, 'own' | 'replaces'> & { home: string | undefined },
): void {
  const used = [...own].flatMap(([id, { disk }]) =>
    disk?.mountPoint === undefined ? [] : { user: deviceName(id), mountPoint: disk.mountPoint },
  );
  const isTrial = (mountPoint: string) =>
    own.size === 0
      ? 2 * added.filter((one) => one.mountPoint === mountPoint).length > added.length
      : used.length > 0 && [...used, ...added].every((one) => one.mountPoint === mountPoint);
  const suspects = added.filter(({ mountPoint }) => !isTrial(mountPoint));
  if (home !== undefined) used.push({ user: 'the data folder', mountPoint: home });
  if (home !== '/') used.push({ user: 'the operating system', mountPoint: '/' });
  for (const { path, mountPoint } of suspects) {
    const sharers = used.flatMap((one) => (one.mountPoint === mountPoint ? one.user : []));
    if (sharers.length === 0 || own.get(replaces)?.disk?.mountPoint === mountPoint) continue;
    const message = `${path} is on the same file system as ${sharers.join(', ')}. Mount the new disk there first, or add --allow-shared`;
    throw new Failure('invalid', 'not-mounted', message);
  }
}
