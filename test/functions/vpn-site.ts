/** Two hosts with a router and two servers, and an office on the external network. */

import * as fs from 'node:fs';
import { expect } from 'vitest';
import { admin, alice, type Json } from '../../cloud/network/testing/test-network.ts';
import {
  addressOf,
  type PluggedGuest,
  type TwoHosts,
} from '../../cloud/network/testing/two-hosts.ts';
import { runOk } from '../support/cloud.ts';

/** The office's address in its own network. */
export const lan = '192.168.50.1';

const downloadBytes = 2_000_000;

/** Returns the body's first value. */
export async function callOk(
  site: TwoHosts,
  method: string,
  path: string,
  body?: object,
): Promise<Json> {
  const { status, json } = await site.world.call(alice, method, `/v2.0/${path}`, body);
  expect(status, JSON.stringify(json)).toBeLessThan(300);
  return Object.values(json)[0] ?? {};
}

/** `server` is on network `a`, and answers on the ports 80 and 8080. `other` is on network `b`. */
export async function populate(site: TwoHosts) {
  site.created.public = (await callOk(site, 'GET', 'networks?name=public'))[0] ?? {};
  await site.network(alice, 'a', '10.1.0.0/24', 'fd00:1::/64');
  await site.network(alice, 'b', '10.2.0.0/24');
  const external_gateway_info = { network_id: site.id('public') };
  const router = await site.world.make(alice, 'routers', 'router', { external_gateway_info });
  for (const name of ['a subnet', 'a subnet6', 'b subnet'])
    await callOk(site, 'PUT', `routers/${router.id}/add_router_interface`, {
      subnet_id: site.id(name),
    });
  const server = await site.server(alice, 's', 'a', site.hosts[1]);
  const other = await site.server(alice, 't', 'b', site.hosts[0]);
  const security_group_id = (await callOk(site, 'GET', 'security-groups'))[0]?.id;
  for (const ethertype of ['IPv4', 'IPv6']) {
    const rule = { security_group_id, ethertype, direction: 'ingress' };
    await callOk(site, 'POST', 'security-group-rules', { security_group_rule: rule });
  }
  await Promise.all([server.guest.lease(), other.guest.lease()]);
  server.guest.serve(80, 'hello');
  fs.writeFileSync(`${site.lab.folder}/large`, Buffer.alloc(downloadBytes));
  await server.guest.run(`busybox httpd -p 8080 -h ${site.lab.folder}`);
  const office = await site.server(admin, 'o', 'public', site.hosts[0], {
    port_security_enabled: false,
  });
  for (const address of [`${addressOf(office.port)}/24`, lan, 'fd00:50::1'])
    await office.guest.run(`ip address add ${address} dev eth0`);
  return { router, server, other, office };
}

export interface Connection {
  readonly serviceId: unknown;
  readonly office: PluggedGuest;
  readonly psk: string;
  readonly ike?: object;
  readonly esp?: object;
  readonly subnet?: string;
  readonly cidr?: string;
  readonly more?: object;
}

/** Creates a site connection with its policies and endpoint groups, and returns its path. */
export async function connectOffice(site: TwoHosts, connection: Connection): Promise<string> {
  const { ike = {}, esp = {}, subnet = 'a subnet', cidr = '192.168.50.0/24' } = connection;
  const make = async (path: string, member: string, body: object) =>
    (await site.world.make(alice, `vpn/${path}`, member, body)).id;
  const group = (type: string, endpoint: string) =>
    make('endpoint-groups', 'endpoint_group', { type, endpoints: [endpoint] });
  const id = await make('ipsec-site-connections', 'ipsec_site_connection', {
    psk: connection.psk,
    vpnservice_id: connection.serviceId,
    ikepolicy_id: await make('ikepolicies', 'ikepolicy', ike),
    ipsecpolicy_id: await make('ipsecpolicies', 'ipsecpolicy', esp),
    local_ep_group_id: await group('subnet', site.id(subnet)),
    peer_ep_group_id: await group('cidr', cidr),
    peer_address: addressOf(connection.office.port),
    peer_id: 'office.example',
    ...connection.more,
  });
  return `vpn/ipsec-site-connections/${id}`;
}

/** Its packets have the full size, so it fails with a wrong MTU. */
export async function expectDownload(client: PluggedGuest, server: PluggedGuest): Promise<void> {
  const curl = ['curl', '-sS', `http://${addressOf(server.port)}:8080/large`];
  const body = await runOk('ip', ['netns', 'exec', client.guest.namespace, ...curl]);
  expect(body.length).toBe(downloadBytes);
}
