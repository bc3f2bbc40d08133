/** The properties of the cluster that the gateway needs, from the current map. */
import type { ClusterTraits } from '#block-gateway';
import type { Membership } from '#membership/membership';
import { machineOf } from '#ring';

export function gatewayClusterTraits(membership: Pick<Membership, 'map'>): ClusterTraits {
  return {
    hasSeveralMachines: () => {
      const { ring, next = ring } = membership.map;
      const machines = next.devices.flatMap((device) =>
        device !== undefined && device.weight > 0 ? [machineOf(device)] : [],
      );
      return new Set(machines).size > 1;
    },
  };
}
