/** A device's position on its own disk, and the controls that act on its witnesses' verdict. */
import { type Disk, joinPath, replaceWhole } from '#common';
import { encodeCheckedJson, findCheckedJson } from '#common/documents/checked-json';
import { emptyLineage, type Lineage } from '#common/time/lineage';
import { refusalOf } from '../failures.ts';
import { type DeviceIdentity, hasIdentity } from '../store/identity.ts';
import type { DeviceStores } from './device-stores.ts';

export interface TrackedDevice extends Pick<DeviceStores, 'hold' | 'onNextWrite'> {
  /** The position that was found on the disk. It is empty if none was readable. */
  readonly lineage: Lineage;
  /** Durable when it resolves. Calls must not overlap. */
  save(lineage: Lineage): Promise<void>;
  /** Durably starts a refill that keeps the device's data. */
  markRolledBack(): Promise<void>;
}

export const devicePositionFile = { name: 'position', format: 'pileus-device-position 1' };

export async function trackDevice(parts: {
  readonly disk: Disk;
  readonly folder: string;
  readonly identity: DeviceIdentity;
  readonly stores: DeviceStores;
}): Promise<TrackedDevice> {
  const { disk, folder, identity, stores } = parts;
  const { name, format } = devicePositionFile;
  const checkMounted = async () => {
    // An unmounted disk leaves an empty folder, or another disk.
    if (!(await hasIdentity(disk, folder, identity))) throw refusalOf('failed');
  };
  return {
    lineage: (await findCheckedJson<Lineage>(disk, { folder, name, format })) ?? emptyLineage,
    hold: stores.hold,
    onNextWrite: stores.onNextWrite,
    save: async (lineage) => {
      await checkMounted();
      await replaceWhole(disk, joinPath(folder, name), encodeCheckedJson(format, lineage));
    },
    markRolledBack: async () => {
      await checkMounted();
      await stores.markRolledBack();
    },
  };
}
