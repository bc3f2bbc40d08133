/**
 * UDP from port 53 on networks with DNS records, by packets on real OVN with two hosts. It must
 * obey the receiver's rules like any other UDP, and DNS must work.
 */
// @needs root networks python3

import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { deviceNames, tapOf } from './host/names.ts';
import { udp } from './testing/frames.ts';
import { type Guest, sh } from './testing/lab.ts';
import { admin, alice, type Json } from './testing/test-network.ts';
import { addressOf, type PluggedGuest, TwoHosts } from './testing/two-hosts.ts';

/** Every guest listens on these ports, and the security groups admit only `open`. */
const ports = { dns: 53, low: 123, high: 11_211, open: 7_000 };
/** A machine on the physical network of `public`. */
const outsideAddress = '172.24.4.250';

let cloud: TwoHosts;
let outside: Guest;
let floating = '';
const guests = new Map<string, PluggedGuest>();

function at(name: string): PluggedGuest {
  const found = guests.get(name);
  if (found === undefined) throw new Error(`no guest ${name}`);
  return found;
}
const guestOf = (name: string): Guest => (name === 'outside' ? outside : at(name).guest);
const ip = (name: string, version: 4 | 6 = 4): string =>
  at(name).port.fixedIps.find(({ address }) => address.includes(':') === (version === 6))
    ?.address ?? '';

const make = (path: string, member: string, values: object): Promise<Json> =>
  cloud.world.make(alice, path, member, values);

async function group(stateful: boolean, ...admitted: readonly number[]): Promise<object> {
  const { id } = await make('security-groups', 'security_group', { stateful });
  for (const port of admitted)
    for (const ethertype of ['IPv4', 'IPv6'])
      await make('security-group-rules', 'security_group_rule', {
        security_group_id: id,
        direction: 'ingress',
        ethertype,
        protocol: 'udp',
        port_range_min: port,
        port_range_max: port,
      });
  return { security_groups: [id] };
}

async function policyOf(...rules: readonly object[]): Promise<unknown> {
  const firewall_rules: unknown[] = [];
  for (const rule of rules) {
    const values = { protocol: 'udp', ...rule };
    firewall_rules.push((await make('fwaas/firewall_rules', 'firewall_rule', values)).id);
  }
  return (await make('fwaas/firewall_policies', 'firewall_policy', { firewall_rules })).id;
}

async function firewall(name: string, ...ingressRules: readonly object[]): Promise<void> {
  await make('fwaas/firewall_groups', 'firewall_group', {
    ports: [at(name).port.id],
    ingress_firewall_policy_id: await policyOf(...ingressRules),
    egress_firewall_policy_id: await policyOf({ action: 'allow' }),
  });
}

const logOf = ({ namespace }: Guest): string => join(cloud.lab.folder, `${namespace}.log`);

/** Logs the source port and text of each datagram, and answers those to port 53. */
async function listen(guest: Guest): Promise<void> {
  const script = `
import select, socket
sockets = [socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) for _ in range(${Object.keys(ports).length})]
for one, port in zip(sockets, ${JSON.stringify(Object.values(ports))}):
    one.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1); one.bind(("::", port))
log = open("${logOf(guest)}", "w", buffering=1)
while True:
    for one in select.select(sockets, [], [])[0]:
        data, sender = one.recvfrom(512)
        print(sender[1], data.decode("ascii", "ignore"), file=log)
        if one.getsockname()[1] == 53 and sender[1] != 53: one.sendto(b"from the server", sender)
`;
  const command = ['netns', 'exec', guest.namespace, '/usr/bin/python3', '-c', script];
  spawn('ip', command, { stdio: 'ignore', detached: true }).unref();
  await until(() => fs.existsSync(logOf(guest)));
}

async function addGuest(name: string, network: string, host: string, values: object) {
  const plugged = await cloud.server(alice, name, network, host, { dns_name: name, ...values });
  guests.set(name, plugged);
  const { namespace } = plugged.guest;
  for (const { address } of plugged.port.fixedIps) {
    const rest = address.includes(':') ? '64 nodad' : '24';
    sh(`ip -n ${namespace} address add dev eth0 ${address}/${rest}`);
  }
  sh(`ip -n ${namespace} route add default via ${ip(name).replace(/\d+$/, '1')}`);
  await listen(plugged.guest);
}

async function addOutside(): Promise<void> {
  const { lab, hosts, world } = cloud;
  const { json } = await world.call(admin, 'GET', '/v2.0/networks?router:external=true');
  const network_id = json.networks?.[0]?.id;
  const router = await make('routers', 'router', { external_gateway_info: { network_id } });
  const subnet_id = cloud.id('red subnet');
  await world.call(alice, 'PUT', `/v2.0/routers/${router.id}/add_router_interface`, { subnet_id });
  const values = { floating_network_id: network_id, port_id: at('server').port.id };
  floating = String((await make('floatingips', 'floatingip', values)).floating_ip_address);
  const id = randomUUID();
  outside = lab.guest('outside', hosts[0], { id, macAddress: '02:00:00:00:00:53' });
  const database = `--db=unix:${join(lab.folder, 'h0', 'db.sock')}`;
  sh(`ovs-vsctl ${database} add-port ${deviceNames(`${lab.tag}0`).external} ${tapOf(id)}`);
  sh(`ip -n ${outside.namespace} address add dev eth0 ${outsideAddress}/24`);
  await listen(outside);
}

beforeAll(async () => {
  cloud = await TwoHosts.open(`d${process.pid.toString(36)}`);
  const [one, two] = cloud.hosts;
  await cloud.network(alice, 'red', '10.1.0.0/24', 'fd00:1::/64');
  // OVN tracks no connections on a network that has only stateless groups.
  await cloud.network(alice, 'plain', '10.2.0.0/24');
  const stateless = await group(false, ports.open);
  const unsecured = { port_security_enabled: false, security_groups: [] };
  await addGuest('server', 'red', two, await group(true, ports.open, ports.dns));
  await addGuest('stateful', 'red', one, {});
  await addGuest('stateless', 'red', two, stateless);
  await addGuest('unsecured', 'red', one, unsecured);
  await addGuest('denying', 'red', two, unsecured);
  await addGuest('allowing', 'red', two, unsecured);
  await addGuest('untracked', 'plain', two, stateless);
  await addGuest('peer', 'plain', one, stateless);
  const allowOpen = { action: 'allow', destination_port: String(ports.open) };
  await firewall('denying', allowOpen, { action: 'deny', source_port: '53' }, { action: 'allow' });
  await firewall('allowing', allowOpen, { action: 'allow', source_port: '53' });
  await addOutside();
});

afterAll(() => cloud?.close());

type Datagram = readonly [sourcePort: number, destinationPort: number, text: string];
type Send = (datagrams: readonly Datagram[]) => Promise<void>;

const familyOf = (address: string) => `socket.AF_INET${address.includes(':') ? '6' : ''}`;

const bySocket =
  (sender: string, address: string): Send =>
  async (datagrams) => {
    const sent = await guestOf(sender).python(`
import socket
for source, destination, text in ${JSON.stringify(datagrams)}:
    with socket.socket(${familyOf(address)}, socket.SOCK_DGRAM) as one:
        one.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1); one.bind(("", source))
        one.sendto(text.encode(), ("${address}", destination))`);
    expect(sent).toEqual({ ok: true, out: '' });
  };

/** OVN does not track a frame to the broadcast MAC, and a guest accepts it. */
const byBroadcast =
  (sender: string, to: string): Send =>
  (datagrams) => {
    const { guest, port } = at(sender);
    const ends = {
      fromMac: port.macAddress,
      toMac: 'ff:ff:ff:ff:ff:ff',
      from: addressOf(port),
      to,
    };
    const frames = datagrams.map(([source, destination, text]) =>
      udp(ends, [source, destination], Buffer.from(text).toString('hex')),
    );
    return guest.forge(...frames);
  };

/**
 * The ports that datagrams from `source` reach with their source port intact. The last datagram
 * goes to the open port, and its arrival shows that the others are not just late.
 */
async function reached(receiver: string, send: Send, source = ports.dns): Promise<number[]> {
  const targets = [ports.low, ports.high, ports.open];
  return await until(async () => {
    const mark = randomUUID();
    await send(targets.map((port) => [source, port, `${mark} ${port}`]));
    const arrived = () => {
      const log = fs.readFileSync(logOf(guestOf(receiver)), 'utf8');
      return targets.filter((port) => log.includes(`${source} ${mark} ${port}\n`));
    };
    await until(() => arrived().includes(ports.open), { timeoutMs: 2_000 });
    return arrived();
  });
}

const onlyOpen = [ports.open];
const all = [ports.low, ports.high, ports.open];

/** Waits until the hosts have followed the last change, and then checks with new datagrams. */
async function expectReached(expected: readonly number[], ...probe: Parameters<typeof reached>) {
  await until(async () => expect(await reached(...probe)).toEqual(expected));
  expect(await reached(...probe)).toEqual(expected);
}

describe('UDP from port 53 reaches only the ports that a security group opens', () => {
  test.each([
    ['stateful', 'server', 4],
    ['stateless', 'server', 4],
    ['stateless', 'server', 6],
    ['unsecured', 'server', 4],
    ['unsecured', 'stateless', 4],
    ['peer', 'untracked', 4],
  ] as const)('from %s to %s in IPv%i', (sender, receiver, version) =>
    expectReached(onlyOpen, receiver, bySocket(sender, ip(receiver, version))),
  );

  test('from a physical network through a router', () =>
    expectReached(onlyOpen, 'server', bySocket('outside', floating)));

  test('in a frame to the broadcast MAC', () =>
    expectReached(onlyOpen, 'server', byBroadcast('unsecured', ip('server'))));
});

test('UDP from port 53 reaches every port of a guest without port security', () =>
  expectReached(all, 'unsecured', bySocket('stateful', ip('unsecured'))));

test.each([
  ['denying', 53, onlyOpen],
  ['denying', 54, all],
  ['allowing', 53, all],
  ['allowing', 54, onlyOpen],
])('a firewall that is %s source port 53 filters source port %i', (name, source, expected) =>
  expectReached(expected, name, bySocket('stateless', ip(name)), source),
);

/** Asks a server for the IPv4 address of a name, and returns the reply. */
async function ask(client: string, server: string, name: string): Promise<Buffer> {
  const label = Buffer.from([name.length, ...Buffer.from(name)]).toString('hex');
  const query = `123401000001000000000000${label}0000010001`;
  return await until(async () => {
    const { ok, out } = await guestOf(client).python(`
import socket
one = socket.socket(${familyOf(server)}, socket.SOCK_DGRAM); one.settimeout(2)
one.connect(("${server}", 53)); one.send(bytes.fromhex("${query}")); print(one.recv(512).hex())`);
    if (!ok) throw new Error(out);
    return Buffer.from(out.trim(), 'hex');
  });
}

const resolved = async (...question: Parameters<typeof ask>): Promise<string> =>
  (await ask(...question)).subarray(-4).join('.');

describe('DNS', () => {
  test.each(['stateful', 'stateless', 'unsecured', 'denying'])(
    '%s resolves a name',
    async (client) => {
      expect(await resolved(client, outsideAddress, 'server')).toBe(ip('server'));
    },
  );

  test('a guest resolves a name on a network without connection tracking', async () => {
    expect(await resolved('untracked', ip('peer'), 'peer')).toBe(ip('peer'));
  });

  test('a guest resolves a name over IPv6', async () => {
    expect(await resolved('stateless', ip('unsecured', 6), 'server')).toBe(ip('server'));
  });

  test.each(['stateful', 'unsecured', 'server', 'denying'])(
    '%s uses an outside resolver',
    async (client) => {
      expect(String(await ask(client, outsideAddress, 'other'))).toBe('from the server');
    },
  );

  test.each([
    ['stateful', () => ip('server')],
    ['stateful', () => ip('server', 6)],
    ['outside', () => floating],
  ])('a guest serves %s (%#)', async (client, address) => {
    expect(String(await ask(client, address(), 'other'))).toBe('from the server');
  });
});

test('the rules hold after a restart of ovn-controller', async () => {
  const { lab } = cloud;
  const folder = join(lab.folder, 'h1');
  const bridge = `unix:${join(folder, deviceNames(`${lab.tag}1`).integration)}.mgmt`;
  // This flow matches nothing, and is gone once the new process has cleared the bridge.
  sh(`ovs-ofctl -O OpenFlow14 add-flow ${bridge} table=200,cookie=0x53,actions=drop`);
  process.kill(Number(fs.readFileSync(join(folder, 'controller.pid'), 'utf8')), 'SIGKILL');
  await until(() => !sh(`ovs-ofctl -O OpenFlow14 dump-flows ${bridge} table=200`).includes('0x53'));
  await expectReached(onlyOpen, 'server', bySocket('stateless', ip('server')));
  expect(await resolved('server', outsideAddress, 'stateful')).toBe(ip('stateful'));
});
