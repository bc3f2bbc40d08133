/** In a cluster a floating IP is translated on its server's host, so its traffic depends on no other machine. */
import type { FloatingIp } from '../model/documents.ts';
import type { Model } from './model.ts';
import type { RenderOptions } from './render.ts';

/** Undefined if it stays on its router's gateway chassis: its port is unbound, or on a host that does not reach the external network. */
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
  const chassis = options.chassis.find(({ hostname }) => hostname === port['binding:host_id']);
  return chassis?.physical.includes(physical) ? { portId: port.id, mac } : undefined;
}
