/** Connections of routers and servers to networks. */

import { Collection } from '../live/collection.ts';
import { callCompute } from './compute.ts';
import { call } from './http.ts';
import { networkApi } from './network.ts';
import { type Router, routerInterfaces, routers, subnets, touchNetworks } from './topology.ts';

export interface Connection {
  /** A router's external gateway, a router interface, or a server's port. */
  readonly kind: 'gateway' | 'interface' | 'port';
  /** The router or server. */
  readonly of: string;
  readonly network: string;
}

interface ServerPort {
  readonly id: string;
  readonly device_id: string;
  readonly device_owner: string;
  readonly network_id: string;
}

export const serverPorts = new Collection<ServerPort>(async () => {
  const fields = ['id', 'device_id', 'device_owner', 'network_id'];
  const query = new URLSearchParams(fields.map((name) => ['fields', name]));
  const { ports } = await call<{ ports: readonly ServerPort[] }>(`${networkApi}/ports?${query}`);
  return ports.filter(({ device_owner }) => device_owner.startsWith('compute:'));
});

const gatewayOf = ({ id, external_gateway_info: gateway }: Router): readonly Connection[] =>
  gateway === null ? [] : [{ kind: 'gateway', of: id, network: gateway.network_id }];

export function currentConnections(): readonly Connection[] {
  const all: readonly Connection[] = [
    ...(routers.items.value ?? []).flatMap(gatewayOf),
    ...(routerInterfaces.items.value ?? []).map(
      (port) => ({ kind: 'interface', of: port.device_id, network: port.network_id }) as const,
    ),
    ...(serverPorts.items.value ?? []).map(
      (port) => ({ kind: 'port', of: port.device_id, network: port.network_id }) as const,
    ),
  ];
  return [...new Map(all.map((connection) => [keyOf(connection), connection])).values()];
}

export const keyOf = ({ of, network }: Connection): string => `${of} ${network}`;

export async function connect({ kind, of, network }: Connection): Promise<void> {
  try {
    if (kind === 'port') {
      const body = { interfaceAttachment: { net_id: network } };
      await callCompute('POST', `/servers/${of}/os-interface`, body);
    } else if (kind === 'gateway') await setGateway(of, { network_id: network });
    else {
      const subnet = subnets.items.value?.find((one) => one.network_id === network);
      const body = { subnet_id: subnet?.id };
      await call(`${networkApi}/routers/${of}/add_router_interface`, { method: 'PUT', body });
    }
  } finally {
    touch();
  }
}

export async function disconnect({ kind, of, network }: Connection): Promise<void> {
  const isMeant = (port: { readonly device_id: string; readonly network_id: string }) =>
    port.device_id === of && port.network_id === network;
  try {
    if (kind === 'gateway') await setGateway(of, null);
    else if (kind === 'port')
      for (const { id } of serverPorts.items.value?.filter(isMeant) ?? [])
        await callCompute('DELETE', `/servers/${of}/os-interface/${id}`);
    else
      for (const { id } of routerInterfaces.items.value?.filter(isMeant) ?? []) {
        const body = { port_id: id };
        await call(`${networkApi}/routers/${of}/remove_router_interface`, { method: 'PUT', body });
      }
  } finally {
    touch();
  }
}

const setGateway = (router: string, external_gateway_info: { network_id: string } | null) =>
  call(`${networkApi}/routers/${router}`, {
    method: 'PUT',
    body: { router: { external_gateway_info } },
  });

export async function createRouter(name: string): Promise<void> {
  await call(`${networkApi}/routers`, { method: 'POST', body: { router: { name } } });
  touch();
}

export async function deleteRouter(id: string): Promise<void> {
  await call(`${networkApi}/routers/${id}`, { method: 'DELETE' });
  touch();
}

function touch(): void {
  serverPorts.touch();
  touchNetworks();
}
