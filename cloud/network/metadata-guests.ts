/** Finds the networks of a host that need metadata, and identifies requesting guests. */

import type { NetworkCore } from './core.ts';
import { functionOwner } from './functions/interface.ts';
import type { MetadataClient, MetadataEndpoint } from './host/metadata.ts';
import type { Model } from './ovn/model.ts';

export function metadataNetworksOf(model: Model, hostname: string): MetadataEndpoint[] {
  const needed = new Set<string>();
  for (const port of model.port.values())
    if (
      port.device_owner !== functionOwner &&
      (port['binding:host_id'] === hostname || port.nextHost === hostname)
    )
      needed.add(port.network_id);
  const endpoints: MetadataEndpoint[] = [];
  for (const port of model.port.values()) {
    if (port.device_owner !== 'network:distributed' || !needed.has(port.network_id)) continue;
    const network = model.network.get(port.network_id);
    if (network === undefined) continue;
    const subnets = port.fixed_ips.flatMap((fixed) => model.subnet.get(fixed.subnet_id) ?? []);
    endpoints.push({ network, port, subnets });
  }
  return endpoints;
}

export async function identifyGuest(
  core: NetworkCore,
  networkId: string,
  address: string,
  /** If set, the port must be bound to this host or migrating to it. */
  host?: string,
): Promise<MetadataClient | undefined> {
  const ports = await core.list(core.db, 'port', {
    by: { network_id: networkId, fixed_ip: address },
  });
  const [port] = ports;
  if (port === undefined || port.device_id === '') return undefined;
  if (host !== undefined && port['binding:host_id'] !== host && port.nextHost !== host)
    return undefined;
  return {
    portId: port.id,
    deviceId: port.device_id,
    projectId: port.project_id,
    networkId,
    address,
  };
}
