/** Connections of routers and servers to networks. */
import { Collection } from '../live/collection.ts';
import { callCompute as askCompute } from './compute.ts';
import { call } from './http.ts';
import { type Router, routerInterfaces, routers, subnets, touchNetworks } from './topology.ts';

const root = '/api/network/v2.0';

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
  const { ports } = await call<{ ports: readonly ServerPort[] }>(`${root}/ports?${query}`);
  return ports.filter(({ device_owner }) => device_owner.startsWith('compute:'));
});

const wayOf = ({ id, external_gateway_info: way }: Router): readonly Connection[] =>
  way === null ? [] : [{ kind: 'gateway', of: id, network: way.network_id }];

export function currentConnections(): readonly Connection[] {
  const all: readonly Connection[] = [
    ...(routers.items.value ?? []).flatMap(wayOf),
    ...(routerInterfaces.items.value ?? []).map(
      (leg) => ({ kind: 'interface', of: leg.device_id, network: leg.network_id }) as const,
    ),
    ...(serverPorts.items.value ?? []).map(
      (plug) => ({ kind: 'port', of: plug.device_id, network: plug.network_id }) as const,
    ),
  ];
  return [...new Map(all.map((wire) => [keyOf(wire), wire])).values()];
}

export const keyOf = ({ of, network }: Connection): string => `${of} ${network}`;

export async function connect({ kind, of, network }: Connection): Promise<void> {
  try {
    if (kind === 'port') {
      const body = { interfaceAttachment: { net_id: network } };
      await askCompute('POST', `/servers/${of}/os-interface`, body);
    } else if (kind === 'gateway') await setWay(of, { network_id: network });
    else {
      const subnet = subnets.items.value?.find((one) => one.network_id === network);
      const body = { subnet_id: subnet?.id };
      await call(`${root}/routers/${of}/add_router_interface`, { method: 'PUT', body });
    }
  } finally {
    touch();
  }
}

export async function disconnect({ kind, of, network }: Connection): Promise<void> {
  const isMeant = (port: { readonly device_id: string; readonly network_id: string }) =>
    port.device_id === of && port.network_id === network;
  try {
    if (kind === 'gateway') await setWay(of, null);
    else if (kind === 'port')
      for (const { id } of serverPorts.items.value?.filter(isMeant) ?? [])
        await askCompute('DELETE', `/servers/${of}/os-interface/${id}`);
    else
      for (const { id } of routerInterfaces.items.value?.filter(isMeant) ?? []) {
        const body = { port_id: id };
        await call(`${root}/routers/${of}/remove_router_interface`, { method: 'PUT', body });
      }
  } finally {
    touch();
  }
}

const setWay = (router: string, external_gateway_info: { network_id: string } | null) =>
  call(`${root}/routers/${router}`, { method: 'PUT', body: { router: { external_gateway_info } } });

export async function createRouter(name: string): Promise<void> {
  await call(`${root}/routers`, { method: 'POST', body: { router: { name } } });
  touch();
}

export async function deleteRouter(id: string): Promise<void> {
  await call(`${root}/routers/${id}`, { method: 'DELETE' });
  touch();
}

function touch(): void {
  serverPorts.touch();
  touchNetworks();
}
