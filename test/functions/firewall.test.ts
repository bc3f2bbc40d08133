/** Firewall groups with real traffic, on OVN with two hosts. */
// @covers cloud/network/firewalls
// @needs root networks busybox python3 iputils-ping tcpdump

import { hash } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { Guest, sh } from '../../cloud/network/testing/lab.ts';
import { admin, alice } from '../../cloud/network/testing/test-network.ts';
import {
  addressOf,
  type PluggedGuest,
  type TwoHosts,
} from '../../cloud/network/testing/two-hosts.ts';
import { openHosts, populate, type RoutedSite } from './routed-site.ts';

let site: TwoHosts;
let net: RoutedSite;
let group: string;

const soon = { timeoutMs: 20_000 };
const allow = { action: 'allow' };
const tcp = (destination_port: number | string, action = 'allow') => ({
  protocol: 'tcp',
  destination_port,
  action,
});

async function policyOf(rules: readonly object[]): Promise<string | null> {
  if (rules.length === 0) return null;
  const created = await net.call('POST', 'fwaas/firewall_rules', { firewall_rules: rules });
  const firewall_rules = rules.map((_, at) => created.firewall_rules?.[at]?.id);
  return net.make('fwaas/firewall_policies', 'firewall_policy', { firewall_rules });
}

const update = (firewall_group: object) =>
  net.call('PUT', `fwaas/firewall_groups/${group}`, { firewall_group });
const enforce = async (port: unknown, ingress: readonly object[], egress: readonly object[] = []) =>
  update({
    ports: [port],
    admin_state_up: true,
    ingress_firewall_policy_id: await policyOf(ingress),
    egress_firewall_policy_id: await policyOf(egress),
  });

async function probe(
  { guest }: { guest: Guest },
  to: PluggedGuest | string,
  port = 80,
): Promise<string> {
  const address = typeof to === 'string' ? to : addressOf(to.port);
  const { ok, out } = await guest.python(
    `import socket; socket.create_connection(("${address}",${port}),1.5)`,
  );
  return ok ? 'open' : (/refused|timed out/.exec(out)?.[0] ?? out);
}
const becomes = (expected: string, ...args: Parameters<typeof probe>) =>
  until(async () => expect(await probe(...args)).toBe(expected), soon);

const passesProtocol = (number: number) =>
  net.web.guest.receives(`ip proto ${number}`, () =>
    net.client.guest.python(
      `import socket,time; s=socket.socket(2,3,${number}); [(s.sendto(b"x"*20,("${addressOf(net.web.port)}",0)),time.sleep(.1)) for _ in range(10)]`,
    ),
  );

beforeAll(async () => {
  site = await openHosts('ff');
  net = await populate(site);
  for (const port of [81, 82, 9_000]) net.web.guest.serve(port, 'web');
  group = await net.make('fwaas/firewall_groups', 'firewall_group', {});
});
afterAll(() => site.close());

test('at a router interface the first matching rule decides, and replies pass', async () => {
  const { client, web, neighbor, interfaceId } = net;
  await becomes('open', net.client, net.web, 82);
  await enforce(interfaceId, [tcp(81, 'deny'), tcp(82, 'reject'), tcp('80:9000')]);
  await becomes('refused', client, web, 82);
  expect(await probe(client, web)).toBe('open');
  expect(await probe(client, web, 81)).toBe('timed out');
  expect(await probe(client, web, 9_000), 'closed by the security group').toBe('timed out');
  expect(await probe(neighbor, web, 81), 'not routed').toBe('open');
  expect(await probe(web, client), 'no egress policy').toBe('timed out');
  expect(await client.guest.reaches(addressOf(web.port))).toBe(false);
  expect(await passesProtocol(253)).toBe(false);
  await enforce(interfaceId, [], [allow]);
  await becomes('open', web, client);
  await becomes('timed out', client, web);
});

test('a rule without a protocol passes what the security group allows', async () => {
  await enforce(net.interfaceId, [{ ...allow, source_ip_address: '10.2.0.0/24' }]);
  await becomes('open', net.client, net.web);
  await until(async () => expect(await passesProtocol(253)).toBe(true), soon);
  expect(await passesProtocol(254)).toBe(false);
  await update({ admin_state_up: false });
  await becomes('timed out', net.client, net.web);
});

test('a multicast MAC is no way around the egress policy', async () => {
  await enforce(net.interfaceId, [allow]);
  await becomes('open', net.client, net.web);
  await net.web.guest.run('ip neigh replace 10.1.0.1 lladdr 01:00:5e:01:01:01 dev eth0');
  const isHeard = await net.client.guest.receives('tcp dst port 80', () =>
    probe(net.web, net.client),
  );
  await net.web.guest.run('ip neigh del 10.1.0.1 dev eth0');
  expect(isHeard).toBe(false);
});

test('at a port it filters neighbors too, by group, also without port security and in IPv6', async () => {
  const { neighbor, web } = net;
  const bare = await net.server('bare', 'a', 1, { port_security_enabled: false });
  const other = await net.server('six', 'a', 0, { port_security_enabled: false });
  await bare.guest.run('ip address add fd00::1/64 dev eth0 nodad');
  await other.guest.run('ip address add fd00::2/64 dev eth0 nodad');
  const friends = await net.make('fwaas/firewall_groups', 'firewall_group', {
    ports: [neighbor.port.id],
  });
  await enforce(bare.port.id, [
    { ...tcp(80), source_firewall_group_id: friends },
    { ...allow, ip_version: 6, protocol: 'icmp', source_ip_address: 'fd00::2' },
  ]);
  await becomes('timed out', web, bare);
  expect(await probe(neighbor, bare)).toBe('open');
  expect(await other.guest.reaches('fd00::1', 5)).toBe(true);
  expect(await probe(other, 'fd00::1')).toBe('timed out');
  expect((await bare.guest.run('busybox udhcpc -fnq -i eth0 -s /bin/true')).ok).toBe(true);
});

test('at a gateway it filters only external traffic', async () => {
  const { client, web, call } = net;
  const floatingip = { floating_network_id: net.external, port_id: web.port.id };
  const address = String(
    (await call('POST', 'floatingips', { floatingip })).floatingip?.floating_ip_address,
  );
  const outside = { guest: new Guest(site.hosts[0], site.lab.folder) };
  await becomes('open', outside, address, 81);
  const { ports } = await call(
    'GET',
    'ports?device_owner=network:router_gateway',
    undefined,
    admin,
  );
  await enforce(ports?.[0]?.id, [tcp(80)]);
  await becomes('timed out', outside, address, 81);
  expect(await probe(outside, address)).toBe('open');
  expect(await probe(client, web, 81)).toBe('open');
  expect(await web.guest.reaches('172.24.4.1')).toBe(false);
});

test('it filters a VLAN network, where hosts route with MACs of their own', async () => {
  site.created.v = await site.world.make(admin, 'networks', 'network', {
    project_id: 'aaaa',
    'provider:network_type': 'vlan',
    'provider:physical_network': 'physnet1',
    'provider:segmentation_id': 77,
  });
  await site.subnet(alice, 'v', '10.3.0.0/24');
  const port = await net.route('v subnet');
  const server = await net.server('vl', 'v', 1);
  await becomes('refused', net.client, server, 81);
  await enforce(port, [tcp(80)]);
  await becomes('timed out', net.client, server, 81);
  expect(await probe(net.client, server)).toBe('open');
  expect(await probe(server, net.client)).toBe('timed out');
  for (let count = 0; count < 3; count++) {
    const router = await net.make('routers', 'router', {});
    const port_id = await net.make('ports', 'port', { network_id: site.id('v') });
    await net.call('PUT', `routers/${router}/add_router_interface`, { port_id });
    expect(await probe(net.client, server, 81), 'with further routers').toBe('timed out');
  }
});

test('a policy of 100 rules adds a bounded number of flows', async () => {
  const flows = (): number =>
    Number(
      /flow_count=(\d+)/.exec(
        sh(`ovs-ofctl dump-aggregate unix:$(find ${site.lab.folder}/h1 -name 'pi-*.mgmt')`),
      )?.[1],
    );
  const before = flows();
  const rules = Array.from({ length: 98 }, (_, at) => ({
    ...tcp(100 + at * 601),
    source_ip_address: hash('md5', `${at}`, 'buffer').subarray(0, 4).join('.'),
    destination_ip_address: `10.1.0.${at}`,
    source_port: `${1_025 + at}:60000`,
  }));
  await enforce(net.interfaceId, [...rules, tcp(82, 'reject'), tcp(80)]);
  await becomes('refused', net.client, net.web, 82);
  expect(await probe(net.client, net.web)).toBe('open');
  expect(await probe(net.client, net.web, 701)).toBe('timed out');
  console.log(`100 rules: ${flows() - before} flows`);
  expect(flows() - before).toBeLessThan(20_000);
  expect(sh(`grep -rh --include='*.log' 'error parsing' ${site.lab.folder} || true`)).toBe('');
  await until(() => expect(site.world.networks.status().drift?.inSync).toBe(true), soon);
});
