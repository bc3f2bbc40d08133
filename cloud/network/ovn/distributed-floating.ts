/** Distributed floating IPs: in a cluster, NAT happens on the server's own host. */
import type { FloatingIp } from '../model/documents.ts';
import type { Model } from './model.ts';
import type { RenderOptions } from './render-options.ts';

/** Undefined (centralized) if the port is unbound or its host has no external network. */
export function distributionOf(
  model: Model,
  floating: FloatingIp,
  options: RenderOptions,
): { readonly portId: string; readonly mac: string } | undefined {
  if (options.distributesFloatingIps !== true) return undefined;
  const port = model.port.get(floating.port_id ?? '');
  const mac = model.port.get(floating.externalPortId)?.mac_address;
  const physical = model.network.get(floating.floating_network_id)?.['provider:physical_network'];
  if (port === undefined || mac === undefined || physical == null) return undefined;
  if (isBalancedTo(model, floating)) return undefined;
  const chassis = options.chassis.find(({ hostname }) => hostname === port['binding:host_id']);
  return chassis?.physical.includes(physical) ? { portId: port.id, mac } : undefined;
}

/** A pool member's replies must pass the gateway chassis, which did the balancer's NAT. */
function isBalancedTo(model: Model, { project_id, fixed_ip_address }: FloatingIp): boolean {
  return [...model.balancer.values()]
    .flatMap((vip) => (vip.project_id === project_id ? vip.frontends : []))
    .some(({ targets }) => targets.some(({ address }) => address === fixed_ip_address));
}
