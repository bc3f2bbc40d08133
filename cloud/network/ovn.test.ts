/** Connectivity on real OVN with two hosts. `guest-attacks.test.ts` tests isolation. */
// @needs root networks busybox python3 tcpdump iputils-ping procps
import { execFileSync, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { deviceNames, tapOf } from './host/names.ts';
import { type Guest, type Lab, readOverTcp, sh, tryCommand } from './testing/lab.ts';
import { admin, alice, bob, type Json, type TestNetwork } from './testing/test-network.ts';
import { addressOf, type PluggedGuest, TwoHosts } from './testing/two-hosts.ts';

let cloud: TwoHosts;
let lab: Lab;
let world: TestNetwork;
let hosts: readonly [string, string];
let created: Record<string, Json>;
const id = (name: string) => cloud.id(name);

const guests: Record<string, PluggedGuest> = {};
const guest = (name: string) => {
  const found = guests[name];
  if (found === undefined) throw new Error(`no guest ${name}`);
  return found;
};

beforeAll(async () => {
  cloud = await TwoHosts.open(`t${process.pid.toString(36)}`);
  ({ lab, world, hosts, created } = cloud);
  await cloud.network(alice, 'red', '10.1.0.0/24');
  await cloud.network(bob, 'blue', '10.1.0.0/24');
  guests.a = await cloud.server(alice, 'a', 'red', hosts[0]);
  guests.b = await cloud.server(alice, 'b', 'red', hosts[1]);
  guests.c = await cloud.server(bob, 'c', 'blue', hosts[1]);
});

afterAll(() => cloud?.close());

describe('in one network', () => {
  test('DHCP gives each guest its address, default route, MTU and metadata route', async () => {
    for (const name of ['a', 'b', 'c']) {
      const { port, guest: one } = guest(name);
      const lease = await one.lease();
      expect(lease.ip).toBe(addressOf(port));
      expect(lease.mtu).toBe('1442');
      expect(lease.staticroutes).toContain('169.254.169.254');
    }
  });

  test('guests on two hosts reach each other through the default security group', async () => {
    await until(() => guest('a').guest.reaches(addressOf(guest('b').port)));
    await until(() => guest('b').guest.reaches(addressOf(guest('a').port)));
  });

  test('a port is ACTIVE when OVN has installed its flows, not when it is bound', async () => {
    const bound = await world.make(alice, 'ports', 'port', { network_id: id('red') });
    await world.networks.servers.bind(String(bound.id), hosts[0]);
    const statusOf = async (of: unknown) =>
      (await world.call(alice, 'GET', `/v2.0/ports/${of}`)).json.port?.status;
    expect([await statusOf(guest('a').port.id), await statusOf(bound.id)]).toEqual([
      ...['ACTIVE', 'DOWN'],
    ]);
    expect((await world.call(alice, 'DELETE', `/v2.0/ports/${bound.id}`)).status).toBe(204);
  });

  test("another project's guest with the same addresses receives nothing", async () => {
    const arrived = await guest('c').guest.receives('icmp or arp', () =>
      guest('a').guest.reaches(addressOf(guest('c').port)),
    );
    expect(arrived).toBe(false);
  });

  test('reusing a TCP port right after a reset does not crash the switch', async () => {
    const [a, b] = [guest('a'), guest('b')];
    b.guest.serve(81, 'b');
    const end = JSON.stringify(addressOf(b.port));
    await until(async () => {
      const answer = await readOverTcp(`ip netns exec ${a.guest.namespace}`, addressOf(b.port), 81);
      return answer !== undefined;
    });
    const text = `
import socket, struct
for _ in range(20):
    s = socket.socket(); s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    s.bind(("", 40404)); s.connect((${end}, 81)); s.sendall(b"x"); s.recv(9); s.close()`;
    expect(await a.guest.python(text)).toEqual({ ok: true, out: '' });
    for (const host of ['h0', 'h1'])
      expect(fs.readFileSync(join(lab.folder, host, 'vswitchd.log'), 'utf8')).not.toMatch(/died/);
  });

  test('the metadata service responds and identifies the guest', async () => {
    world.networks.metadata.serve((_, response, who) =>
      response.end(`${who.deviceId} ${who.projectId}`),
    );
    for (const [name, project] of [
      ['a', 'aaaa'],
      ['b', 'aaaa'],
      ['c', 'bbbb'],
    ] as const) {
      const text =
        'import urllib.request; print(urllib.request.urlopen("http://169.254.169.254/x", timeout=4).read().decode())';
      await until(async () => {
        const { out } = await tryCommand(
          `ip netns exec ${guest(name).guest.namespace} /usr/bin/python3 -c '${text}'`,
        );
        return out.trim() === `server-${name} ${project}`;
      });
    }
  });
});

describe('other network types', () => {
  /** All of them have the same addresses; two share a physical network. */
  const carriers = {
    gre: { 'provider:segmentation_id': 77 },
    vxlan: { 'provider:segmentation_id': 77 },
    flat: { 'provider:physical_network': 'physnet1' },
    vlan: { 'provider:physical_network': 'physnet1', 'provider:segmentation_id': 77 },
  };

  beforeAll(async () => {
    const open = async (type: string, segment: object) => {
      const network = { project_id: 'aaaa', 'provider:network_type': type, ...segment };
      created[type] = await world.make(admin, 'networks', 'network', network);
      await cloud.subnet(alice, type, '10.3.0.0/24');
      guests[`${type}1`] = await cloud.server(alice, `${type}1`, type, hosts[0]);
      guests[`${type}2`] = await cloud.server(alice, `${type}2`, type, hosts[1]);
    };
    await Promise.all(Object.entries(carriers).map(([type, segment]) => open(type, segment)));
  });

  test.each(Object.keys(carriers))(
    'a %s network connects guests on two hosts, and is isolated from other networks',
    async (type) => {
      const [near, far] = [guest(`${type}1`), guest(`${type}2`)];
      const leases = await Promise.all([near.guest.lease(), far.guest.lease()]);
      expect(leases.map(({ ip }) => ip)).toEqual([addressOf(near.port), addressOf(far.port)]);
      await until(() => near.guest.reaches(addressOf(far.port)));
      const other = guest(type === 'flat' ? 'vlan2' : 'flat2').guest;
      const arrived = await other.receives(`ether src ${near.port.macAddress}`, async () => {
        // Forces new ARP requests.
        await near.guest.run('ip neighbour flush all');
        await until(() => near.guest.reaches(addressOf(far.port)));
      });
      expect(arrived).toBe(false);
    },
  );
});

/** The bandwidth meters in both switches, with the packets that each has seen and dropped. */
const meters = () =>
  [0, 1].flatMap((at) => {
    const bridge = join(lab.folder, `h${at}`, deviceNames(`${lab.tag}${at}`).integration);
    const dump = (command: string) => sh(`ovs-ofctl -O OpenFlow15 ${command} unix:${bridge}.mgmt`);
    const [bands, stats] = [dump('dump-meters'), dump('meter-stats')];
    return [...bands.matchAll(/meter=(\d+) kbps.*\s+type=drop rate=(\d+)/g)].map(
      ([, meter, kbps]) => {
        const counts = new RegExp(
          `meter:${meter} .*packet_in_count:(\\d+).*\\s+0: packet_count:(\\d+)`,
        );
        const [, seen, dropped] = counts.exec(stats) ?? [];
        return { kbps: Number(kbps), seen: Number(seen), dropped: Number(dropped) };
      },
    );
  });

/** A meter of 40 kbit/s drops part of a burst, and lets a single packet pass afterwards. */
async function expectLimited(from: Guest, to: string): Promise<void> {
  await until(async () => {
    await from.run(`ping -q -c 50 -l 50 -s 1300 -W 0.2 ${to}`);
    expect(meters().filter(({ dropped }) => dropped > 0)).toMatchObject([{ kbps: 40 }]);
  });
  await until(() => from.reaches(to, 1));
}

describe('external connectivity', () => {
  const fromHost = () => `ip netns exec ${hosts[0]}`;

  test("a router's gateway provides SNAT, and a floating IP admits inbound traffic", async () => {
    const external = (await world.call(alice, 'GET', '/v2.0/networks?router:external=true')).json
      .networks?.[0];
    created.router = await world.make(alice, 'routers', 'router', {
      external_gateway_info: { network_id: external?.id },
    });
    await world.call(alice, 'PUT', `/v2.0/routers/${id('router')}/add_router_interface`, {
      subnet_id: id('red subnet'),
    });
    const { guest: b, port } = guest('b');
    await until(() => b.reaches('172.24.4.1'));
    created.floating = await world.make(alice, 'floatingips', 'floatingip', {
      floating_network_id: external?.id,
      port_id: port.id,
    });
    b.serve(80, 'b');
    // No security group rule allows it yet.
    await until(
      async () =>
        (await readOverTcp(`ip netns exec ${b.namespace}`, '127.0.0.1', 80)) !== undefined,
    );
    await until(() => nb('show').includes(String(created.floating?.floating_ip_address)));
    expect(
      await readOverTcp(fromHost(), String(created.floating?.floating_ip_address), 80),
    ).toBeUndefined();
  });

  test('external traffic is counted per floating IP, and otherwise per router', async () => {
    const sums = async () =>
      Object.fromEntries(
        (await world.networks.outsideTraffic())
          .filter(({ host, projectId }) => host === hosts[0] && projectId === 'aaaa')
          .map(({ by, incomingBytes, outgoingBytes }) => [by, incomingBytes * outgoingBytes]),
      );
    for (const [name, by] of [
      ['a', 'router'],
      ['b', 'floating-ip'],
    ] as const) {
      const before = (await sums())[by] ?? 0;
      await until(async () => {
        await guest(name).guest.reaches('172.24.4.1');
        return ((await sums())[by] ?? 0) > before;
      });
    }
  });

  test('a router reaches a VLAN network from either host', async () => {
    const subnet_id = id('vlan subnet');
    await world.call(alice, 'PUT', `/v2.0/routers/${id('router')}/add_router_interface`, {
      subnet_id,
    });
    for (const [one, other] of [
      ['a', 'vlan2'],
      ['vlan1', 'b'],
      ['b', 'vlan2'],
    ] as const)
      await until(() => guest(one).guest.reaches(addressOf(guest(other).port)));
  });

  test('a rule opens a port, and deleting it closes established connections', async () => {
    const groups = (await world.call(alice, 'GET', '/v2.0/security-groups?name=default')).json
      .security_groups;
    const rule = await world.make(alice, 'security-group-rules', 'security_group_rule', {
      security_group_id: groups?.[0]?.id,
      direction: 'ingress',
      protocol: 'tcp',
      port_range_min: 80,
      port_range_max: 80,
    });
    const address = String(created.floating?.floating_ip_address);
    let answer: string | undefined;
    await until(async () => {
      answer = await readOverTcp(fromHost(), address, 80);
      return answer !== undefined;
    });
    expect(answer).toBe('b 172.24.4.1');
    const text = `
import socket,time
s=socket.create_connection(("${address}",80)); s.sendall(b"x"); s.recv(100)
print("open", flush=True); input(); s.settimeout(1.5)
try:
    while True:
        s.sendall(b"x"); s.recv(100); time.sleep(0.1)
except OSError: print("silent", flush=True)
`;
    const talk = spawn('ip', ['netns', 'exec', hosts[0], '/usr/bin/python3', '-c', text]);
    let output = '';
    talk.stdout.on('data', (chunk: Buffer) => (output += chunk.toString()));
    await until(() => expect(output).toContain('open'));
    await world.call(alice, 'DELETE', `/v2.0/security-group-rules/${rule.id}`);
    talk.stdin.end('\n');
    await until(() => expect(output).toContain('silent'));
  });

  test('a bandwidth limit drops packets of a floating IP, and of a gateway', async () => {
    const { guest: a } = guest('a');
    const { guest: b } = guest('b');
    const outside = '172.24.4.1';
    const policy = await world.make(admin, 'qos/policies', 'policy', {
      name: 'slow',
      shared: true,
    });
    await world.make(
      admin,
      `qos/policies/${policy.id}/bandwidth_limit_rules`,
      'bandwidth_limit_rule',
      {
        max_kbps: 40,
        max_burst_kbps: 40,
        direction: 'egress',
      },
    );
    const floating = `/v2.0/floatingips/${id('floating')}`;
    const router = `/v2.0/routers/${id('router')}`;
    const limitFloating = (qos_policy_id: unknown) =>
      world.call(alice, 'PUT', floating, { floatingip: { qos_policy_id } });
    expect(meters()).toEqual([]);
    expect((await limitFloating(policy.id)).status).toBe(200);
    await expectLimited(b, outside);
    const before = meters();
    await until(() => a.reaches(outside));
    expect(meters()).toEqual(before);
    await limitFloating(null);
    await until(() => expect(meters()).toEqual([]));

    const shown = (await world.call(alice, 'GET', router)).json.router;
    const network_id = shown?.external_gateway_info?.network_id;
    const limitGateway = (qos_policy_id: unknown) =>
      world.call(alice, 'PUT', router, {
        router: { external_gateway_info: { network_id, qos_policy_id } },
      });
    expect((await limitGateway(policy.id)).status).toBe(200);
    const deleted = await world.call(admin, 'DELETE', `/v2.0/qos/policies/${policy.id}`);
    expect(deleted.status).toBe(409);
    await expectLimited(a, outside);
    await limitGateway(null);
    await until(() => expect(meters()).toEqual([]));
  });

  test('DSCP marks outgoing packets, and a bandwidth limit works in both directions', async () => {
    const [a, b] = [guest('a'), guest('b')];
    const policy = await world.make(admin, 'qos/policies', 'policy', { name: 'm', shared: true });
    const rule = (type: string, values: object) =>
      world.make(admin, `qos/policies/${policy.id}/${type}_rules`, `${type}_rule`, values);
    await rule('dscp_marking', { dscp_mark: 26 });
    const port = `/v2.0/ports/${a.port.id}`;
    const set = (qos_policy_id: unknown) =>
      world.call(alice, 'PUT', port, { port: { qos_policy_id } });
    const marked = () =>
      b.guest.receives('icmp[icmptype] == 8 and ip[1] >> 2 == 26', () =>
        a.guest.reaches(addressOf(b.port)),
      );
    expect(await marked()).toBe(false);
    await set(policy.id);
    await until(marked);
    for (const direction of ['egress', 'ingress']) {
      const limit = await rule('bandwidth_limit', {
        max_kbps: 40,
        max_burst_kbps: 40,
        direction,
      });
      await expectLimited(a.guest, addressOf(b.port));
      await world.call(
        admin,
        'DELETE',
        `/v2.0/qos/policies/${policy.id}/bandwidth_limit_rules/${limit.id}`,
      );
      await until(() => expect(meters()).toEqual([]));
    }
    await set(null);
  });

  test('a port forwarding exposes a single port', async () => {
    const external = (await world.call(alice, 'GET', '/v2.0/networks?router:external=true')).json
      .networks?.[0];
    const groups = (await world.call(alice, 'GET', '/v2.0/security-groups?name=default')).json
      .security_groups;
    await world.make(alice, 'security-group-rules', 'security_group_rule', {
      security_group_id: groups?.[0]?.id,
      direction: 'ingress',
      protocol: 'tcp',
      port_range_min: 8080,
      port_range_max: 8080,
    });
    const floating = await world.make(alice, 'floatingips', 'floatingip', {
      floating_network_id: external?.id,
    });
    const { guest: a, port } = guest('a');
    a.serve(8_080, 'a');
    await world.make(alice, `floatingips/${floating.id}/port_forwardings`, 'port_forwarding', {
      protocol: 'tcp',
      external_port: 2_222,
      internal_port: 8_080,
      internal_port_id: port.id,
      internal_ip_address: addressOf(port),
    });
    await until(
      async () =>
        (await readOverTcp(fromHost(), String(floating.floating_ip_address), 2_222))?.startsWith(
          'a ',
        ) === true,
    );
  });
});

const tool =
  (program: string, socket: string) =>
  (...args: string[]) =>
    execFileSync(
      program,
      ['--no-leader-only', '--timeout=240', `--db=unix:${join(lab.folder, 'c', socket)}`, ...args],
      { encoding: 'utf8' },
    );
const nb = tool('ovn-nbctl', 'ovn.sock');
const sb = tool('ovn-sbctl', 'south.sock');

const countOf = (tables: readonly string[]) =>
  nb(
    '--bare',
    ...tables.flatMap((table, at) => [
      ...(at === 0 ? [] : ['--']),
      '--columns=_uuid',
      'list',
      table,
    ]),
  ).match(/^[0-9a-f-]{36}$/gm)?.length ?? 0;
const inSync = async () => world.networks.status().drift?.inSync === true;

describe('drift is repaired', () => {
  test('deleted northbound rows are restored, and an unknown row is removed', async () => {
    const tables = ['Logical_Switch', 'Logical_Router', 'Port_Group', 'Address_Set'];
    tables.push('DHCP_Options', 'DNS', 'Logical_Switch_Port', 'Logical_Router_Port', 'ACL', 'NAT');
    await until(inSync);
    const before = countOf(tables);
    expect(before).toBeGreaterThan(10);
    const repaired = world.networks.status().drift?.repaired ?? 0;
    nb('ls-add', 'stranger');
    for (const table of tables.slice(0, 6)) nb('--all', 'destroy', table);
    await until(async () => {
      return countOf(tables) === before && !nb('show').includes('stranger');
    });
    await until(() => guest('a').guest.reaches(addressOf(guest('b').port)));
    expect(world.networks.status().drift?.repaired).toBeGreaterThan(repaired);
  });

  test('deleted southbound rows are restored', async () => {
    const ports = () => sb('--bare', '--columns=logical_port', 'list', 'Port_Binding').length;
    const before = ports();
    for (const table of ['Port_Binding', 'Chassis']) sb('--all', 'destroy', table);
    await until(async () => ports() === before);
    await until(() => guest('a').guest.reaches(addressOf(guest('b').port)));
  });

  const switchOf = (...args: string[]) =>
    execFileSync('ovs-vsctl', [`--db=unix:${join(lab.folder, 'h1', 'db.sock')}`, ...args], {
      encoding: 'utf8',
    });

  test('a host is reachable again after its tunnel endpoint changes its MAC', async () => {
    const talk = () => guest('a').guest.reaches(addressOf(guest('b').port));
    await until(talk);
    const bridge = switchOf('list-br').match(/^pu-.*$/m)?.[0] ?? '';
    switchOf('set', 'Bridge', bridge, 'other_config:hwaddr="02:00:00:00:00:07"');
    // The other host's tunnel stays in use, so its switch sends no ARP request.
    await until(talk);
  });

  test("a guest's port, the bridge and the switch's settings are restored", async () => {
    const bridge = switchOf('list-br').match(/^pi-.*$/m)?.[0] ?? '';
    // Only ports of guests and metadata; OVN has others of its own.
    const own = () =>
      switchOf('list-ports', bridge)
        .match(/^(tap|pmo).*$/gm)
        ?.join();
    const ports = own();
    for (const loss of [
      ['del-port', bridge, tapOf(guest('b').port.id)],
      ['del-br', bridge, '--', 'clear', 'Open_vSwitch', '.', 'external_ids'],
    ]) {
      switchOf(...loss);
      await until(async () => {
        const isSet = switchOf('get', 'Open_vSwitch', '.', 'external_ids').includes('ovn-remote');
        return isSet && switchOf('--if-exists', 'get', 'Bridge', bridge, 'ports').length > 4;
      });
      await until(() => guest('a').guest.reaches(addressOf(guest('b').port)));
    }
    await until(async () => own() === ports);
  });

  test('killed daemons are restarted', async () => {
    for (const [folder, name, signal = 'SIGKILL'] of [
      ['c', 'northd'],
      ['h0', 'controller'],
      ['h1', 'vswitchd'],
      ['h0', 'vswitchd', 'SIGABRT'],
      ['c', 'central'],
      ['c', 'south'],
      ['h0', 'switchdb'],
    ] as const) {
      const file = join(lab.folder, folder, `${name}.pid`);
      const pid = Number(fs.readFileSync(file, 'utf8'));
      process.kill(pid, signal);
      await until(
        async () =>
          fs.existsSync(file) &&
          Number(fs.readFileSync(file, 'utf8')) !== pid &&
          fs.existsSync(`/proc/${fs.readFileSync(file, 'utf8').trim()}`),
      );
    }
    await until(() => guest('b').guest.reaches(addressOf(guest('a').port)));
    const fresh = await world.make(alice, 'networks', 'network', { name: 'after' });
    await until(async () => nb('show').includes(String(fresh.id)));
  });
});

describe('a row that OVN rejects', () => {
  test('is reported on its resource, and blocks no other change', async () => {
    const port = async (name: string) => {
      created[name] = await world.make(alice, 'ports', 'port', { network_id: id('red'), name });
    };
    await port('parent');
    await port('child');
    const sub_ports = [
      { port_id: id('child'), segmentation_type: 'vlan', segmentation_id: 7 },
    ] as const;
    created.trunk = await world.make(alice, 'trunks', 'trunk', {
      port_id: id('parent'),
      sub_ports,
    });
    await world.rewrite(id('trunk'), { sub_ports: [{ ...sub_ports[0], segmentation_id: 5_000 }] });
    await world.rewrite(id('blue subnet'), { dns_nameservers: 'none' });
    const fresh = await world.make(bob, 'networks', 'network', { name: 'while refused' });
    const statusOf = async (kind: 'network' | 'port', of: unknown) => {
      const { json } = await world.call(admin, 'GET', `/v2.0/${kind}s/${of}`);
      return json[kind]?.status as unknown;
    };
    await until(async () => nb('show').includes(String(fresh.id)));
    await until(async () => (await statusOf('port', id('child'))) === 'ERROR');
    expect(await statusOf('port', id('parent'))).toBe('DOWN');
    const { drift } = world.networks.status();
    expect(drift?.setAside.map(({ subject }) => subject.id).sort()).toEqual(
      [id('child'), id('blue subnet')].sort(),
    );
    await world.rewrite(id('trunk'), { sub_ports });
    await world.rewrite(id('blue subnet'), { dns_nameservers: [] });
    await until(async () => world.networks.status().drift?.inSync === true);
    expect(await statusOf('port', id('child'))).toBe('DOWN');
  });
});

test('shutdown leaves nothing behind', async () => {
  await cloud.unplugAll();
  expect(
    await world.call(admin, 'GET', '/v2.0/agents').then(({ json }) => json.agents?.length),
  ).toBe(4);
  await world.networks.close();
  expect(sh('ip netns list')).not.toContain(`pm-${lab.tag}`);
  for (const host of hosts) expect(sh(`ip -n ${host} -br link`)).not.toMatch(/p[xi]-|pp|tap|pmo/);
  expect(sh(`ps -eo args | grep -c '[ ]${lab.folder}' || true`).trim()).toBe('0');
});
