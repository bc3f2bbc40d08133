/** Finds this machine's devices that share a file system. */
import * as fs from 'node:fs';
import { unlessLate } from '#common';
import type { DeviceService } from '#wire';
import type { DataFolder } from '../folder/data-folder.ts';
import { deviceName } from '../folder/device-name.ts';
import type { Membership } from '../membership.ts';

const statMsMax = 300;

/**
 * Each device is examined once after it opens, so that a disk that hangs blocks at most one thread.
 */
export function watchFileSystems(
  folder: DataFolder,
  membership: Pick<Membership, 'clock' | 'local'>,
): () => Promise<string[][]> {
  const known = new WeakMap<DeviceService, Promise<number | undefined>>();
  const fileSystemOf = ([id, device]: readonly [number, DeviceService]) => {
    const fileSystem =
      known.get(device) ??
      fs.promises.stat(folder.path('devices', deviceName(id))).then(
        ({ dev }) => dev,
        // `status` reports the device as failed. It is examined again after its replacement.
        () => void known.delete(device),
      );
    known.set(device, fileSystem);
    return unlessLate(membership.clock, statMsMax, fileSystem);
  };
  return async () => {
    const names = [...membership.local.keys()].map(deviceName);
    const systems = await Promise.all([...membership.local].map(fileSystemOf));
    const groups = Map.groupBy(names, (name, at) => systems[at] ?? name);
    return [...groups.values()].filter((group) => group.length > 1);
  };
}
