/** Finds the router that connects a subnet to an external network. */
import type { NetworkCore, Tx } from '../core.ts';
import { fail } from '../failures.ts';
import type { FloatingIp } from '../model/documents.ts';

/** Of several such routers, prefers the one that holds the subnet's gateway IP. */
export async function routerFor(
  core: NetworkCore,
  tx: Tx,
  floating: FloatingIp,
  subnetId: string,
  portId: string,
): Promise<string> {
  const subnet = await core.get(tx, 'subnet', subnetId);
  const legs = (
    await core.list(tx, 'port', {
      by: { subnet_id: subnetId, device_owner: 'network:router_interface' },
    })
  ).sort((one) => (one.fixed_ips.some((fixed) => fixed.ip_address === subnet.gateway_ip) ? -1 : 1));
  for (const leg of legs) {
    const router = await core.find(tx, 'router', leg.device_id);
    if (router?.external_gateway_info?.network_id === floating.floating_network_id)
      return router.id;
  }
  throw fail(
    'external-gateway-for-floating-ip-not-found',
    `External network ${floating.floating_network_id} is not reachable from subnet ${subnetId}.  Therefore, cannot associate Port ${portId} with a Floating IP.`,
  );
}
