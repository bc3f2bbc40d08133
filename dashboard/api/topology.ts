/** Subnets and routers, and networks together with them. */

import { p } from '../i18n/pages.ts';
import { Collection, type Named } from '../live/collection.ts';
import { call } from './http.ts';
import { listNetworking, type Network, networks, type Port } from './network.ts';

const root = '/api/network/v2.0';

export interface Subnet extends Named {
  readonly network_id: string;
  readonly cidr: string;
  readonly gateway_ip: string | null;
  readonly enable_dhcp: boolean;
  readonly dns_nameservers: readonly string[];
}

export interface Router extends Named {
  readonly external_gateway_info: { readonly network_id: string } | null;
}

export interface RouterInterface {
  readonly id: string;
  readonly device_id: string;
  readonly fixed_ips: readonly Readonly<Record<'subnet_id' | 'ip_address', string>>[];
  readonly network_id: string;
}

export const subnets = new Collection<Subnet>(
  async () => (await call<{ subnets: readonly Subnet[] }>(`${root}/subnets`)).subnets,
);

export const routers = new Collection<Router>(() => listNetworking('routers'));

export const routerInterfaces = new Collection<RouterInterface>(async () => {
  const path = `${root}/ports?device_owner=network:router_interface`;
  return (await call<{ ports: readonly RouterInterface[] }>(path)).ports;
});

export const touchNetworks = (): void => {
  for (const one of [networks, subnets, routers, routerInterfaces]) one.touch();
};

/** The first of the private ranges 10.N.0.0/24 that no network here has. */
export function freeRange(used: readonly Subnet[]): string {
  const taken = new Set(used.map(({ cidr }) => cidr.split('.').slice(0, 2).join('.')));
  for (let n = 1; n < 256; n++) if (!taken.has(`10.${n}`)) return `10.${n}.0.0/24`;
  return '';
}

interface NetworkSpec {
  readonly dns: readonly string[];
  readonly name: string;
  readonly cidr: string;
  /** The external network of the network's router. */
  readonly outer: string | undefined;
}

/** Creates a network, its subnet and optionally a router. A failure rolls back the network. */
export async function createNetwork({ name, cidr, dns, outer }: NetworkSpec): Promise<void> {
  const post = <T>(path: string, body: unknown) =>
    call<T>(`${root}/${path}`, { method: 'POST', body });
  const { network } = await post<{ network: Named }>('networks', { network: { name } });
  let router: Named | undefined;
  try {
    const subnet = {
      name,
      network_id: network.id,
      ip_version: cidr.includes(':') ? 6 : 4,
      cidr,
      dns_nameservers: dns.length > 0 ? dns : undefined,
    };
    const created = await post<{ subnet: Named }>('subnets', { subnet });
    if (outer === undefined) return;
    const external_gateway_info = { network_id: outer };
    const body = { router: { name: `${name}-out`, external_gateway_info } };
    router = (await post<{ router: Named }>('routers', body)).router;
    const routerPort = { subnet_id: created.subnet.id };
    await call(`${root}/routers/${router.id}/add_router_interface`, {
      method: 'PUT',
      body: routerPort,
    });
  } catch (error) {
    if (router !== undefined) await call(`${root}/routers/${router.id}`, { method: 'DELETE' });
    await call(`${root}/networks/${network.id}`, { method: 'DELETE' });
    throw error;
  } finally {
    touchNetworks();
  }
}

/** Also deletes the routers that serve only this network. */
export async function deleteNetwork(network: Network): Promise<void> {
  // Checked first, so that a refused deletion does not leave the servers without their router.
  const ports = await listNetworking<Port>('ports', { network_id: network.id });
  if (ports.some(({ device_owner }) => !device_owner.startsWith('network:')))
    throw new Error(p.networks.inUse(network.name));
  const all = await routerInterfaces.get();
  try {
    for (const { id, device_id } of all.filter(
      (routerPort) => routerPort.network_id === network.id,
    )) {
      const body = { port_id: id };
      const router = `${root}/routers/${device_id}`;
      await call(`${router}/remove_router_interface`, { method: 'PUT', body });
      const isShared = all.some(
        (routerPort) => routerPort.device_id === device_id && routerPort.id !== id,
      );
      if (!isShared) await call(router, { method: 'DELETE' });
    }
    await call(`${root}/networks/${network.id}`, { method: 'DELETE' });
  } finally {
    touchNetworks();
  }
}
