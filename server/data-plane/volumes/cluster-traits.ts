/** The properties of the cluster that the gateway needs, from the current map. */
import type { ClusterTraits } from '#block-gateway';
import type { ClusterMap } from '#membership/cluster-map';
import type { Membership } from '#membership/membership';
import { machineOf } from '#ring';

const usedDevices = ({ ring, next = ring }: ClusterMap) =>
  next.devices.flatMap((device) => (device !== undefined && device.weight > 0 ? device : []));

export function gatewayClusterTraits(membership: Pick<Membership, 'map'>): ClusterTraits {
  return {
    hasSeveralMachines: () => new Set(usedDevices(membership.map).map(machineOf)).size > 1,
  };
}
