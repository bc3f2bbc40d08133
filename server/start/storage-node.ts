/** A storage node's devices, and the latest cluster map, which is stored across restarts. */

import { type ClusterMap, loadMap, saveMap } from '#membership/cluster-map';
import type { OwnDevice } from '#membership/disks/own-devices';
import type { DataFolder } from '#membership/folder/data-folder';
import { scrubFiles } from '#membership/folder/file-copies';
import { copyMap, restoreNewerMap } from '#membership/map-copies';
import type { RingEpochs } from '#wire';
import { type DeviceContext, openDevices } from '../data-plane/devices.ts';
import type { ServerContext } from '../process/context.ts';
import type { NodeConfig } from './node-config.ts';

export interface OpenedStorageNode {
  readonly devices: ReadonlyMap<number, OwnDevice>;
  readonly epochs: RingEpochs;
  map(): ClusterMap | undefined;
  /** Opens new devices, and from then on refuses clients with an older map. */
  adopt(map: ClusterMap): Promise<void>;
}

export async function openStorageNode(
  folder: DataFolder,
  config: NodeConfig,
  context: ServerContext & Pick<DeviceContext, 'guard'>,
): Promise<OpenedStorageNode> {
  scrubFiles(folder);
  await restoreNewerMap(folder, config.clusterId, context.log);
  let known = loadMap(folder);
  const own = (map: ClusterMap | undefined) =>
    map?.nodes.find(({ name }) => name === config.name)?.devices ?? [];
  const ids = new Set([...config.devices, ...own(known)]);
  const devices = await openDevices(folder, [...ids], context);
  const epochs = { current: known?.epoch ?? 0, least: known?.epoch ?? 0 };
  return {
    devices,
    epochs,
    map: () => known,
    adopt: async (map) => {
      if (map.term !== undefined && map.term < (known?.term ?? 0)) return;
      if (map.epoch < epochs.current) return;
      const added = own(map).filter((id) => !devices.has(id));
      for (const [id, device] of await openDevices(folder, added, context)) devices.set(id, device);
      saveMap(folder, map);
      known = map;
      void copyMap(folder, map, context.log);
      epochs.current = map.epoch;
      epochs.least = map.epoch;
    },
  };
}
