/** The properties of the cluster that the gateway needs, from the current map. */
import type { ClusterTraits } from '#block-gateway';
import type { ClusterMap } from '#membership/cluster-map';
import { countFileSystems } from '#membership/disks/data-disks';
import type { DataFolder } from '#membership/folder/data-folder';
import type { Membership } from '#membership/membership';
import { machineOf } from '#ring';

const usedDevices = ({ ring, next = ring }: ClusterMap) =>
  next.devices.flatMap((device) => (device !== undefined && device.weight > 0 ? device : []));

export function gatewayClusterTraits(
  membership: Pick<Membership, 'map'>,
  folder: DataFolder,
): ClusterTraits {
  let counted: { readonly map: ClusterMap; readonly disks: number } | undefined;
  const disksOf = (map: ClusterMap) => {
    if (counted?.map !== map) {
      const ids = usedDevices(map).map(({ id }) => id);
      counted = { map, disks: countFileSystems(folder, ids) };
    }
    return counted.disks;
  };
  return {
    hasSeveralMachines: () => new Set(usedDevices(membership.map).map(machineOf)).size > 1,
    // Both of two replicas have every write, while two of three may share one of two disks.
    outlastsDisk: () => disksOf(membership.map) >= (membership.map.ring.replicaCount === 2 ? 2 : 3),
  };
}
