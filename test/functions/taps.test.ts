/** Port mirrors and Suricata with real traffic on two hosts. */
// @covers cloud/network/taps
// @needs root networks busybox python3 suricata bubblewrap curl iputils-ping tcpdump

import * as fs from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { tapOf } from '../../cloud/network/host/names.ts';
import { sh } from '../../cloud/network/testing/lab.ts';
import { bob } from '../../cloud/network/testing/test-network.ts';
import {
  addressOf,
  type PluggedGuest,
  type TwoHosts,
} from '../../cloud/network/testing/two-hosts.ts';
import { openHosts, populate, type RoutedSite } from './routed-site.ts';

let site: TwoHosts;
let net: RoutedSite;
let detector: string;

const soon = { timeoutMs: 30_000 };
const hex = (text: string): string => Buffer.from(text).toString('hex');
const alerts = () => site.world.events.filter(({ type }) => type === 'network.intrusion.alert');
const signatureIds = () => alerts().map(({ payload }) => Number(payload?.signature_id));

const active = (id: string) =>
  until(
    async () =>
      expect((await net.call('GET', `taas/tap_services/${id}`)).tap_service).toMatchObject({
        status: 'ACTIVE',
        status_reason: null,
      }),
    soon,
  );

async function tap(tap_service_id: string, source: PluggedGuest, direction: string): Promise<void> {
  await net.make('taas/tap_flows', 'tap_flow', {
    tap_service_id,
    direction,
    source_port: source.port.id,
  });
  await active(tap_service_id);
}

async function send(to: PluggedGuest, port: number, text: string): Promise<void> {
  const { out } = await net.client.guest.python(
    `import socket; s=socket.create_connection(("${addressOf(to.port)}",${port}),5); s.sendall(bytes.fromhex("${hex(text)}")); s.recv(999)`,
  );
  expect(out).toBe('');
}
const get = (path: string, header = 'Accept: */*') =>
  send(net.web, 8_080, `GET ${path} HTTP/1.1\r\nHost: web\r\n${header}\r\n\r\n`);

function suricataPid(): number {
  const id = site.world.networks.status().functions?.find(({ kind }) => kind === 'suricata')
    ?.instances[0]?.id;
  const pids = sh(`ip netns pids pf-${site.lab.tag}1-${id?.slice(0, 8)}`).match(/\d+/g);
  return Number(
    pids?.find((pid) => /suricata/i.test(fs.readFileSync(`/proc/${pid}/comm`, 'utf8'))),
  );
}

beforeAll(async () => {
  site = await openHosts('ft');
  net = await populate(site);
  await net.web.guest.run(`busybox httpd -p 8080 -h ${site.lab.folder}`);
});
afterAll(() => site.close());

test('a server receives the chosen directions of local and remote ports', async () => {
  const monitor = await net.server('mon', 'b', 0);
  const saw = await monitor.guest.record();
  const service = await net.make('taas/tap_services', 'tap_service', { port_id: monitor.port.id });
  await tap(service, net.web, 'IN');
  await tap(service, net.neighbor, 'OUT');
  await send(net.web, 80, 'to the web');
  await send(net.neighbor, 80, 'to the neighbor');
  await until(
    () =>
      expect(['to the web', 'nb 10.2.', 'web 10.2.', 'to the neighbor'].map(hex).map(saw)).toEqual([
        true,
        true,
        false,
        false,
      ]),
    soon,
  );
  await send(monitor, 80, 'it keeps its own traffic');
  await net.call('DELETE', `taas/tap_services/${service}`);
  await until(() => expect(sh('ip netns')).not.toContain(`pf-${site.lab.tag}`), soon);
  await send(net.web, 80, 'afterwards');
  expect(saw(hex('afterwards'))).toBe(false);
});

test('an alert names the server and the project, and ordinary traffic raises none', async () => {
  detector = await net.make('taas/tap_services', 'tap_service', { detector: 'suricata' });
  // The switch has cached flows for this path when the mirror is added.
  await net.client.guest.run(
    `for n in $(seq 20); do curl -s ${addressOf(net.web.port)}:8080; sleep 1; done >/dev/null 2>&1 &`,
  );
  await tap(detector, net.web, 'BOTH');
  await get('/index.html?q=select+a+union');
  await send(net.neighbor, 80, 'not mirrored: uid=0(root)');
  await get('/pileus-ids-test');
  await until(
    () =>
      expect(alerts()).toMatchObject([
        {
          projectId: 'aaaa',
          resource: { type: 'server', id: 'server-web' },
          payload: { signature: 'Detector test', source_ip: addressOf(net.client.port) },
        },
      ]),
    soon,
  );
  expect((await net.call('GET', 'taas/tap_alerts')).tap_alerts).toHaveLength(1);
  expect((await net.call('GET', 'taas/tap_alerts', undefined, bob)).tap_alerts).toEqual([]);
  const memory = fs.readFileSync(`/proc/${suricataPid()}/smaps_rollup`, 'utf8');
  console.log(memory.match(/^[RP]ss:.*/gm)?.join(', '));
  expect(Number(/^Pss: +(\d+)/m.exec(memory)?.[1]) / 1_024).toBeLessThan(40);
});

test('each built-in signature matches its sample', async () => {
  const lookup = '\x24{jndi:sample}';
  for (const query of ['../../x', '1+union+select+1', '%3Cscript', ';cat%20x', lookup, '/.env'])
    await get(`/?q=${query}`);
  for (const header of [`X: ${lookup}`, 'X: () { :; }', 'User-Agent: sqlmap'])
    await get('/', header);
  for (const text of [
    'uid=0(root)',
    'root:x:0:0:',
    '-----BEGIN NO PRIVATE KEY-----',
    '"mining.subscribe"',
  ])
    await send(net.web, 80, text);
  await net.client.guest.python(
    `import socket; [socket.socket().connect_ex(("${addressOf(net.web.port)}",p)) for p in [22,25]*60]`,
  );
  await until(
    () =>
      expect(new Set(signatureIds())).toEqual(
        new Set(Array.from({ length: 17 }, (_, at) => at + 1)),
      ),
    soon,
  );
});

test('every character of a custom signature stays text', async () => {
  const every = String.fromCharCode(...Array.from({ length: 127 }, (_, at) => at + 1));
  const text = `${every}é"; sid:9;)\npass ip any any -> any any (sid:99;)`;
  const signatures = ['tcp', 'udp', 'icmp', 'http'].map((protocol) => ({
    protocol,
    name: protocol + text,
    content: text,
  }));
  const pid = suricataPid();
  await net.call('PUT', `taas/tap_services/${detector}`, {
    tap_service: { name: text, signatures },
  });
  await active(detector);
  await send(net.web, 80, text);
  await until(
    () => expect(alerts().map(({ payload }) => payload?.signature)).toContain(`tcp${text}`),
    soon,
  );
  expect(suricataPid()).toBe(pid);
});

test('detection survives a restart of the cloud, a killed daemon and a replugged port', async () => {
  const count = () => signatureIds().filter((id) => id === 1).length;
  await site.restart(() => get('/pileus-ids-test'));
  await active(detector);
  await until(async () => expect(await count()).toBe(2), soon);
  process.kill(suricataPid(), 'SIGKILL');
  const { port } = net.web;
  sh(`ovs-vsctl --db=unix:$(find ${site.lab.folder}/h1 -name db.sock) del-port ${tapOf(port.id)}`);
  await site.world.networks.hosts.get(site.hosts[1])?.plug({ ...port, deviceId: 'server-web' });
  await until(
    async () => expect(await get('/pileus-ids-test').then(count)).toBeGreaterThan(2),
    soon,
  );
});
