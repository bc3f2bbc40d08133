/** Finds the project that owns each port, and whether the network's owner trusts the port. */
import { functionOwner } from '../functions/interface.ts';
import type { Subnet } from '../model/document.ts';
import type { Port } from '../model/documents.ts';
import type { Model } from '../ovn/model.ts';

export const isRouterPort = ({ device_owner: owner = '' }: Partial<Port>): boolean =>
  owner.startsWith('network:router');

export class Tenancy {
  private readonly model: Model;
  private readonly functionProjects: ReadonlyMap<string, string>;
  private readonly vipPortIds: ReadonlySet<string>;

  constructor(model: Model) {
    this.model = model;
    const functions = [...model.function.values()];
    this.functionProjects = new Map(functions.map((one) => [one.ownerId, one.project_id]));
    this.vipPortIds = new Set([...model.balancer.values()].map(({ portId }) => portId));
  }

  /** The ports of gateways and functions are stored without a project. */
  projectOf(port: Port): string {
    if (isRouterPort(port))
      return this.model.router.get(port.device_id)?.project_id ?? port.project_id;
    const isFunction = port.device_owner === functionOwner && port.project_id === '';
    return isFunction ? (this.functionProjects.get(port.device_id) ?? '') : port.project_id;
  }

  isVip({ id }: Port): boolean {
    return this.vipPortIds.has(id);
  }

  subnetsOf({ fixed_ips }: Port): Subnet[] {
    return fixed_ips.flatMap(({ subnet_id }) => this.model.subnet.get(subnet_id) ?? []);
  }

  /** On another project's network, and not put there by an administrator. */
  isForeign(port: Port): boolean {
    const projectId = this.projectOf(port);
    if (projectId === '' || port.approvedByAdmin === true) return false;
    if (this.model.network.get(port.network_id)?.project_id === projectId) return false;
    const subnets = this.subnetsOf(port);
    return subnets.length === 0 || subnets.some(({ project_id }) => project_id !== projectId);
  }

  /** A router's foreign port that is not the gateway of its subnet. */
  isUntrustedRouter(port: Port): boolean {
    return isRouterPort(port) && this.isForeign(port) && !holdsGateway(port, this.subnetsOf(port));
  }
}

export const holdsGateway = ({ fixed_ips }: Port, subnets: readonly Subnet[]): boolean =>
  subnets.some(({ gateway_ip }) => fixed_ips.some(({ ip_address }) => ip_address === gateway_ip));
