/** Outside access on a real kernel, between namespaces that have no route to the machine. */
// @needs root networks python3
import { type ChildProcess, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { run, succeeds } from '../commands.ts';
import { GatewayFirewall } from './gateway-firewall.ts';

const places = ['host', 'guest', 'outside', 'private', 'container'] as const;
type Place = (typeof places)[number];
const nameOf = (place: Place) => `gateway-${process.pid}-${place}`;
const shell = (place: Place, script: string) =>
  run('sh', ['-ec', script], { namespace: nameOf(place) });
const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-gateway-'));
const servers: ChildProcess[] = [];

const firewall = (outsideAccess: boolean) =>
  new GatewayFirewall({
    folder,
    outsideAccess,
    device: 'px-test',
    namespace: nameOf('host'),
    ports: [81, 84],
    ranges: ['10.30.0.0/16', 'fd00:30::/64'],
    resolvers: () => ['10.0.0.53'],
    shared: () => ['192.0.2.100', 'cloud.example.com'],
    members: async () => ['192.0.2.3'],
  });

const paths = {
  outside: ['guest', '203.0.113.2:80'],
  'an opened range': ['guest', '10.30.0.2:80'],
  'the resolver': ['guest', '10.0.0.53:53'],
  "the host's API": ['guest', '172.24.4.1:81'],
  "a member's API": ['guest', '192.0.2.3:81'],
  'the API at the shared address': ['guest', '192.0.2.100:81'],
  'an admitted published port': ['guest', '192.0.2.1:84'],
  "a published port with the API's number inside": ['guest', '192.0.2.1:83'],
  'the gateway': ['guest', '172.24.4.1:80'],
  "the host's other address": ['guest', '192.0.2.1:80'],
  'a published port': ['guest', '192.0.2.1:82'],
  'a member': ['guest', '192.0.2.3:80'],
  "the shared address's other port": ['guest', '192.0.2.100:80'],
  'a container': ['guest', '172.17.0.2:80'],
  "the resolver's other port": ['guest', '10.0.0.53:80'],
  'a neighbour with a public address': ['guest', '192.0.2.2:80'],
  'a private address': ['guest', '192.168.7.7:80'],
  'shared address space': ['guest', '100.64.7.7:80'],
  'a link-local address': ['guest', '169.254.7.7:80'],
  'across the host': ['outside', '198.51.100.2:80'],
} as const;
const allowed = [
  'outside',
  'an opened range',
  'the resolver',
  "the host's API",
  "a member's API",
  'the API at the shared address',
  'an admitted published port',
];

const ipv6Paths = {
  outside: ['guest', '2001:db8:7::2:80'],
  'an opened range': ['guest', 'fd00:30::2:80'],
  'a neighbour': ['guest', '2001:db8:1::2:80'],
  'a private address': ['guest', 'fd00:7::2:80'],
} as const;

async function openPaths(
  among: Record<string, readonly [Place, string]> = paths,
): Promise<string[]> {
  const tried = Object.entries(among).map(async ([name, [from, to]]) => {
    const connect = ['3', 'bash', '-c', `: </dev/tcp/${to.replace(/:(?=\d+$)/, '/')}`];
    return (await succeeds('timeout', connect, { namespace: nameOf(from) })) ? name : [];
  });
  return (await Promise.all(tried)).flat();
}

const listen = `import socket, signal
kept = [socket.create_server(('', port), family=socket.AF_INET6, dualstack_ipv6=True) for port in (53, 80, 81)]
signal.pause()`;

beforeAll(async () => {
  for (const place of places) await run('ip', ['netns', 'add', nameOf(place)]);
  for (const [place, device, net] of [
    ['guest', 'px-test', '172.24.4'],
    ['outside', 'eth0.7', '192.0.2'],
    ['private', 'eth1', '198.51.100'],
    ['container', 'docker0', '172.17.0'],
  ] as const) {
    await shell(
      'host',
      `ip link add ${device} up type veth peer name wire netns ${nameOf(place)}
      ip address add ${net}.1/24 dev ${device}`,
    );
    await shell(
      place,
      `ip link set wire up; ip address add ${net}.2/24 dev wire; ip route add default via ${net}.1`,
    );
  }
  await shell(
    'outside',
    `for one in 192.0.2.3 192.0.2.100 169.254.7.7 203.0.113.2 10.30.0.2 10.0.0.53 192.168.7.7 100.64.7.7; do
      ip address add $one dev wire
    done`,
  );
  await shell(
    'host',
    `ip route add default via 192.0.2.2; echo 1 >/proc/sys/net/ipv4/ip_forward
    nft 'table ip published { chain in { type nat hook prerouting priority -100; tcp dport { 82, 84 } dnat to 198.51.100.2:80; tcp dport 83 dnat to 172.17.0.2:81; }; }'`,
  );
  for (const place of places.filter((one) => one !== 'guest'))
    servers.push(spawn('ip', ['netns', 'exec', nameOf(place), 'python3', '-Sc', listen]));
  // Every path is open on a plain router, so that only the rules can close it.
  await until(async () => expect(await openPaths()).toEqual(Object.keys(paths)));
  await shell('host', 'echo 0 >/proc/sys/net/ipv4/ip_forward');
  await shell('outside', 'ip route add blackhole 172.24.4.0/24');
});

afterAll(async () => {
  for (const server of servers) server.kill();
  for (const place of places) await run('ip', ['netns', 'delete', nameOf(place)]);
  fs.rmSync(folder, { recursive: true });
});

test('the setting opens the outside only, and a later process without it undoes that', async () => {
  const on = firewall(true);
  await on.apply();
  expect(await openPaths()).toEqual(allowed);
  expect(await on.restore()).toBe(false);
  // Operators save the rules, and load them at boot.
  const saved = join(folder, 'saved.nft');
  await shell('host', `nft list ruleset >${saved}; nft --check --file ${saved}`);

  await firewall(false).apply();
  expect(await openPaths()).toEqual(["the host's API"]);
  expect(await shell('host', 'ip -4 netconf')).not.toContain(' forwarding on');
  const query = 'exec 3<>/dev/udp/192.0.2.2/53; echo >&3; read -t 5 <&3 || true';
  expect(await shell('guest', `bash -c '${query}' 2>&1`)).toContain('Connection refused');
});

test('local networks are closed without the setting too, where the host forwards', async () => {
  const wire = (net: string) =>
    `ip address add ${net}::2/64 dev wire nodad; ip -6 route add default via ${net}::1`;
  await shell(
    'host',
    `echo 1 >/proc/sys/net/ipv6/conf/all/forwarding; nft delete table inet pileus_px_test
    ip address add fd00:4::1/64 dev px-test nodad; ip address add 2001:db8:1::1/64 dev eth0.7 nodad
    ip -6 route add default via 2001:db8:1::2`,
  );
  await shell('guest', wire('fd00:4'));
  await shell(
    'outside',
    `${wire('2001:db8:1')}
    for one in 2001:db8:7::2 fd00:30::2 fd00:7::2; do ip address add $one dev wire nodad; done`,
  );
  await until(async () => expect(await openPaths(ipv6Paths)).toEqual(Object.keys(ipv6Paths)));
  await firewall(false).apply();
  expect(await openPaths(ipv6Paths)).toEqual(['outside', 'an opened range']);
});

test("the rules return after a flush, pass Docker's DROP policy, and leave nothing", async () => {
  const on = firewall(true);
  await on.apply();
  await shell(
    'host',
    `echo 1 >/proc/sys/net/ipv4/ip_forward; nft delete table inet pileus_px_test
    for family in ip ip6 inet; do
      nft "table $family filter { chain FORWARD { type filter hook forward priority 0; policy drop; }; }"
    done`,
  );
  expect(await on.restore()).toBe(true);
  expect(await openPaths()).toEqual(allowed);
  await on.restore();
  const forIpv6 = await shell('host', 'nft list table ip6 filter; nft list table inet filter');
  expect(forIpv6.match(/\S.*"px-test"/g)).toEqual([
    'meta nfproto ipv4 iifname "px-test"',
    'meta nfproto ipv4 oifname "px-test"',
  ]);

  await on.remove();
  expect(await shell('host', 'nft list ruleset')).not.toContain('pileus');
  expect(await shell('host', 'ip -4 netconf')).not.toContain(' forwarding off');
});
