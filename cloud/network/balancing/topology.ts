/** A VIP's router, and the subnets and ports that OVN can reach from it. */
import { cidrOf, contains, parseIp } from '../addresses/ip.ts';
import type { Subnet } from '../model/document.ts';
import type { Port } from '../model/documents.ts';
import { rightsOf, type Standings } from '../tenancy/standing.ts';

export const interfaceOwner = 'network:router_interface';
export const probeOwner = 'network:health_monitor';

export const isProbePort = (port: Port): boolean =>
  port.device_owner === probeOwner && port.project_id === '';

export function containsIp(subnet: Pick<Subnet, 'cidr'>, address: string): boolean {
  const ip = parseIp(address);
  return ip !== undefined && contains(cidrOf(subnet.cidr), ip);
}

export class Topology {
  private readonly ports = new Map<string, Port>();
  private readonly probeSources = new Map<string, string>();
  private readonly byRouter: ReadonlyMap<string | undefined, readonly Subnet[]>;

  constructor(subnets: Iterable<Subnet>, ports: Iterable<Port>) {
    for (const port of ports)
      for (const { subnet_id, ip_address } of port.fixed_ips) {
        this.ports.set(`${subnet_id} ${ip_address}`, port);
        if (isProbePort(port)) this.probeSources.set(subnet_id, ip_address);
      }
    this.byRouter = Map.groupBy(subnets, (subnet) => this.gatewayOf(subnet)?.device_id);
  }

  portAt(subnet: Subnet, address: string | null): Port | undefined {
    return this.ports.get(`${subnet.id} ${address}`);
  }

  probeSourceOf(subnet: Subnet): string | undefined {
    return this.probeSources.get(subnet.id);
  }

  gatewayOf(subnet: Subnet): Port | undefined {
    const port = this.portAt(subnet, subnet.gateway_ip);
    return port?.device_owner === interfaceOwner ? port : undefined;
  }

  /**
   * The subnets of the same IP version that share its gateway router. Other interfaces are ignored:
   * a tenant's router on a shared network must not let its VIP capture others' traffic.
   */
  routedFrom(subnet: Subnet): readonly Subnet[] {
    const gateway = this.gatewayOf(subnet);
    const all = (gateway && this.byRouter.get(gateway.device_id)) ?? [subnet];
    return all.filter((one) => one.ip_version === subnet.ip_version);
  }

  /**
   * The routed subnets in which OVN may forward to a project's members. It keeps the client's
   * address and enters from any side of the router, so it would lead past the owner's firewalls.
   */
  balancedFrom(subnet: Subnet, projectId: string, standings: Standings): readonly Subnet[] {
    const isOwnRouter = this.gatewayOf(subnet)?.project_id === projectId;
    return this.routedFrom(subnet).filter(
      (one) => isOwnRouter || one.id === subnet.id || rightsOf[standings.of(projectId, one)].pool,
    );
  }
}
