/** Rendered rows, for cases in which OVN would silently accept a wrong row. */
import { expect, test } from 'vitest';
import type { Kind } from '../model/documents.ts';
import { mapOf, type Value, wireOf } from '../ovsdb/values.ts';
import { effectiveModel } from '../tenancy/effective-model.ts';
import type { Model } from './model.ts';
import { render } from './render.ts';
import type { RenderOptions } from './render-options.ts';

const options: RenderOptions = {
  chassis: [],
  dhcpLeaseS: 600,
  dnsDomain: '',
  dnsServers: ['1.1.1.1', '2606:4700:4700::1111'],
};

type Objects = Readonly<Partial<Record<Kind, readonly Readonly<Record<string, unknown>>[]>>>;

/** Tests give only the relevant fields; required ones are filled in. */
function rendered(objects: Objects) {
  const kinds: readonly Kind[] = [
    ...(['network', 'subnet', 'port', 'router', 'floatingip', 'port_forwarding'] as const),
    ...([
      'security_group',
      'security_group_rule',
      'address_group',
      'balancer',
      'function',
      'firewall_group',
    ] as const),
    ...(['qos_policy', 'qos_rule', 'trunk', 'rbac_policy'] as const),
  ];
  const always: Partial<Record<Kind, object>> = { network, subnet, port, router };
  const model = Object.fromEntries(
    kinds.map((kind) => [
      kind,
      new Map((objects[kind] ?? []).map((one) => [one.id, { ...always[kind], ...one }])),
    ]),
  ) as unknown as Model;
  const { rows, unrendered } = render(effectiveModel(model).model, options);
  expect(unrendered).toEqual([]);
  const held = (key: string, column: string): Value => {
    const value = rows.get(key)?.columns[column];
    if (value === undefined) throw new Error(`no ${column} of ${key}`);
    return value;
  };
  return {
    rows,
    held,
    optionsOf: (key: string, column = 'options') =>
      mapOf(wireOf(held(key, column), () => undefined)),
    of: (table: string) => [...rows.values()].filter((row) => row.table === table),
  };
}

const network = {
  name: '',
  mtu: 1_442,
  'router:external': false,
  dns_domain: '',
  qos_policy_id: null,
  'provider:network_type': 'geneve',
  'provider:segmentation_id': 1,
  vlan_transparent: null,
};
const subnet = {
  network_id: 'n',
  ip_version: 4,
  cidr: '10.0.0.0/24',
  gateway_ip: '10.0.0.1',
  enable_dhcp: true,
  dns_nameservers: [],
  host_routes: [],
  allocation_pools: [],
};
const port = {
  network_id: 'n',
  device_owner: 'compute:nova',
  device_id: 'server',
  admin_state_up: true,
  port_security_enabled: true,
  security_groups: [],
  allowed_address_pairs: [],
  extra_dhcp_opts: [],
  'binding:host_id': 'host',
  qos_policy_id: null,
  dns_name: '',
};
const router = { name: '', admin_state_up: true, routes: [], external_gateway_info: null };

const at = (address: string) => [{ subnet_id: 's', ip_address: address }];
const idle = { device_owner: '', device_id: '', 'binding:host_id': '' };

test("a port whose address is in others' allowed address pairs becomes a virtual port", () => {
  const pair = { allowed_address_pairs: [{ ip_address: '10.0.0.9' }] };
  const { held, optionsOf } = rendered({
    network: [{ id: 'n' }],
    subnet: [{ id: 's' }],
    port: [
      { id: 'b', mac_address: 'fa:16:3e:00:00:02', fixed_ips: at('10.0.0.6'), ...pair },
      { id: 'a', mac_address: 'fa:16:3e:00:00:01', fixed_ips: at('10.0.0.5'), ...pair },
      { id: 'vip', mac_address: 'fa:16:3e:00:00:09', fixed_ips: at('10.0.0.9'), ...idle },
      { id: 'idle', mac_address: 'fa:16:3e:00:00:08', fixed_ips: at('10.0.0.8'), ...idle },
      { id: 'sub', mac_address: 'fa:16:3e:00:00:07', fixed_ips: at('10.0.0.9'), ...idle },
    ],
    trunk: [
      {
        id: 't',
        port_id: 'a',
        admin_state_up: true,
        sub_ports: [{ port_id: 'sub', segmentation_id: 7 }],
      },
    ],
  });
  expect(held('port vip', 'type')).toBe('virtual');
  expect(optionsOf('port vip')).toEqual({ 'virtual-ip': '10.0.0.9', 'virtual-parents': 'a,b' });
  for (const id of ['a', 'b', 'idle', 'sub']) expect(held(`port ${id}`, 'type')).toBe('');
});

test('the same model gives the same rows, in whatever order it was read', () => {
  const leg = { device_owner: 'network:router_interface', device_id: 'r' };
  const six = { ip_version: 6, cidr: 'fd00::/64', gateway_ip: 'fd00::1', ipv6_ra_mode: 'slaac' };
  const group = { stateful: true, name: '' };
  const rule = { security_group_id: 'g', ethertype: 'IPv4', protocol: 'tcp', direction: 'ingress' };
  const open = { remote_group_id: null, remote_address_group_id: null, normalized_cidr: null };
  const ranged = (id: string, port_range_min: number) => ({
    id,
    ...rule,
    ...open,
    port_range_min,
    port_range_max: port_range_min,
  });
  const fixed = (subnet_id: string, ip_address: string) => ({ subnet_id, ip_address });
  const objects: Objects = {
    network: [{ id: 'n' }, { id: 'm' }, { id: 'out', 'router:external': true }],
    subnet: [
      { id: 's' },
      { id: 't', network_id: 'm', cidr: '10.0.1.0/24', gateway_ip: '10.0.1.1' },
      { id: 'six', network_id: 'm', ...six },
      { id: 'o', network_id: 'out', cidr: '172.24.4.0/24', gateway_ip: '172.24.4.1' },
    ],
    router: [{ id: 'r', gatewayPortId: 'up', external_gateway_info: { enable_snat: true } }],
    port: [
      {
        id: 'up',
        ...leg,
        device_owner: 'network:router_gateway',
        network_id: 'out',
        mac_address: '02::1',
        fixed_ips: [fixed('o', '172.24.4.2')],
      },
      { id: 'one', ...leg, mac_address: '02::2', fixed_ips: [fixed('s', '10.0.0.1')] },
      {
        id: 'two',
        ...leg,
        network_id: 'm',
        mac_address: '02::3',
        fixed_ips: [fixed('t', '10.0.1.1'), fixed('six', 'fd00::1')],
      },
      ...['a', 'b', 'c'].map((id, place) => ({
        id,
        mac_address: `02::a${place}`,
        fixed_ips: [fixed('s', `10.0.0.${5 + place}`)],
        security_groups: ['g'],
        dns_name: 'same',
        createdAtUs: 0,
        allowed_address_pairs: [{ ip_address: '10.0.0.9' }],
      })),
      { id: 'vip', mac_address: '02::9', fixed_ips: [fixed('s', '10.0.0.9')], ...idle },
    ],
    floatingip: [
      {
        id: 'f',
        router_id: 'r',
        floating_ip_address: '172.24.4.9',
        port_id: 'a',
        fixed_ip_address: '10.0.0.5',
        qos_policy_id: null,
      },
    ],
    security_group: [{ id: 'g', ...group }],
    security_group_rule: [ranged('http', 80), ranged('https', 443)],
  };
  const backwards = Object.fromEntries(
    Object.entries(objects).map(([kind, some]) => [kind, some.toReversed()]),
  );
  /** OVN's sets have no order. */
  const sortedRows = (from: Objects) =>
    [...rendered(from).rows.values()]
      .map((row) =>
        JSON.stringify(row, (_, value) => (Array.isArray(value) ? value.sort() : value)),
      )
      .sort();
  expect(sortedRows(objects).length).toBeGreaterThan(30);
  expect(sortedRows(backwards)).toEqual(sortedRows(objects));
});

test('frames for an additional MAC reach every port that may use it', () => {
  const pair = (mac_address: string) => ({
    allowed_address_pairs: [{ ip_address: '10.0.0.9', mac_address }],
  });
  const { held } = rendered({
    network: [{ id: 'n' }],
    port: [
      { id: 'a', mac_address: '02::1', fixed_ips: at('10.0.0.5'), ...pair('00:00:5e:00:01:07') },
      { id: 'b', mac_address: '02::2', fixed_ips: at('10.0.0.6'), ...pair('00:00:5e:00:01:07') },
      { id: 'c', mac_address: '02::3', fixed_ips: at('10.0.0.7'), ...pair('00:00:5e:00:01:08') },
    ],
  });
  expect(held('port a', 'addresses')).toEqual({ set: ['02::1 10.0.0.5', 'unknown'] });
  expect(held('port b', 'addresses')).toEqual({ set: ['02::2 10.0.0.6', 'unknown'] });
  expect(held('port c', 'addresses')).toEqual({ set: ['02::3 10.0.0.7', '00:00:5e:00:01:08'] });
});

test('a VLAN-transparent network passes tagged frames', () => {
  const { optionsOf } = rendered({ network: [{ id: 'n', vlan_transparent: true }, { id: 'm' }] });
  expect(optionsOf('network n', 'other_config')).toMatchObject({ 'vlan-passthru': 'true' });
  expect(optionsOf('network m', 'other_config')).toMatchObject({ 'vlan-passthru': 'false' });
});

test("DSCP mark and rate share a row, and a floating IP inherits its router's rules", () => {
  const rules = [
    { id: 'mark', policyId: 'both', type: 'dscp_marking', dscp_mark: 26 },
    { id: 'out', policyId: 'both', type: 'bandwidth_limit', direction: 'egress', max_kbps: 1_000 },
    { id: 'in', policyId: 'slow', type: 'bandwidth_limit', direction: 'ingress', max_kbps: 10 },
    { id: 'up', policyId: 'slow', type: 'bandwidth_limit', direction: 'egress', max_kbps: 20 },
  ];
  const gateway = { device_owner: 'network:router_gateway', device_id: 'r', network_id: 'n' };
  const { of } = rendered({
    network: [{ id: 'n' }],
    router: [{ id: 'r', gatewayPortId: 'g', external_gateway_info: { qos_policy_id: 'both' } }],
    floatingip: [
      {
        id: 'f',
        router_id: 'r',
        floating_ip_address: '172.24.4.9',
        port_id: 'p',
        fixed_ip_address: '10.0.0.5',
        qos_policy_id: 'slow',
      },
    ],
    port: [
      { id: 'p', mac_address: '02::1', fixed_ips: at('10.0.0.5'), qos_policy_id: 'both' },
      { id: 'g', mac_address: '02::2', fixed_ips: [], ...gateway },
    ],
    qos_rule: rules,
  });
  const both = { action: { map: { dscp: 26 } }, bandwidth: { map: { rate: 1_000, burst: 800 } } };
  const found = Object.fromEntries(of('QoS').map(({ key, columns }) => [key, columns]));
  expect(found).toMatchObject({
    'qos egress p': { ...both, match: 'inport == "p" && ip' },
    'qos egress r': both,
    'qos egress f': { ...both, bandwidth: { map: { rate: 20, burst: 16 } } },
    'qos ingress f': { action: { map: {} }, bandwidth: { map: { rate: 10, burst: 8 } } },
  });
  expect(Object.keys(found)).toHaveLength(4);
});

test("a network's QoS policy limits functions and gateways, but no router interface", () => {
  const owners = ['function', 'dhcp', 'router_gateway', 'router_interface', 'distributed'];
  const { of } = rendered({
    network: [{ id: 'n', qos_policy_id: 'slow' }],
    router: [{ id: 'r', gatewayPortId: 'router_gateway' }],
    port: owners.map((id) => ({
      id,
      device_owner: `network:${id}`,
      device_id: 'r',
      mac_address: '02::1',
      fixed_ips: [],
    })),
    qos_rule: [{ id: 'up', policyId: 'slow', type: 'bandwidth_limit', max_kbps: 20 }],
  });
  expect(of('QoS').map(({ key }) => key.replace('qos egress ', ''))).toEqual([
    'function',
    'dhcp',
    'r',
  ]);
});

test('a disabled network disables its ports', () => {
  const own = { mac_address: '02::1', fixed_ips: [] };
  const { held } = rendered({
    network: [{ id: 'n', admin_state_up: false }, { id: 'm' }],
    port: [
      { id: 'off', ...own },
      { id: 'on', ...own, network_id: 'm' },
    ],
  });
  expect([held('port off', 'enabled'), held('port on', 'enabled')]).toEqual([false, true]);
});

test('a gateway with two addresses of one subnet has one default route', () => {
  const leg = { device_owner: 'network:router_gateway', device_id: 'r', mac_address: '02::2' };
  const { held } = rendered({
    network: [{ id: 'n' }],
    subnet: [{ id: 's' }],
    router: [{ id: 'r', gatewayPortId: 'g' }],
    port: [{ id: 'g', ...leg, fixed_ips: [...at('10.0.0.5'), ...at('10.0.0.6')] }],
  });
  expect(held('router r', 'static_routes')).toEqual({ refs: ['default r s'] });
  expect(held('leg g', 'networks')).toEqual({ set: ['10.0.0.5/24', '10.0.0.6/24'] });
});

test("name servers match the subnet's IP version, and can be disabled", () => {
  const six = { ip_version: 6, cidr: 'fd00::/64', gateway_ip: 'fd00::1' };
  const { optionsOf } = rendered({
    network: [{ id: 'n' }],
    subnet: [
      { id: 'four' },
      { id: 'six', ...six },
      { id: 'none', dns_nameservers: ['0.0.0.0'] },
      { id: 'none6', ...six, dns_nameservers: ['::'] },
      { id: 'mixed', dns_nameservers: ['9.9.9.9', '2620:fe::fe'] },
    ],
  });
  const servers = ['four', 'six', 'none', 'none6', 'mixed'].map(
    (id) => optionsOf(`dhcp ${id}`).dns_server,
  );
  expect(servers).toEqual([
    '{1.1.1.1}',
    '{2606:4700:4700::1111}',
    undefined,
    undefined,
    '{9.9.9.9}',
  ]);
});

test("extra DHCP options are rendered under OVN's names", () => {
  const option = (opt_name: string, opt_value: string) => ({ opt_name, opt_value, ip_version: 4 });
  const own = { mac_address: '02::1', fixed_ips: at('10.0.0.5') };
  const { optionsOf, held } = rendered({
    network: [{ id: 'n' }],
    subnet: [{ id: 's' }],
    port: [
      {
        id: 'p',
        ...own,
        extra_dhcp_opts: [
          option('67', 'http://boot.example/a?b=c&d'),
          option('tag:!ipxe,bootfile-name', 'undionly.kpxe'),
          option('server-ip-address', '10.0.0.3'),
          option('150', '10.0.0.4'),
          option('T1', '300'),
          option('domain-search', 'a.example,b.example'),
          option('ip-forward-enable', '1'),
        ],
      },
      { id: 'off', ...own, extra_dhcp_opts: [option('dhcp_disabled', 'True')] },
    ],
  });
  expect(optionsOf('dhcp s p')).toMatchObject({
    bootfile_name: '"http://boot.example/a?b=c&d"',
    bootfile_name_alt: '"undionly.kpxe"',
    next_server: '10.0.0.3',
    tftp_server_address: '10.0.0.4',
    T1: '300',
    domain_search_list: '"a.example,b.example"',
    ip_forward_enable: '1',
  });
  expect(held('port off', 'dhcpv4_options')).toEqual({ set: [] });
});
