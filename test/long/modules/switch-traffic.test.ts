/**
 * Checks that the switch's connection tracker survives floating IPs, port forwardings and SNAT.
 * Runs for a second, or as a stress test:
 *
 *     PILEUS_SWITCH_SECONDS=3600 ./pileus test --kind release switch-traffic
 *
 * TCP ports are reused within seconds and half of the connections are reset, so new connections
 * collide with old tracker entries.
 */
// @covers cloud/network/ovn cloud/network/host
// @needs root networks busybox python3 iputils-ping procps
import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { deviceNames, tapOf } from '../../../cloud/network/host/names.ts';
import { type Guest, sh } from '../../../cloud/network/testing/lab.ts';
import { admin, alice } from '../../../cloud/network/testing/test-network.ts';
import { addressOf, TwoHosts } from '../../../cloud/network/testing/two-hosts.ts';

const seconds = Number(process.env.PILEUS_SWITCH_SECONDS ?? 1);

/** Selects the traffic paths, in groups that run in turn: `floating,inside;forwarding`. */
const only = process.env.PILEUS_SWITCH_WAYS ?? '';
const outside = '172.24.4.200';
let cloud: TwoHosts;
/** A switch with a guest is left running. */
let leave: (() => void) | undefined;
beforeAll(async () => {
  cloud = await TwoHosts.open(`s${process.pid.toString(36)}`);
});
afterAll(async () => {
  leave?.();
  await cloud?.close();
});

/** Connects to each address in turn, and prints the numbers of successes and failures. */
const talker = (targets: readonly (readonly [string, number])[]) => `
import socket, struct, sys, time
until = time.time() + ${seconds}; good = bad = 0
targets = ${JSON.stringify(targets)}
while time.time() < until:
    for at, (host, port) in enumerate(targets):
        try:
            s = socket.create_connection((host, port), 2); s.sendall(b"x"); s.recv(100); good += 1
            if (good + at) % 2: s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            s.close()
        except OSError: bad += 1
        time.sleep(0.01)
print(good, bad)`;

async function talk(namespace: string, ...targets: readonly (readonly [string, number])[]) {
  const command = ['netns', 'exec', namespace, '/usr/bin/python3', '-c', talker(targets)];
  const { stdout } = await promisify(execFile)('ip', command);
  const [good = 0, bad = 0] = stdout.trim().split(' ').map(Number);
  return { good, bad };
}

/** Why the hosts' switches crashed. */
function crashes(): string[] {
  return ['h0', 'h1'].flatMap((host) => {
    const log = fs.readFileSync(join(cloud.lab.folder, host, 'vswitchd.log'), 'utf8');
    return log.match(/assertion .*/g) ?? [];
  });
}

/** Another machine in the external network. */
function outsider(): Guest {
  const { lab, hosts } = cloud;
  const port = { id: '99999999', macAddress: '02:00:00:00:00:99' };
  const guest = lab.guest('out', hosts[0], port);
  const [device, bridge] = [tapOf(port.id), deviceNames(`${lab.tag}0`).external];
  const configure = `ovs-vsctl --db=unix:${join(lab.folder, 'h0', 'db.sock')} --timeout=10`;
  sh(`ip -n ${hosts[0]} link set ${device} up`);
  sh(`${configure} add-port ${bridge} ${device}`);
  leave = () => sh(`${configure} del-port ${device}`);
  sh(`ip -n ${guest.namespace} address add ${outside}/24 dev eth0`);
  return guest;
}

test(
  'the switch does not crash under translated connections',
  async () => {
    const { world, hosts } = cloud;
    await cloud.network(alice, 'in', '10.1.0.0/24');
    const { networks = [] } = (
      await world.call(alice, 'GET', '/v2.0/networks?router:external=true')
    ).json;
    const external = String(networks[0]?.id);
    const router = await world.make(alice, 'routers', 'router', {
      external_gateway_info: { network_id: external },
    });
    await world.call(alice, 'PUT', `/v2.0/routers/${router.id}/add_router_interface`, {
      subnet_id: cloud.id('in subnet'),
    });
    const open = { port_security_enabled: false, security_groups: [] };
    const guarded = await world.make(admin, 'security-groups', 'security_group', {
      name: 'open',
      project_id: 'aaaa',
    });
    await world.make(admin, 'security-group-rules', 'security_group_rule', {
      security_group_id: guarded.id,
      direction: 'ingress',
      project_id: 'aaaa',
    });
    const guard = { security_groups: [guarded.id] };
    const floats = await cloud.server(alice, 'floats', 'in', hosts[0], guard);
    const forwarded = await cloud.server(alice, 'forwarded', 'in', hosts[1], guard);
    const behind = await cloud.server(alice, 'behind', 'in', hosts[0], open);
    const address = async (values: object) =>
      await world.make(alice, 'floatingips', 'floatingip', {
        floating_network_id: external,
        ...values,
      });
    const own = await address({ port_id: floats.port.id });
    const shared = await address({});
    await world.make(alice, `floatingips/${shared.id}/port_forwardings`, 'port_forwarding', {
      protocol: 'tcp',
      external_port: 2_222,
      internal_port: 80,
      internal_port_id: forwarded.port.id,
      internal_ip_address: addressOf(forwarded.port),
    });
    const stranger = outsider();
    for (const { guest } of [floats, forwarded, behind]) {
      await guest.lease();
      await until(() => guest.reaches(outside));
    }
    const guests = [floats.guest, forwarded.guest, behind.guest, stranger];
    for (const { namespace } of guests)
      sh(`ip netns exec ${namespace} sysctl -qw net.ipv4.ip_local_port_range="40000 40400"`);
    for (const guest of guests) guest.serve(80, 'served');
    const [from, to] = [String(own.floating_ip_address), String(shared.floating_ip_address)];
    const ways: Readonly<Record<string, () => ReturnType<typeof talk>>> = {
      floating: () => talk(stranger.namespace, [from, 80]),
      forwarding: () => talk(stranger.namespace, [to, 2_222]),
      'out by floating': () => talk(floats.guest.namespace, [outside, 80]),
      'out by SNAT': () => talk(behind.guest.namespace, [outside, 80]),
      'inside to floating': () => talk(behind.guest.namespace, [from, 80]),
      inside: () => talk(behind.guest.namespace, [addressOf(floats.port), 80]),
    };
    const groups = only === '' ? [Object.keys(ways)] : only.split(';').map((one) => one.split(','));
    let crashed = crashes().length;
    const before = crashed;
    for (const group of groups) {
      const answers = await Promise.all(group.map(async (name) => [name, await ways[name]?.()]));
      const fresh = crashes().slice(crashed);
      crashed += fresh.length;
      if (process.env.PILEUS_SWITCH_SECONDS !== undefined)
        process.stdout.write(`${JSON.stringify({ seconds, fresh, answers })}\n`);
    }
    expect(crashes().slice(before)).toEqual([]);
  },
  (seconds * only.split(';').length + 240) * 1_000,
);
