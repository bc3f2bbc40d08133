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
    members: async () => ['192.0.2.3'],
  });

const paths = {
  outside: ['guest', '192.0.2.2:80'],
  "the host's API": ['guest', '172.24.4.1:81'],
  "a member's API": ['guest', '192.0.2.3:81'],
  'an admitted published port': ['guest', '192.0.2.1:84'],
  "a published port with the API's number inside": ['guest', '192.0.2.1:83'],
  'the gateway': ['guest', '172.24.4.1:80'],
  "the host's other address": ['guest', '192.0.2.1:80'],
  'a published port': ['guest', '192.0.2.1:82'],
  'a member': ['guest', '192.0.2.3:80'],
  'a container': ['guest', '172.17.0.2:80'],
  'a link-local address': ['guest', '169.254.7.7:80'],
  'across the host': ['outside', '198.51.100.2:80'],
} as const;
const allowed = ['outside', "the host's API", "a member's API", 'an admitted published port'];

async function openPaths(): Promise<string[]> {
  const tried = Object.entries(paths).map(async ([name, [from, to]]) => {
    const connect = ['3', 'bash', '-c', `: </dev/tcp/${to.replace(':', '/')}`];
    return (await succeeds('timeout', connect, { namespace: nameOf(from) })) ? name : [];
  });
  return (await Promise.all(tried)).flat();
}

const listen = `import socket, signal
kept = [socket.create_server(('', port)) for port in (80, 81)]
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
  await shell('outside', 'for one in 192.0.2.3 169.254.7.7; do ip address add $one dev wire; done');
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

  await firewall(false).apply();
  expect(await openPaths()).toEqual(["the host's API"]);
  expect(await shell('host', 'ip -4 netconf')).not.toContain(' forwarding on');
  const query = 'exec 3<>/dev/udp/192.0.2.2/53; echo >&3; read -t 5 <&3 || true';
  expect(await shell('guest', `bash -c '${query}' 2>&1`)).toContain('Connection refused');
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
