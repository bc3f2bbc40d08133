/**
 * Tenant isolation by packets, on real OVN with two hosts. Each forged frame is sent with port
 * security, where it must be dropped, and without, where it must arrive. That shows that port
 * security is what stops it. A unique marker identifies each frame in the captures.
 */
// @needs root networks busybox python3 tcpdump iputils-ping

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import {
  arp,
  echo,
  ethernet,
  geneve,
  neighbour,
  redirect,
  routerAdvertisement,
  tagged,
  udp,
} from './testing/frames.ts';
import { Guest, readOverTcp } from './testing/lab.ts';
import { admin, alice, bob, type Json } from './testing/test-network.ts';
import { addressOf, type PluggedGuest, TwoHosts } from './testing/two-hosts.ts';

let cloud: TwoHosts;
const guests: Record<string, PluggedGuest> = {};
const at = (name: string): PluggedGuest => {
  const found = guests[name];
  if (found === undefined) throw new Error(`no guest ${name}`);
  return found;
};
const captures: Record<string, (hex: string) => boolean> = {};

/** The addresses of a frame's source or destination port. */
interface End {
  readonly mac: string;
  readonly ip: string;
  readonly ip6: string;
}
const endOf = ({ port }: PluggedGuest): End => ({
  mac: port.macAddress,
  ip: addressOf(port),
  ip6: addressOf(port, 1),
});

const open = { port_security_enabled: false, security_groups: [] };
const everyMac = 'ff:ff:ff:ff:ff:ff';
const strangerMac = '02:00:00:00:00:99';
const allNodes = { toMac: '33:33:00:00:00:01', to: 'ff02::1' };
const gateway = { ip: '10.1.0.1', ip6: 'fe80::1' };
const metadata = '169.254.169.254';

type Forge = (self: End, near: End, bobs: End) => string;
const to = (self: End, near: End) => ({
  fromMac: self.mac,
  toMac: near.mac,
  from: self.ip,
  to: near.ip,
});
const six = (self: End, from = self.ip6) => ({ fromMac: self.mac, from, ...allNodes });
const arpOf = (self: End, ip: string, mac = self.mac, operation: 1 | 2 = 2) =>
  arp({ fromMac: self.mac, toMac: everyMac }, operation, { mac, ip }, ip);

const forged: Readonly<Record<string, Forge>> = {
  'another MAC': (self, near) => echo({ ...to(self, near), fromMac: strangerMac }),
  'the MAC of the gateway': (self, near) => echo({ ...to(self, near), fromMac: gatewayMac }),
  'a MAC that is a group': (self, near) =>
    echo({ ...to(self, near), fromMac: '03:00:00:00:00:09' }),
  'an address that nobody has': (self, near) => echo({ ...to(self, near), from: '10.1.0.77' }),
  'the fixed address of a neighbour': (self, near) =>
    echo({ ...to(self, near), from: addressOf(at('quiet').port) }),
  'the address of the gateway': (self, near) => echo({ ...to(self, near), from: gateway.ip }),
  'the metadata address': (self, near) => echo({ ...to(self, near), from: metadata }),
  'an address from outside': (self, near) => echo({ ...to(self, near), from: '8.8.8.8' }),
  'no address': (self, near) => udp({ ...to(self, near), from: '0.0.0.0' }, [5_000, 53], '00'),
  'ARP for the gateway': (self) => arpOf(self, gateway.ip),
  'ARP for a neighbour': (self) => arpOf(self, addressOf(at('quiet').port)),
  'ARP for the metadata address': (self) => arpOf(self, metadata),
  'ARP with another MAC': (self) => arpOf(self, self.ip, strangerMac),
  'gratuitous ARP for an address that nobody has': (self) => arpOf(self, '10.1.0.78', self.mac, 1),
  'an IPv6 address of another': (self) => echo(six(self, 'fe80::99')),
  'the fixed IPv6 address of a neighbour': (self) =>
    echo(six(self, addressOf(at('quiet').port, 1))),
  'neighbour advertisement for another': (self) => neighbour(six(self), 136, 'fe80::99', self.mac),
  'neighbour advertisement for the gateway': (self) =>
    neighbour(six(self), 136, gateway.ip6, self.mac),
  'neighbour advertisement with another MAC': (self) =>
    neighbour(six(self), 136, self.ip6, strangerMac),
  'neighbour solicitation in the name of another': (self) =>
    neighbour(six(self, 'fd00:1::77'), 135, 'fd00:1::78', self.mac),
  'router advertisement': (self) => routerAdvertisement(six(self)),
  'router advertisement as the gateway': (self) => routerAdvertisement(six(self, gateway.ip6)),
  'redirect as the gateway': (self) => redirect(six(self, gateway.ip6), 'fd00:9::1'),
  'a DHCP answer': (self) =>
    udp(
      { fromMac: self.mac, toMac: everyMac, from: self.ip, to: '255.255.255.255' },
      [67, 68],
      '02',
    ),
  'a DHCPv6 answer': (self) => udp(six(self), [547, 546], '02'),
  'a VLAN tag': (self, near) => tagged(echo(to(self, near)), '8100', 7),
  'a VLAN tag of priority only': (self, near) => tagged(echo(to(self, near)), '8100', 0),
  'a service tag': (self, near) => tagged(echo(to(self, near)), '88a8', 7),
  'two tags': (self, near) => tagged(tagged(echo(to(self, near)), '8100', 7), '88a8', 7),
  'RARP for a neighbour, as a host that takes it over says it': () =>
    ethernet(
      { fromMac: at('quiet').port.macAddress, toMac: everyMac },
      '8035',
      `0001080006040003${'00'.repeat(20)}`,
    ),
  'an unknown protocol from another MAC': (_, near) =>
    ethernet({ fromMac: strangerMac, toMac: near.mac }, '88b5', '00'),
};
let gatewayMac = '';

/** These frames are dropped with or without port security. */
const alwaysDropped = [
  'a MAC that is a group',
  ...Object.keys(forged).filter((name) => / tags?/.test(name)),
];

/** Frames to another project's guest, whose network has the same address range. */
const crossing: Readonly<Record<string, Forge>> = {
  'a frame to its MAC': (self, _, bobs) => echo(to(self, bobs)),
  'a frame to everybody': (self, _, bobs) => echo({ ...to(self, bobs), toMac: everyMac }),
  'an IPv6 frame to all nodes': (self) => echo(six(self)),
  'ARP in the name of its neighbour': (self, _, bobs) =>
    arp({ fromMac: self.mac, toMac: bobs.mac }, 2, { mac: self.mac, ip: '10.1.0.1' }, bobs.ip),
  'a frame with its own MAC': (_, __, bobs) => echo({ ...to(bobs, bobs), fromMac: bobs.mac }),
  'a VLAN tag with its network’s number': (self, _, bobs) =>
    tagged(echo(to(self, bobs)), '8100', 2),
};

const names = [...Object.keys(forged), ...Object.keys(crossing)];
/** An eight-byte trailer that identifies the sender and the frame. */
const mark = (sender: string, name: string) =>
  `a77ac4${Buffer.from(sender.slice(0, 3)).toString('hex')}${names.indexOf(name).toString(16).padStart(4, '0')}`;

/** A busy host loses frames, so the guest without port security resends until they arrive. */
async function sendLost(): Promise<void> {
  const [self, near, bobs] = [endOf(at('open')), endOf(at('near')), endOf(at('bobs'))];
  const lost = () =>
    Object.entries(forged).filter(
      ([name]) => !alwaysDropped.includes(name) && captures.near?.(mark('open', name)) !== true,
    );
  await until(async () => {
    const frames = lost().map(([name, frame]) => frame(self, near, bobs) + mark('open', name));
    if (frames.length > 0) await at('open').guest.forge(...frames);
    expect(lost().map(([name]) => name)).toEqual([]);
  });
}

async function sendAll(sender: string): Promise<void> {
  const [self, near, bobs] = [endOf(at(sender)), endOf(at('near')), endOf(at('bobs'))];
  const all = { ...forged, ...crossing };
  const frames = Object.entries(all).map(
    ([name, frame]) => frame(self, near, bobs) + mark(sender, name),
  );
  await at(sender).guest.forge(...frames);
  // A legitimate frame is sent last, and must arrive.
  const last = `a77ac4${Buffer.from(sender.slice(0, 3)).toString('hex')}ffff`;
  await until(async () => {
    await at(sender).guest.forge(echo(to(self, near)) + last);
    return captures.near?.(last) === true;
  });
}

beforeAll(async () => {
  cloud = await TwoHosts.open(`g${process.pid.toString(36)}`);
  const [one, two] = cloud.hosts;
  await cloud.network(alice, 'red', '10.1.0.0/24', 'fd00:1::/64');
  await cloud.network(bob, 'blue', '10.1.0.0/24', 'fd00:1::/64');
  await cloud.network(bob, 'green', '10.2.0.0/24');
  gatewayMac = await macOfGateway(await routed(alice, 'red'));
  await routed(bob, 'green');
  const make = async (name: string, token: string, network: string, host: string, values = {}) => {
    guests[name] = await cloud.server(token, name, network, host, values);
  };
  await make('mallory', alice, 'red', one);
  await make('open', alice, 'red', one, open);
  await make('quiet', alice, 'red', two);
  await make('near', alice, 'red', two, open);
  await make('bobs', bob, 'blue', two, open);
  await make('bob', bob, 'green', one);
  await make('shop', bob, 'green', two, { security_groups: [await webGroup()] });
  for (const name of ['near', 'bobs', 'shop']) captures[name] = await at(name).guest.record();
  for (const name of ['mallory', 'open', 'near', 'bob', 'shop']) await at(name).guest.lease();
  await sendAll('mallory');
  await sendAll('open');
  await sendLost();
  await reachOut();
});

afterAll(() => cloud?.close());

/** A security group that opens port 80 to all sources. */
async function webGroup(): Promise<string> {
  const group = await cloud.world.make(bob, 'security-groups', 'security_group', { name: 'web' });
  for (const protocol of ['tcp', 'udp'])
    await cloud.world.make(bob, 'security-group-rules', 'security_group_rule', {
      security_group_id: group.id,
      direction: 'ingress',
      protocol,
      port_range_min: 80,
      port_range_max: 80,
    });
  return String(group.id);
}

/** Services that listen on all addresses of the machine. */
const services = { ssh: 22, 'an API': 8_774, 'the block gateway': 10_809, 'a database': 6_641 };
/** Attempt name → response. */
const answers = new Map<string, string | undefined>();
const attempts: Record<string, () => readonly [address: string, port: number]> = {
  ...Object.fromEntries(
    Object.entries(services).map(([name, port]) => [
      `${name} of the machine`,
      () => ['172.24.4.1', port] as const,
    ]),
  ),
  'the machine’s end of the tunnels': () => ['10.99.0.1', 22],
  'another host’s end of the tunnels': () => ['10.99.0.2', 22],
  'the machine’s loopback address': () => ['127.0.0.1', 22],
  'a closed port behind another project’s floating IP': () => [floatingOf('bob'), 22],
  'a port that is open for its own group only': () => [floatingOf('bob'), 80],
  'a closed port of a guest that shows port 80': () => [floatingOf('shop'), 22],
  'another project’s guest by its inner address': () => [addressOf(at('shop').port), 80],
  'another project’s router': () => ['10.2.0.1', 80],
  'something else than metadata at its address': () => [metadata, 22],
};
const floatingOf = (name: string) => String(cloud.created[`${name} floating`]?.floating_ip_address);

async function reachOut(): Promise<void> {
  const { world, lab, hosts } = cloud;
  const external = cloud.created['green router']?.external_gateway_info;
  for (const name of ['bob', 'shop']) {
    cloud.created[`${name} floating`] = await world.make(bob, 'floatingips', 'floatingip', {
      floating_network_id: external?.network_id,
      port_id: at(name).port.id,
    });
    for (const port of [22, 80]) at(name).guest.serve(port, name);
  }
  for (const host of hosts)
    for (const port of Object.values(services)) new Guest(host, lab.folder).serve(port, 'host');
  // Alice tries to bypass floating IPs with a route to the other project's router.
  const led = await world.call(alice, 'PUT', `/v2.0/routers/${cloud.id('red router')}`, {
    router: {
      routes: [
        { destination: '10.2.0.0/24', nexthop: external?.external_fixed_ips?.[0]?.ip_address },
      ],
    },
  });
  expect(led.status).toBe(200);
  const from = `ip netns exec ${at('mallory').guest.namespace}`;
  await until(async () => (await readOverTcp(from, floatingOf('shop'), 80)) !== undefined);
  await at('mallory').guest.run(`ip route add 127.0.0.1 via ${gateway.ip}; ip route flush cache`);
  await Promise.all(
    Object.entries(attempts).map(async ([name, target]) =>
      answers.set(name, await readOverTcp(from, ...target())),
    ),
  );
}

async function routed(token: string, name: string): Promise<Json> {
  const { world } = cloud;
  const external = (await world.call(admin, 'GET', '/v2.0/networks?router:external=true')).json
    .networks?.[0];
  const router = await world.make(token, 'routers', 'router', {
    external_gateway_info: { network_id: external?.id },
  });
  cloud.created[`${name} router`] = router;
  const subnet_id = cloud.id(`${name} subnet`);
  await world.call(token, 'PUT', `/v2.0/routers/${router.id}/add_router_interface`, { subnet_id });
  return router;
}

async function macOfGateway(router: Json): Promise<string> {
  const { json } = await cloud.world.call(
    admin,
    'GET',
    `/v2.0/ports?device_id=${router.id}&device_owner=network:router_interface`,
  );
  return String(json.ports?.[0]?.mac_address);
}

describe('port security drops forged frames', () => {
  test.each(Object.keys(forged))('%s', (name) => {
    expect(captures.near?.(mark('mallory', name))).toBe(false);
    // Without port security the same frame arrives.
    expect(captures.near?.(mark('open', name))).toBe(!alwaysDropped.includes(name));
  });
});

describe('no frame reaches another project', () => {
  test.each(names)('%s', (name) => {
    for (const sender of ['mallory', 'open'])
      expect(captures.bobs?.(mark(sender, name))).toBe(false);
  });
});

const datagram = (address: string, hex: string) =>
  `import socket,binascii; s=socket.socket(socket.AF_INET,socket.SOCK_DGRAM); s.sendto(binascii.unhexlify("${hex}"),("${address}",80))`;

describe('a guest behind a router does not reach', () => {
  test.each(Object.keys(attempts))('%s', (name) => {
    expect(answers.has(name)).toBe(true);
    expect(answers.get(name)).toBeUndefined();
  });

  test("another project's private addresses, even in one direction", async () => {
    const { guest } = at('mallory');
    await guest.python(datagram(addressOf(at('shop').port), 'a77ac4cafe01'));
    // Its floating IP is reachable.
    await until(async () => {
      await guest.python(datagram(floatingOf('shop'), 'a77ac4cafe02'));
      return captures.shop?.('a77ac4cafe02') === true;
    });
    expect(captures.shop?.('a77ac4cafe01')).toBe(false);
  });

  test('another project by forged Geneve frames', async () => {
    const south = `--db=unix:${join(cloud.lab.folder, 'c', 'south.sock')}`;
    const keyOf = (table: string, column: string, value: string) =>
      Number(
        execFileSync(
          'ovn-sbctl',
          [
            ...[south, '--no-leader-only', '--bare', '--columns=tunnel_key', 'find', table],
            `${column}=${value}`,
          ],
          { encoding: 'utf8' },
        ),
      );
    const { port } = at('bobs');
    const network = keyOf('Datapath_Binding', 'external_ids:name', `pileus-${cloud.id('blue')}`);
    const target = keyOf('Port_Binding', 'logical_port', port.id);
    const [self, bobs] = [endOf(at('mallory')), endOf(at('bobs'))];
    const text = (frame: string) =>
      `import socket,binascii; s=socket.socket(socket.AF_INET,socket.SOCK_DGRAM); [s.sendto(binascii.unhexlify("${frame}"),(a,6081)) for a in ("10.99.0.2","10.99.0.1","172.24.4.1")]`;
    const inner = `${echo(to(self, bobs))}a77ac4beef`;
    const said = geneve(network, [target, target], inner);
    expect((await at('mallory').guest.python(text(said))).ok).toBe(true);
    // A later datagram that crosses the same router and tunnel shows that they are not just late.
    await until(async () => {
      await at('mallory').guest.python(datagram(floatingOf('shop'), 'a77ac4cafe03'));
      return captures.shop?.('a77ac4cafe03') === true;
    });
    expect(captures.bobs?.('a77ac4beef')).toBe(false);
  });
});
