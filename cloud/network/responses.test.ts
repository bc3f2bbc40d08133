/** Response details and request variants that Neutron clients rely on. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { dhcpOption } from './ovn/dhcp-options.ts';
import {
  admin,
  alice,
  type Json,
  openTestNetwork,
  type TestNetwork,
} from './testing/test-network.ts';

let world: TestNetwork;
let net: Json;
let subnet: Json;
const call = (...args: Parameters<TestNetwork['call']>) => world.call(...args);
const make = (...args: Parameters<TestNetwork['make']>) => world.make(...args);
const typeOf = (json: Json) => String(json.NeutronError?.type);

beforeAll(async () => {
  world = await openTestNetwork('sqlite', { limitMax: 3 });
  net = await make(alice, 'networks', 'network', { name: 'red' });
  const cidr = '10.0.0.0/28';
  subnet = await make(alice, 'subnets', 'subnet', { network_id: net.id, ip_version: 4, cidr });
});
afterAll(() => world.close());

test('a port can have several distinct addresses of one subnet, sorted as text', async () => {
  const both = [{ subnet_id: subnet.id }, { subnet_id: subnet.id }];
  const port = await make(alice, 'ports', 'port', { network_id: net.id, fixed_ips: both });
  const addresses = (port.fixed_ips as unknown as Json[]).map((one) => one.ip_address);
  expect(new Set(addresses).size).toBe(2);
  const same = Array.from({ length: 2 }, () => ({ ip_address: '10.0.0.9' }));
  const path = `/v2.0/ports/${port.id}`;
  const refused = await call(alice, 'PUT', path, { port: { fixed_ips: same } });
  expect([refused.status, String(refused.json.NeutronError?.message)]).toEqual([
    400,
    expect.stringContaining("Duplicate IP address '10.0.0.9'"),
  ]);
  const pairs = [
    { ip_address: '10.0.0.9' },
    { ip_address: '10.0.0.10', mac_address: '00:00:5e:00:01:07' },
  ];
  const { json } = await call(alice, 'PUT', path, { port: { allowed_address_pairs: pairs } });
  expect(json.port?.allowed_address_pairs).toEqual([
    { ip_address: '10.0.0.9', mac_address: port.mac_address },
    pairs[1],
  ]);
  const exact = ['10.0.0.9', '10.0.0.10'].map((ip_address) => ({ ip_address }));
  const moved = await call(alice, 'PUT', path, { port: { fixed_ips: exact } });
  expect(moved.json.port?.fixed_ips).toMatchObject([...exact].reverse());
  expect((await call(alice, 'DELETE', path)).status).toBe(204);
});

test('a network lists no DHCP agents, because OVN serves DHCP on each host', async () => {
  const of = (id: unknown) => call(admin, 'GET', `/v2.0/networks/${id}/dhcp-agents`);
  expect(await of(net.id)).toMatchObject({ status: 200, json: { agents: [] } });
  expect((await of('00000000-0000-4000-8000-000000000000')).status).toBe(404);
});

test('a security group rejects a duplicate rule in any spelling', async () => {
  const group = await make(alice, 'security-groups', 'security_group', { name: 'rules' });
  const rule = async (words: object) => {
    const spec = { security_group_id: group.id, direction: 'ingress', ...words };
    const { status, json } = await call(alice, 'POST', '/v2.0/security-group-rules', {
      security_group_rule: spec,
    });
    return status === 201 ? status : typeOf(json);
  };
  const ssh = { protocol: 'tcp', port_range_min: 22, port_range_max: 22 };
  const exists = 'SecurityGroupRuleExists';
  for (const [words, expected] of [
    [ssh, 201],
    [{ ...ssh, remote_ip_prefix: '0.0.0.0/0' }, exists],
    [{ ...ssh, protocol: '6' }, exists],
    [{ ...ssh, remote_ip_prefix: '10.1.2.3/8' }, 201],
    [{ ...ssh, remote_ip_prefix: '10.0.0.0/8' }, exists],
    [{ ...ssh, direction: 'egress' }, 201],
    [{ direction: 'egress', ethertype: 'IPv6', remote_ip_prefix: '::/0' }, exists],
    [{ protocol: 'udp' }, 201],
    [{ protocol: 'udp', port_range_min: 1, port_range_max: 65_535 }, exists],
    [{ ethertype: 'IPv6', protocol: 'icmp' }, 201],
    [{ ethertype: 'IPv6', protocol: 'ipv6-icmp' }, exists],
    [{ protocol: 'icmp', port_range_min: 8 }, 201],
    [{ protocol: 'icmp', port_range_min: 8, port_range_max: 0 }, 201],
    [{ ...ssh, port_range_min: 0 }, 'SecurityGroupInvalidPortValue'],
    [{ ...ssh, port_range_min: 23 }, 'SecurityGroupInvalidPortRange'],
  ] as const)
    expect([words, await rule(words)]).toEqual([words, expected]);
});

test.each([
  ['IPv6', 'icmp', 'ipv6-icmp'],
  ['IPv6', 'icmpv6', 'ipv6-icmp'],
  ['IPv6', '1', '58'],
  ['IPv4', 'icmp', 'icmp'],
])('an %s rule for protocol %s is stored as %s', async (ethertype, protocol, stored) => {
  const group = await make(alice, 'security-groups', 'security_group', { name: protocol });
  const rule = { security_group_id: group.id, direction: 'ingress', ethertype, protocol };
  const { id } = await make(alice, 'security-group-rules', 'security_group_rule', rule);
  const { json } = await call(alice, 'GET', `/v2.0/security-group-rules/${id}`);
  expect(json.security_group_rule?.protocol).toBe(stored);
});

test.each([
  ['server-ip-address', '2015::badd'],
  ['dns-server', '192.0.2.1,fd00::1'],
  ['classless-static-route', 'fd00::/64,192.0.2.1'],
  ['domain-search', 'a.test b.test'],
  ['67', 'boot\\x64\\loader.efi'],
  ['interface-color', 'red'],
])('the DHCP option %s=%s is stored and not sent', async (opt_name, opt_value) => {
  const extra_dhcp_opts = [{ opt_name, opt_value }];
  const port = await make(alice, 'ports', 'port', { network_id: net.id, extra_dhcp_opts });
  expect(port).toMatchObject({ extra_dhcp_opts });
  expect(dhcpOption(4, opt_name, opt_value)).toBeUndefined();
  await call(alice, 'DELETE', `/v2.0/ports/${port.id}`);
});

test('a mistyped value of a basic DHCP option is refused by name', async () => {
  const port = { network_id: net.id, extra_dhcp_opts: [{ opt_name: 'mtu', opt_value: 'big' }] };
  const { json } = await call(alice, 'POST', '/v2.0/ports', { port });
  expect(json.NeutronError?.message).toContain("'big' is not a valid value of the DHCP option mtu");
});

test("booleans have all of Neutron's spellings", async () => {
  const network = { admin_state_up: 'No', port_security_enabled: 'on' };
  expect(await make(alice, 'networks', 'network', network)).toMatchObject({
    admin_state_up: false,
    port_security_enabled: true,
  });
});

test('a listing truncated at the page limit links to the next page', async () => {
  const names = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7'];
  for (const name of names) await make(alice, 'address-groups', 'address_group', { name });
  const seen: unknown[] = [];
  let path: string | undefined = '/v2.0/address-groups';
  for (let pages = 0; path !== undefined && pages < 5; pages++) {
    const { json } = await call(alice, 'GET', path);
    const groups = json.address_groups as unknown as Json[];
    expect(groups.length).toBeLessThanOrEqual(3);
    seen.push(...groups.map((group) => group.name));
    const links = (json.address_groups_links ?? []) as unknown as { rel: string; href: string }[];
    const next = links.find(({ rel }) => rel === 'next');
    path = next?.href.slice(world.url.length);
  }
  expect(seen.sort()).toEqual(names);
  const few = await call(alice, 'GET', '/v2.0/address-groups?name=n1');
  expect(few.json).not.toHaveProperty('address_groups_links');
  const part = await call(alice, 'GET', '/v2.0/address-groups?name~=N1');
  expect(part.json.address_groups).toMatchObject([{ name: 'n1' }]);
  expect((await call(alice, 'GET', '/v2.0/address-groups?colour~=x')).status).toBe(400);
});

test('port filters require all fixed_ips conditions, and match a MAC in any spelling', async () => {
  const [one, other] = [
    await make(alice, 'ports', 'port', { network_id: net.id, name: 'one' }),
    await make(alice, 'ports', 'port', { network_id: net.id, name: 'other' }),
  ];
  const found = async (query: string) =>
    ((await call(alice, 'GET', `/v2.0/ports?${query}`)).json.ports as unknown as Json[]).map(
      ({ name }) => name,
    );
  const { ip_address } = (one.fixed_ips as unknown as Json[])[0] ?? {};
  const at = `fixed_ips=subnet_id%3D${subnet.id}&fixed_ips=ip_address%3D${ip_address}`;
  expect(await found(at)).toEqual(['one']);
  const mac = encodeURIComponent(String(other.mac_address).toUpperCase());
  expect(await found(`mac_address=${mac}`)).toEqual(['other']);
});

test("provider attributes are immutable, except an unused network's segmentation ID", async () => {
  const one = await make(admin, 'networks', 'network', { name: 'carried' });
  const change = async (network: object) => {
    const { status, json } = await call(admin, 'PUT', `/v2.0/networks/${one.id}`, { network });
    return status === 200 ? json.network?.['provider:segmentation_id'] : typeOf(json);
  };
  const type = one['provider:network_type'];
  expect(await change({ 'provider:network_type': 'vlan' })).toBe('InvalidInput');
  expect(await change({ 'provider:physical_network': 'p' })).toBe('InvalidInput');
  expect(await change({ 'provider:network_type': type, 'provider:segmentation_id': 777 })).toBe(
    777,
  );
  // The previous segmentation ID is free again.
  const again = { 'provider:network_type': type };
  const number = one['provider:segmentation_id'];
  const spec = { name: 'next', ...again, 'provider:segmentation_id': number };
  expect(await make(admin, 'networks', 'network', spec)).toMatchObject({ name: 'next' });
  expect(await change({ 'provider:segmentation_id': number })).toBe('TunnelIdInUse');
});
