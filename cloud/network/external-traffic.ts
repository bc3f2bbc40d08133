/** Attributes the hosts' external traffic counters to floating IPs and routers. */
import type { NetworkCore } from './core.ts';
import type { TrafficCount } from './host/flows/external-traffic.ts';

export interface ExternalTraffic extends Omit<TrafficCount, 'who'> {
  readonly host: string;
  /** A router accounts for all guests behind it that have no floating IP. */
  readonly by: 'floating-ip' | 'router';
  readonly id: string;
  readonly projectId: string;
}

export async function externalTraffic(
  core: NetworkCore,
  byHost: ReadonlyMap<string, readonly TrafficCount[]>,
): Promise<readonly ExternalTraffic[]> {
  if (byHost.values().every((crossings) => crossings.length === 0)) return [];
  const owners = await ownersOf(core);
  return [...byHost].flatMap(([host, crossings]) =>
    crossings.flatMap(({ who, ...bytes }) => {
      const owner = owners.get(who);
      return owner === undefined ? [] : [{ host, ...owner, ...bytes }];
    }),
  );
}

type Owner = Pick<ExternalTraffic, 'by' | 'id' | 'projectId'>;

async function ownersOf(core: NetworkCore): Promise<ReadonlyMap<string, Owner>> {
  const owners = new Map<string, Owner>();
  for (const { id, project_id, floating_ip_address } of await core.list(core.db, 'floatingip', {}))
    owners.set(floating_ip_address, { by: 'floating-ip', id, projectId: project_id });
  const routers = await core.list(core.db, 'router', {});
  const ids = routers.flatMap(({ gatewayPortId }) => gatewayPortId ?? []);
  const gateways = await core.byId(core.db, 'port', ids);
  for (const { id, project_id, gatewayPortId } of routers) {
    const mac = gateways.get(gatewayPortId ?? '')?.mac_address;
    if (mac !== undefined) owners.set(mac, { by: 'router', id, projectId: project_id });
  }
  return owners;
}
