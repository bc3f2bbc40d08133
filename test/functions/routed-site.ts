/** Two hosts and a router with two networks: `web` and `neighbor` on one, `client` on the other. */
import { expect } from 'vitest';
import { alice, type Json } from '../../cloud/network/testing/test-network.ts';
import { TwoHosts } from '../../cloud/network/testing/two-hosts.ts';

export type RoutedSite = Awaited<ReturnType<typeof populate>>;

export const openHosts = (prefix: string): Promise<TwoHosts> =>
  TwoHosts.open(`${prefix}${process.pid % 10_000}`);

export async function populate(site: TwoHosts) {
  const call = async (
    method: string,
    path: string,
    body?: object,
    token = alice,
  ): Promise<Json> => {
    const { status, json } = await site.world.call(token, method, `/v2.0/${path}`, body);
    expect(status, JSON.stringify(json)).toBeLessThan(300);
    return json;
  };
  const make = async (path: string, member: string, body: object) =>
    String((await site.world.make(alice, path, member, body)).id);
  const external = (await call('GET', 'networks?name=public')).networks?.[0]?.id;
  const router = await make('routers', 'router', {
    external_gateway_info: { network_id: external },
  });
  const route = async (subnet: string) =>
    String(
      (await call('PUT', `routers/${router}/add_router_interface`, { subnet_id: site.id(subnet) }))
        .port_id,
    );
  await site.network(alice, 'a', '10.1.0.0/24');
  await site.network(alice, 'b', '10.2.0.0/24');
  const interfaceId = await route('a subnet');
  await route('b subnet');
  const security_group_id = await make('security-groups', 'security_group', {});
  for (const rule of [
    { protocol: 'tcp', port_range_min: 1, port_range_max: 8_080 },
    { protocol: 'icmp' },
    { protocol: '253' },
  ])
    await make('security-group-rules', 'security_group_rule', {
      ...rule,
      security_group_id,
      direction: 'ingress',
    });
  const server = async (
    name: string,
    network: string,
    host: 0 | 1,
    port: object = { security_groups: [security_group_id] },
  ) => {
    const plugged = await site.server(alice, name, network, site.hosts[host], port);
    await plugged.guest.lease();
    plugged.guest.serve(80, name);
    return plugged;
  };
  return {
    call,
    make,
    route,
    server,
    external,
    router,
    interfaceId,
    web: await server('web', 'a', 1),
    neighbor: await server('nb', 'a', 0),
    client: await server('cl', 'b', 0),
  };
}
