/** What the gateway needs to know of the cluster, from the current map and links. */
import type { ClusterTraits } from '#block-gateway';
import type { Membership } from '#membership/membership';
import type { Links } from '#membership/nodes/links';
import { machineOf } from '#ring';

interface TraitSources {
  readonly membership: Pick<Membership, 'map'>;
  readonly controllerLacks?: (ability: string) => boolean;
}

const journalAbility = 'volume-journal';

export function clusterTraits(
  { membership, controllerLacks }: TraitSources,
  links: Pick<Links, 'apiNodesWithout'>,
): ClusterTraits {
  return {
    hasSeveralMachines: () => {
      const { ring, next = ring } = membership.map;
      const machines = next.devices.flatMap((device) =>
        device !== undefined && device.weight > 0 ? [machineOf(device)] : [],
      );
      return new Set(machines).size > 1;
    },
    // To a storage node of any release, a journal is ordinary blobs.
    readsJournals: () =>
      controllerLacks?.(journalAbility) !== true &&
      links.apiNodesWithout(journalAbility).length === 0,
  };
}
