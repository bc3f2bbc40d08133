/**
 * A load balancer, firewalls, a VPN and a detector together, with real guests. Each test builds on
 * the earlier ones. The guest `office` relays connections through the VPN to the guest `app`, so
 * the test can time traffic between guests.
 */
// @covers cloud/network/functions

import * as fs from 'node:fs';
import { connect } from 'node:net';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { ensurePackages } from '#common/system/packages';
import { until } from '#common/testing/until';
import type { Json } from '../../cloud/network/testing/test-network.ts';
import { get, of, StackDriver } from '../../cloud/orchestration/testing/stack-driver.ts';
import { checkPage } from '../conformance/dashboard/check-pages.ts';
import { DashboardUser } from '../conformance/dashboard/dashboard-user.ts';
import { scriptOf } from '../conformance/guides/guide-script.ts';
import { runOk, TestCloud } from '../support/cloud.ts';
import { installOpenTofu, type OpenTofu } from '../support/programs.ts';
import { ProjectClient } from '../support/project-client.ts';

const slowly = { timeoutMs: 300_000 };
const relayed = { echo: 7_000, web: 7_001, balancer: 7_002 };
/**
 * Not 80, which `office` also reaches directly: equal source ports would collide
 * (cloud/network/host/DESIGN.md).
 */
const memberPort = 8_080;
const net = '/network/v2.0';
const lbaas = '/load-balancer/v2.0/lbaas';

let cloud: TestCloud;
let api: ProjectClient;
let openTofu: OpenTofu;
let cwd: string;
let app: Awaited<ReturnType<typeof boot>>;
let office: typeof app;

/** Variables last from one call to the next, as in a reader's shell. */
const shell = (script: string, env: Record<string, string>): Promise<string> =>
  runOk(
    'bash',
    ['-ec', `set -a; . data/openrc; touch shell; . ./shell\n${script}\nexport -p >shell`],
    {
      cwd,
      env: { HOME: cwd, ...env },
      timeoutMs: 600_000,
    },
  );
const tofu = (command: string) => shell(`${openTofu.program} ${command} -no-color`, openTofu.env);
const follow = (page: string, ...sections: readonly string[]) =>
  shell(sections.map((one) => scriptOf(`user/${page}.md`, one)).join(''), { address: app.address });

async function list(path: string): Promise<Json[]> {
  return Object.values(await api.call('GET', path)).find(Array.isArray) ?? [];
}
const idOf = async (path: string) => String((await list(path))[0]?.id);
const create = async (path: string, member: string, values: object): Promise<Json> =>
  (await api.call<Json>('POST', path, { [member]: values }))[member] ?? {};
const alerts = () => list('/control/v1/events?type=network.intrusion.alert&limit=1000');

/** The status of a request on a new connection, or the error. */
function request(host: string, port: number, { path = '/', localPort = 0 } = {}): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, localPort, signal: AbortSignal.timeout(10_000) });
    socket.write(`GET ${path} HTTP/1.0\r\nHost: app\r\n\r\n`);
    socket.once('data', (text) => {
      resolve(String(text).slice(9, 12));
      socket.resetAndDestroy();
    });
    socket.on('error', (error) => resolve(error.message)).on('close', () => resolve('closed'));
  });
}

async function boot(name: string, ip_address: string, services: Readonly<Record<number, string>>) {
  const port = await create(`${net}/ports`, 'port', {
    network_id: await idOf(`${net}/networks?name=${name}-net`),
    fixed_ips: [{ ip_address }],
    security_groups: [await idOf(`${net}/security-groups?name=ssh`)],
  });
  const lines = Object.entries(services).map(
    ([number, command]) => `setsid nc -ll -p ${number} -e ${command} >/dev/null 2>&1 &`,
  );
  const { id } = await create('/compute/v2.1/servers', 'server', {
    name,
    imageRef: await idOf('/image/v2/images?name=pileus-guest'),
    flavorRef: (await list('/compute/v2.1/flavors')).find((one) => String(one.name) === 'm1.tiny')
      ?.id,
    networks: [{ port: port.id }],
    user_data: btoa(['#!/bin/sh', ...lines, ''].join('\n')),
  });
  const floating = await create(`${net}/floatingips`, 'floatingip', {
    port_id: port.id,
    floating_network_id: await idOf(`${net}/networks?name=public`),
  });
  return { id, portId: String(port.id), address: String(floating.floating_ip_address) };
}

/** Returns the path of a new first rule of a policy. */
async function insertRule(policyName: string, rule: object): Promise<string> {
  const { id } = await create(`${net}/fwaas/firewall_rules`, 'firewall_rule', {
    protocol: 'tcp',
    action: 'allow',
    ...rule,
  });
  const policy = await idOf(`${net}/fwaas/firewall_policies?name=${policyName}`);
  await api.call('PUT', `${net}/fwaas/firewall_policies/${policy}/insert_rule`, {
    firewall_rule_id: id,
  });
  return `${net}/fwaas/firewall_rules/${id}`;
}

function printTimes(what: string, timesMs: readonly number[]): void {
  console.log(`${what}: ${timesMs.map(Math.round).join(', ')} ms`);
}

beforeAll(async () => {
  ensurePackages(['jq', 'python3-neutronclient', 'python3-aodhclient'], 'the guides');
  cloud = await TestCloud.start(
    'functions',
    'cloud: { partPower: 6 }\ncompute: { hosts: 1, stopGraceMs: 1000 }',
  );
  cwd = dirname(cloud.data);
  api = new ProjectClient(cloud);
  openTofu = await installOpenTofu('openstack', cwd, '3.4.0');
  fs.copyFileSync(join(import.meta.dirname, 'all-functions.tf'), join(cwd, 'main.tf'));
});
afterAll(() => cloud?.remove());

test('Terraform applies a balancer, a firewall and a VPN, and then plans no change', async () => {
  await tofu('init');
  await tofu('apply -auto-approve');
  expect(await tofu('plan')).toContain('No changes');
});

test('guests reach each other through them', async () => {
  await until(
    async () => expect(await list('/image/v2/images?status=active')).toHaveLength(1),
    slowly,
  );
  const { id: security_group_id } = await create(`${net}/security-groups`, 'security_group', {
    name: 'ssh',
  });
  await create(`${net}/security-group-rules`, 'security_group_rule', {
    security_group_id,
    direction: 'ingress',
  });
  app = await boot('app', '10.2.0.50', { [relayed.echo]: 'cat', [memberPort]: 'nc 127.0.0.1 80' });
  office = await boot('office', '10.5.0.50', {
    [relayed.echo]: `nc 10.2.0.50 ${relayed.echo}`,
    [relayed.web]: 'nc 10.2.0.50 80',
    [relayed.balancer]: 'nc 10.2.0.80 81',
  });
  for (const port of [relayed.web, relayed.balancer])
    await until(async () => expect(await request(office.address, port)).toBe('200'), slowly);
});

test('a firewall rule cuts an open connection', async () => {
  const rule = await insertRule('office', {
    destination_ip_address: '10.2.0.50',
    destination_port: relayed.echo,
  });
  const timesMs: number[] = [];
  for (let round = 0; round < 5; round++) {
    await api.call('PUT', rule, { firewall_rule: { action: 'allow' } });
    let echoedMs = 0;
    const socket = connect({ host: office.address, port: relayed.echo, noDelay: true });
    socket.on('data', () => (echoedMs = performance.now()));
    const sending = setInterval(() => socket.write('x'), 25);
    try {
      await until(() => expect(performance.now() - echoedMs).toBeLessThan(50), {
        timeoutMs: 30_000,
      });
      const askedMs = performance.now();
      await api.call('PUT', rule, { firewall_rule: { action: 'deny' } });
      await sleep(4_000);
      timesMs.push(echoedMs - askedMs);
    } finally {
      clearInterval(sending);
      socket.destroy();
    }
  }
  printTimes('rule requested to last echo', timesMs);
});

test('the guides protect and watch a server, and an alert raises an alarm', async () => {
  expect(await follow('firewalls', 'Protect a network', 'Block an address')).toContain('ACTIVE');
  const printed = await follow(
    'intrusion-detection',
    'Watch a server',
    'Receive alerts',
    'Signatures',
  );
  expect(printed).toContain(`"server_id": "${app.id}"`);
  expect(await shell('openstack alarm show intrusion -f value -c state', {})).toMatch(/^alarm/);
});

test('a request becomes an alert in the journal', async () => {
  const timesMs: number[] = [];
  for (let round = 0; round < 5; round++) {
    const { length } = await alerts();
    const askedMs = performance.now();
    await request(office.address, relayed.web, { path: '/admin' });
    await until(async () => expect(await alerts()).toHaveLength(length + 1), { timeoutMs: 20_000 });
    timesMs.push(performance.now() - askedMs);
  }
  expect((await alerts()).at(-1)).toMatchObject({
    payload: { signature: 'Admin page', server_id: app.id, source_ip: '10.5.0.50' },
  });
  printTimes('request to alert', timesMs);
});

/** Changes each function without closing a path. */
async function changeAll(round: number, rule: string): Promise<void> {
  await api.call('PUT', rule, { firewall_rule: { source_ip_address: `192.0.2.${round}` } });
  for (const pool of await list(`${lbaas}/pools`)) {
    const members = `${lbaas}/pools/${pool.id}/members`;
    await api.call('PUT', `${members}/${await idOf(members)}`, { member: { weight: 1 + round } });
    await api.call('PUT', `${lbaas}/pools/${pool.id}`, {
      pool: { lb_algorithm: round % 2 ? 'ROUND_ROBIN' : 'SOURCE_IP' },
    });
  }
  const toggle = async (path: string, member: string, values: object) =>
    round % 2 === 0
      ? create(path, member, { ...values, name: 'passing' })
      : api.call('DELETE', `${path}/${await idOf(`${path}?name=passing`)}`);
  await toggle(`${net}/vpn/remote-users`, 'remote_user', {
    router_id: await idOf(`${net}/routers?name=app-router`),
  });
  await toggle(`${net}/taas/tap_flows`, 'tap_flow', {
    tap_service_id: await idOf(`${net}/taas/tap_services`),
    source_port: office.portId,
    direction: 'BOTH',
  });
}

test('ten minutes of traffic and changes abort no switch', { timeout: 1_200_000 }, async () => {
  const read = (name: string) =>
    fs.globSync(join(cloud.data, 'run/net/*', name)).map((file) => fs.readFileSync(file, 'utf8'));
  const pids = read('vswitchd.pid');
  expect(pids).toHaveLength(1);
  const vip = String(
    (await list(`${net}/floatingips?fixed_ip_address=10.2.0.80`))[0]?.floating_ip_address,
  );
  const paths = [
    ['HTTP balancer', vip, 80],
    ['TCP balancer', vip, 81],
    ['floating IP', app.address, 80],
    ['VPN', office.address, relayed.web],
    ['VPN to balancer', office.address, relayed.balancer],
  ] as const;
  await insertRule('incoming', { destination_port: memberPort });
  for (const [, host, port] of paths)
    await until(async () => expect(await request(host, port)).toBe('200'), slowly);
  const rule = await insertRule('incoming', { action: 'deny', source_ip_address: '192.0.2.0' });
  const outcomes: Record<string, number> = {};
  let isRunning = true;
  const traffic = paths.map(async ([name, host, port], at) => {
    for (let count = 0; isRunning; count++) {
      // Reusing a source port after about half a minute provokes the abort
      // (cloud/network/host/DESIGN.md).
      const localPort = 61_000 + at * 100 + (count % 64);
      const [status] = await Promise.all([request(host, port, { localPort }), sleep(500)]);
      outcomes[`${name}: ${status}`] = (outcomes[`${name}: ${status}`] ?? 0) + 1;
    }
  });
  try {
    for (let round = 0; round < 40; round++)
      await Promise.all([changeAll(round, rule), sleep(15_000)]);
  } finally {
    isRunning = false;
    await Promise.all(traffic);
    console.log(outcomes);
  }
  expect(read('vswitchd.log').map((log) => log.match(/assertion .*|.*died.*/g))).toEqual([null]);
  expect(read('vswitchd.pid')).toEqual(pids);
  expect(Object.keys(outcomes).sort()).toEqual(paths.map(([name]) => `${name}: 200`).sort());
});

test('the dashboard creates a firewall and a detector, and shows alerts and health', async () => {
  const person = await DashboardUser.before(cloud);
  onTestFinished(() => person.close());
  person.page.setDefaultTimeout(90_000);
  await person.logIn();
  for (const page of ['firewalls', 'detection']) {
    await person.show(`${page}?new`);
    await person.field('office (10.5.0.50)').check();
    await checkPage(person, `${page}-form`);
    await person.submit({ Name: 'desk' });
    await person.row('desk').getByText('Active', { exact: true }).waitFor();
  }
  await person.row('Detector test').getByRole('link', { name: 'app' }).first().waitFor();
  await checkPage(person, 'detection');
  expect(await request(office.address, relayed.web)).not.toBe('200');
  await person.show('networks');
  await person.link('Detector desk Active').waitFor();
  await checkPage(person, 'functions-topology');
  await person.link('Firewall desk Active').click();
  await person.button('Add rule').first().click();
  await person.submit({ 'Port range': '70000' }, 'This value is not valid');
  await person.submit({ 'Port range': '7000-7002' });
  await until(async () => expect(await request(office.address, relayed.web)).toBe('200'), slowly);
  await checkPage(person, 'firewall-rules');
  for (const page of ['firewalls', 'detection']) {
    await person.show(page);
    await person.row('desk').getByRole('button', { name: 'Delete' }).click();
    await person.submit();
  }
  expect(await list(`${net}/fwaas/firewall_rules?description~=dashboard`)).toEqual([]);
});

test('a stack creates a firewall and a port mirror', async () => {
  await follow('firewalls', 'Remove a firewall');
  await follow('intrusion-detection', 'Stop watching');
  const project = (await cloud.session()).url.replace(/.*AUTH_/, '');
  const stack = new StackDriver(
    (method, path, body) => api.call(method, `/orchestration/v1/${project}${path}`, body),
    'guarded',
  );
  const router_ids = [await idOf(`${net}/routers?name=app-router`)];
  const resources = (rule: object) => ({
    rule: of('Neutron::FirewallRule', { ...rule }),
    policy: of('Neutron::FirewallPolicy', { firewall_rules: [get('rule')] }),
    firewall: of('Neutron::Firewall', {
      firewall_policy_id: get('policy'),
      value_specs: { router_ids },
    }),
    service: of('Neutron::TaaS::TapService', { port: office.portId }),
    flow: of('Neutron::TaaS::TapFlow', { tap_service: get('service'), port: app.portId }),
  });
  expect(
    await stack.create(resources({ action: 'reject', protocol: 'tcp', destination_port: '80' })),
  ).toMatch('CREATE_COMPLETE');
  await until(async () => expect(await request(app.address, 80)).toMatch('ECONNREFUSED'), {
    timeoutMs: 30_000,
  });
  expect(await stack.update(resources({ action: 'allow' }))).toMatch('UPDATE_COMPLETE');
  await until(async () => expect(await request(app.address, 80)).toBe('200'), slowly);
  await until(
    async () => expect(await list(`${net}/taas/tap_flows`)).toMatchObject([{ status: 'ACTIVE' }]),
    slowly,
  );
  expect(await stack.remove()).toMatch('DELETE_COMPLETE');
});

test('Terraform destroys what it has created', async () => {
  for (const { id } of [app, office]) await api.call('DELETE', `/compute/v2.1/servers/${id}`);
  await until(async () => expect(await list('/compute/v2.1/servers')).toEqual([]), slowly);
  for (const { portId } of [app, office]) await api.call('DELETE', `${net}/ports/${portId}`);
  expect(await tofu('destroy -auto-approve')).toContain('Destroy complete');
});
