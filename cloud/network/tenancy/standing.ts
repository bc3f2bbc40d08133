/** A project's standing on a subnet, from which all its rights there follow. */
import type { NetworkCore } from '../core.ts';
import type { Subnet } from '../model/document.ts';
import type { Network, RbacPolicy } from '../model/documents.ts';
import type { Db } from '../model/store.ts';

/** `named`: shared with this project by name. `shared`: shared with all projects. */
export type Standing = 'owner' | 'named' | 'shared' | 'external' | 'none';

interface Rights {
  /** To take the gateway IP for a router, and with it the subnet's outbound traffic. */
  readonly gateway: boolean;
  /** To attach a router, or to choose an address, within the allocation pools. */
  readonly pool: boolean;
}

/** As in Neutron, sharing with one project lets it route the subnet. Sharing with all does not. */
export const rightsOf: Readonly<Record<Standing, Rights>> = {
  owner: { gateway: true, pool: true },
  named: { gateway: true, pool: true },
  shared: { gateway: false, pool: true },
  external: { gateway: false, pool: false },
  none: { gateway: false, pool: false },
};

export class Standings {
  private readonly networks: ReadonlyMap<string, Network>;
  private readonly grants = new Set<string>();

  constructor(networks: ReadonlyMap<string, Network>, policies: Iterable<RbacPolicy>) {
    this.networks = networks;
    for (const { action, object_id, target_tenant } of policies)
      if (action === 'access_as_shared') this.grants.add(`${object_id} ${target_tenant}`);
  }

  of(projectId: string | undefined, subnet: Subnet): Standing {
    const network = this.networks.get(subnet.network_id);
    if (subnet.project_id === projectId || network?.project_id === projectId) return 'owner';
    if (network?.['router:external']) return 'external';
    if (this.grants.has(`${subnet.network_id} ${projectId}`)) return 'named';
    return this.grants.has(`${subnet.network_id} *`) ? 'shared' : 'none';
  }
}

export async function readStandings(
  core: NetworkCore,
  db: Db,
  subnets: readonly Subnet[],
): Promise<Standings> {
  const networks = await core.byId(
    db,
    'network',
    subnets.map(({ network_id }) => network_id),
  );
  const by = { object_id: [...networks.keys()] };
  return new Standings(networks, await core.list(db, 'rbac_policy', { by }));
}
