/** Finds this machine's devices that share a file system. */
import * as fs from 'node:fs';
import type { DataFolder } from '#membership/data-folder';
import { deviceName } from '#membership/device-ids';
import type { Membership } from '#membership/membership';
import { unlessLate } from '../planes/unless-late.ts';

const statMsMax = 300;

/** Each device is examined once, so that a disk that hangs blocks at most one thread. */
export function watchFileSystems(
  folder: DataFolder,
  membership: Pick<Membership, 'local'>,
): () => Promise<string[][]> {
  const known = new Map<string, Promise<number | undefined>>();
  const fileSystemOf = (name: string) => {
    const found =
      known.get(name) ??
      fs.promises.stat(folder.path('devices', name)).then(
        ({ dev }) => dev,
        // `status` reports the device as failed. It is examined again after its replacement.
        () => void known.delete(name),
      );
    known.set(name, found);
    return unlessLate(statMsMax, found);
  };
  return async () => {
    const names = [...membership.local.keys()].map(deviceName);
    const systems = await Promise.all(names.map(fileSystemOf));
    const groups = Map.groupBy(names, (name, at) => systems[at] ?? name);
    return [...groups.values()].filter((group) => group.length > 1);
  };
}
