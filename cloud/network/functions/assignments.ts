/** The assignment of an instance to a host, excluding its spec. */

import { hash } from 'node:crypto';
import { versionOf } from '../addresses/ip.ts';
import type { Assignment } from '../host/functions/messages.ts';
import type { HostRoute, Subnet } from '../model/document.ts';
import type { Model } from '../ovn/model.ts';
import { withPrefixLength } from '../ovn/naming.ts';
import { backplanePortOf } from './backplane.ts';
import type { FunctionInstance, NetworkFunction } from './interface.ts';
import { transitPortOf } from './transit.ts';

export interface PlannedInstance extends Omit<Assignment, 'spec'> {
  readonly stored: NetworkFunction;
  readonly host: string;
  /** The model is read without a transaction, so a new port may be missing until the next pass. */
  readonly isComplete: boolean;
}

export function planInstance(
  model: Model,
  stored: NetworkFunction,
  instance: FunctionInstance,
): PlannedInstance {
  const ports = stored.ports.flatMap((declared, at): Assignment['ports'] => {
    const port = model.port.get(instance.ports[at]?.id ?? '');
    const network = model.network.get(port?.network_id ?? '');
    if (port === undefined || network === undefined) return [];
    const subnets = declared.subnetIds.flatMap((id) => model.subnet.get(id) ?? []);
    const addresses = port.fixed_ips.flatMap(({ subnet_id, ip_address }) =>
      subnets.filter(({ id }) => id === subnet_id).map((one) => withPrefixLength(one, ip_address)),
    );
    const routes = [
      ...(declared.isDefaultRoute === true ? subnets.flatMap(routesOf) : []),
      ...(declared.routes ?? []),
    ].filter(({ destination, nexthop }) => versionOf(destination) === versionOf(nexthop));
    const { id, mac_address: macAddress } = port;
    return [{ id, macAddress, addresses, routes, device: declared.device, mtu: network.mtu }];
  });
  const isComplete = ports.length === stored.ports.length;
  if (stored.transit !== undefined) ports.push(transitPortOf(stored.id, stored.transit));
  if (stored.backplaneTo !== undefined) ports.push(backplanePortOf(instance.id));
  const digest = hash('sha256', JSON.stringify([stored.version, stored.spec, ports]));
  const { id, host } = instance;
  return { id, host, stored, ports, digest, isComplete, kind: stored.kind };
}

function routesOf({ ip_version, gateway_ip, host_routes }: Subnet): HostRoute[] {
  const destination = ip_version === 4 ? '0.0.0.0/0' : '::/0';
  return [...(gateway_ip === null ? [] : [{ destination, nexthop: gateway_ip }]), ...host_routes];
}
