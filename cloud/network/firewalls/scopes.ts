/**
 * Where a firewall group is enforced. OVN tracks no connections at router ports, so their policies
 * apply at the guests' ports behind them.
 */
import { cidrOf } from '../addresses/ip.ts';
import type { Port } from '../model/documents.ts';
import type { Model } from '../ovn/model.ts';
import type { Tenancy } from '../tenancy/tenancy.ts';
import { isRouterPort } from '../tenancy/tenancy.ts';
import type { Filter } from './compile.ts';
import type { FirewallGroup } from './documents.ts';
import { portsOf } from './filters.ts';

export interface Scope {
  /** The ID of the group or of a router's port. */
  readonly id: string;
  /** The ports at which each policy is enforced. */
  readonly filtered: Readonly<Record<Direction, readonly Port[]>>;
  /** All ports on the networks of `interfaces`. */
  readonly neighbors: readonly Port[];
  /** If there are any, only traffic through these router interfaces is filtered. */
  readonly interfaces: readonly Port[];
  /** For a gateway: the prefixes that the router reaches without it. */
  readonly inside: readonly string[];
}

export type Direction = 'ingress' | 'egress';

/** The port of a VIP has no scope: `balancing/barriers.ts` enforces its group. */
export function scopesOf(model: Model, tenancy: Tenancy, group: FirewallGroup): Scope[] {
  const own = group.ports.flatMap((id) => model.port.get(id) ?? []);
  const ports = own.filter((port) => !isRouterPort(port) && !tenancy.isVip(port));
  const filtered = { ingress: ports, egress: ports };
  return [
    { id: group.id, filtered, neighbors: [], interfaces: [], inside: [] },
    ...own.filter(isRouterPort).map((port) => routerScope(model, tenancy, port)),
  ];
}

/**
 * Egress concerns only frames that are addressed to the router, so it covers every sender but the
 * project's own routers. Ingress cannot tell routers apart on a physical network, so it covers
 * other projects' ports only on the project's own network.
 */
function routerScope(model: Model, tenancy: Tenancy, port: Port): Scope {
  const all = [...model.port.values()];
  const isGateway = port.device_owner === 'network:router_gateway';
  const interfaces = isGateway
    ? all.filter((one) => one !== port && one.device_id === port.device_id && isRouterPort(one))
    : [port];
  const networks = new Set(interfaces.map((one) => one.network_id));
  const subnets = interfaces
    .flatMap((one) => one.fixed_ips)
    .flatMap(({ subnet_id }) => model.subnet.get(subnet_id)?.cidr ?? []);
  const tunneled = [...model.function.values()].flatMap(({ transit }) =>
    transit?.routerId === port.device_id ? transit.remotePrefixes : [],
  );
  const neighbors = all.filter((one) => networks.has(one.network_id));
  const projectId = tenancy.projectOf(port);
  const isOwn = (one: Port): boolean => tenancy.projectOf(one) === projectId;
  const ingress = neighbors
    .filter((one) => !isRouterPort(one) && !tenancy.isVip(one))
    .filter((one) => isOwn(one) || model.network.get(one.network_id)?.project_id === projectId);
  const egress = neighbors.filter((one) => !(isRouterPort(one) && isOwn(one)));
  return {
    id: port.id,
    interfaces,
    neighbors,
    filtered: { ingress, egress },
    inside: isGateway ? [...subnets, ...tunneled].sort() : [],
  };
}

const dhcpRequests: readonly Filter[] = (
  [
    [4, '68', '67'],
    [6, '546', '547'],
  ] as const
).map(([ip_version, from, to]) => ({
  ip_version,
  action: 'allow',
  protocol: 'udp',
  sourcePort: portsOf(from),
  destinationPort: portsOf(to),
}));

export function exemptionsOf(
  { interfaces, inside }: Scope,
  direction: Direction,
): readonly Filter[] {
  if (interfaces.length === 0) return direction === 'egress' ? dhcpRequests : [];
  const far = direction === 'ingress' ? 'source' : 'destination';
  return [...Map.groupBy(inside.map(cidrOf), ({ version }) => version)].map(
    ([ip_version, ranges]) => ({ ip_version, action: 'allow', protocol: null, [far]: ranges }),
  );
}
