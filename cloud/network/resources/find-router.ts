/** Finds a router's ports, and the router that connects a subnet to an external network. */
import type { NetworkCore, Tx } from '../core.ts';
import { fail } from '../failures.ts';
import type { FloatingIp, Port } from '../model/documents.ts';
import { readStandings } from '../tenancy/standing.ts';
import { holdsGateway, isRouterPort } from '../tenancy/tenancy.ts';

/** Any project can put a router's ID into the `device_id` of an ordinary port. */
export const portsOfRouter = async (core: NetworkCore, tx: Tx, id: string): Promise<Port[]> =>
  (await core.list(tx, 'port', { by: { device_id: id } })).filter(isRouterPort);

/** The subnet's gateway if possible, and never the router of a mere neighbor on the subnet. */
export async function routerFor(
  core: NetworkCore,
  tx: Tx,
  floating: FloatingIp,
  subnetId: string,
  port: Port,
): Promise<string> {
  const subnet = await core.get(tx, 'subnet', subnetId);
  const standings = await readStandings(core, tx, [subnet]);
  const by = { subnet_id: subnetId, device_owner: 'network:router_interface' };
  const isGateway = (one: Port): boolean => holdsGateway(one, [subnet]);
  const interfaces = await core.list(tx, 'port', { by });
  for (const one of interfaces.toSorted((a, b) => Number(isGateway(b)) - Number(isGateway(a)))) {
    const router = await core.find(tx, 'router', one.device_id);
    if (router?.external_gateway_info?.network_id !== floating.floating_network_id) continue;
    const isTrusted =
      isGateway(one) || one.approvedByAdmin || standings.of(router.project_id, subnet) === 'owner';
    if (isTrusted || router.project_id === port.project_id) return router.id;
  }
  throw fail(
    'external-gateway-for-floating-ip-not-found',
    `External network ${floating.floating_network_id} is not reachable from subnet ${subnetId}.  Therefore, cannot associate Port ${port.id} with a Floating IP.`,
  );
}
