/** Virtual IPs, VLAN transparency and DHCP options, on real OVN with two hosts. */
// @covers cloud/network/ovn cloud/network/addresses
// @needs root networks busybox python3 tcpdump iputils-ping
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { arp, ethernet, tagged } from '../../../cloud/network/testing/frames.ts';
import { readOverTcp, sh } from '../../../cloud/network/testing/lab.ts';
import { admin, alice } from '../../../cloud/network/testing/test-network.ts';
import { type PluggedGuest, TwoHosts } from '../../../cloud/network/testing/two-hosts.ts';

let cloud: TwoHosts;
let external = '';
let group = '';
/** The MAC of keepalived's VRRP group 7 with `use_vmac`. */
const groupMac = '00:00:5e:00:01:07';
const everyMac = 'ff:ff:ff:ff:ff:ff';

beforeAll(async () => {
  cloud = await TwoHosts.open(`m${process.pid.toString(36)}`);
  const { world } = cloud;
  await cloud.network(alice, 'in', '10.1.0.0/24');
  const listed = await world.call(alice, 'GET', '/v2.0/networks?router:external=true');
  external = String(listed.json.networks?.[0]?.id);
  const router = await world.make(alice, 'routers', 'router', {
    external_gateway_info: { network_id: external },
  });
  await world.call(alice, 'PUT', `/v2.0/routers/${router.id}/add_router_interface`, {
    subnet_id: cloud.id('in subnet'),
  });
  group = String(
    (await world.make(alice, 'security-groups', 'security_group', { name: 'web' })).id,
  );
  await world.make(alice, 'security-group-rules', 'security_group_rule', {
    security_group_id: group,
    direction: 'ingress',
    protocol: 'tcp',
    port_range_min: 80,
    port_range_max: 80,
  });
});
afterAll(() => cloud?.close());

const server = async (name: string, at: 0 | 1, values: object = {}): Promise<PluggedGuest> => {
  const plugged = await cloud.server(alice, name, 'in', cloud.hosts[at], {
    security_groups: [group],
    ...values,
  });
  await plugged.guest.lease();
  return plugged;
};

/** The port that reserves the virtual IP. */
async function keeper() {
  const port = await cloud.world.make(alice, 'ports', 'port', {
    network_id: cloud.id('in'),
    security_groups: [group],
  });
  const [fixed] = port.fixed_ips as unknown as { ip_address: string }[];
  return { id: String(port.id), address: fixed?.ip_address ?? '' };
}

test('a virtual IP reaches its current holder, directly and through its floating IP', async () => {
  const { world, hosts } = cloud;
  const { id, address } = await keeper();
  const pairs = { allowed_address_pairs: [{ ip_address: address }] };
  const members = [await server('one', 0, pairs), await server('two', 1, pairs)] as const;
  const client = await server('client', 1);
  const floating = await world.make(alice, 'floatingips', 'floatingip', {
    floating_network_id: external,
    port_id: id,
  });
  for (const [at, { guest }] of members.entries()) guest.serve(80, `member${at}`);
  const inside = `ip netns exec ${client.guest.namespace}`;
  const outside = `ip netns exec ${hosts[0]}`;

  // Simulates a failover: the new holder sends a gratuitous ARP, as keepalived does.
  for (const at of [0, 1] as const) {
    const [holder, other] = [members[at], members[1 - at]];
    await other?.guest.run(`ip address delete ${address}/24 dev eth0`);
    await holder.guest.run(`ip address add ${address}/24 dev eth0`);
    const mac = holder.port.macAddress;
    const says = { mac, ip: address };
    // Repeated, as by keepalived, because a frame may be lost.
    const announce = () =>
      holder.guest.forge(arp({ fromMac: mac, toMac: everyMac }, 1, says, address));
    for (const [from, to] of [
      [inside, address],
      [outside, String(floating.floating_ip_address)],
    ] as const)
      await until(async () => {
        await announce();
        return Boolean((await readOverTcp(from, to, 80))?.startsWith(`member${at} `));
      });
  }
});

test('a virtual IP with its own MAC reaches the port that holds both', async () => {
  const { address } = await keeper();
  // Requests arrive at the group's MAC; replies leave with the port's own MAC.
  const pairs = {
    allowed_address_pairs: [
      { ip_address: address, mac_address: groupMac },
      { ip_address: address },
    ],
  };
  const members = [await server('three', 0, pairs), await server('four', 1, pairs)] as const;
  const client = await server('asks', 0);
  await client.guest.run(`ip neighbour replace ${address} lladdr ${groupMac} dev eth0`);
  for (const [at, { guest }] of members.entries()) {
    guest.serve(80, `member${at}`);
    await members[1 - at]?.guest.run('ip link delete vrrp');
    sh(`ip -n ${guest.namespace} link add link eth0 name vrrp address ${groupMac} type macvlan`);
    sh(`ip -n ${guest.namespace} address add ${address}/32 dev vrrp`);
    sh(`ip -n ${guest.namespace} link set vrrp up`);
    await until(async () => {
      await guest.forge(
        arp({ fromMac: groupMac, toMac: everyMac }, 1, { mac: groupMac, ip: address }, address),
      );
      const answer = await readOverTcp(`ip netns exec ${client.guest.namespace}`, address, 80);
      return Boolean(answer?.startsWith(`member${at} `));
    });
  }
});

test('only a VLAN-transparent network carries tagged frames between hosts', async () => {
  const { world, hosts } = cloud;
  const open = { port_security_enabled: false, security_groups: [] };
  for (const [name, vlan_transparent] of [
    ['clear', true],
    ['opaque', false],
  ] as const) {
    const network = { name, project_id: 'aaaa', vlan_transparent };
    cloud.created[name] = await world.make(admin, 'networks', 'network', network);
    await cloud.subnet(alice, name, '10.5.0.0/24');
    const near = await cloud.server(alice, `${name}1`, name, hosts[0], open);
    const far = await cloud.server(alice, `${name}2`, name, hosts[1], open);
    const ends = { fromMac: near.port.macAddress, toMac: far.port.macAddress };
    const frame = ethernet(ends, '0800', '45'.padEnd(100, '0'));
    const heard = await far.guest.record();
    await until(async () => {
      await near.guest.forge(frame);
      return heard(frame);
    });
    const withTag = tagged(frame, '8100', 5);
    // A later frame shows that the tagged one was dropped, not delayed. Any may be lost once.
    const last = ethernet(ends, '0800', '46'.padEnd(100, '0'));
    let times = 0;
    await until(async () => {
      await near.guest.forge(withTag, last);
      times += 1;
      return heard(last) && (heard(withTag) || (!vlan_transparent && times > 3));
    });
    expect(heard(withTag)).toBe(vlan_transparent);
  }
});

test('extra DHCP options reach the guest', async () => {
  const options = {
    'bootfile-name': 'http://10.1.0.9/boot',
    'server-ip-address': '10.1.0.9',
    'tftp-server': '10.1.0.8',
    'ntp-server': '10.1.0.7',
    'domain-search': 'one.example,two.example',
    'lease-time': '7200',
  };
  const { guest } = await server('booted', 0, {
    extra_dhcp_opts: Object.entries(options).map(([opt_name, opt_value]) => ({
      opt_name,
      opt_value,
      ip_version: 4,
    })),
  });
  const lease = await guest.lease();
  expect(lease).toMatchObject({
    bootfile: 'http://10.1.0.9/boot',
    siaddr: '10.1.0.9',
    tftp: '10.1.0.8',
    ntpsrv: '10.1.0.7',
    search: 'one.example two.example',
    lease: '7200',
  });
});
