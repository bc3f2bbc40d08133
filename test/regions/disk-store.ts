/** Real devices in a folder, for a region that runs in the test's process. */
import { join } from 'node:path';
import {
  createMetrics,
  defaultsOf,
  noObservers,
  silentLogger,
  systemClock,
  systemDisk,
  systemRandom,
} from '#common';
import { openDevice, storageNodeSettings } from '#storage-node';

export const shared = {
  clock: systemClock,
  random: systemRandom,
  log: silentLogger,
  observers: noObservers,
};

export async function openStore(folder: string, count: number) {
  const openOne = (at: number) =>
    openDevice({
      ...shared,
      folder: join(folder, String(at)),
      disk: systemDisk,
      metrics: createMetrics(),
      settings: defaultsOf(storageNodeSettings),
    });
  const devices = await Promise.all(Array.from({ length: count }, (_, at) => openOne(at)));
  const close = async () => {
    for (const device of devices) await device.close();
  };
  return { salt: systemRandom.bytes(16), devices, close };
}
