/** VPNs with a real guest: the guide, the `openstack` client, stacks and the dashboard. */
// @covers cloud/network/functions
// @needs root servers networks guest ipsec wireguard bubblewrap chromium curl iputils-ping jq openssl wireguard-tools python3-openstackclient python3-neutronclient

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { Guest, sh } from '../../cloud/network/testing/lab.ts';
import { get, of, StackDriver } from '../../cloud/orchestration/testing/stack-driver.ts';
import { checkPage } from '../conformance/dashboard/check-pages.ts';
import { DashboardUser } from '../conformance/dashboard/dashboard-user.ts';
import { scriptOf } from '../conformance/guides/guide-script.ts';
import { runOk, TestCloud } from '../support/cloud.ts';
import { OpenStackClient } from '../support/openstack-client.ts';
import { ProjectClient } from '../support/project-client.ts';
import { VpnPeer } from './vpn-peers.ts';

const namespace = `office${process.pid}`;
const serverAddress = '10.2.0.50';
const slowly = { timeoutMs: 240_000 };

let cloud: TestCloud;
let client: OpenStackClient;
let peer: VpnPeer;
let cwd: string;
let office: string;

const reachesServer = () => new Guest(namespace, cwd).reaches(serverAddress, 1);
const read = (name: string): string => fs.readFileSync(join(cwd, name), 'utf8');

/** Variables last from one section to the next, as in a reader's shell. */
function follow(section: string): Promise<string> {
  const script = [
    'set -a; . data/openrc; touch shell; . ./shell',
    scriptOf('user/vpn.md', section),
    'export -p >shell',
  ];
  return runOk('bash', ['-ec', script.join('\n')], {
    cwd,
    env: { HOME: cwd, office },
    timeoutMs: 600_000,
  });
}

beforeAll(async () => {
  cloud = await TestCloud.start(
    'vpn',
    'cloud: { partPower: 6 }\ncompute: { hosts: 1, stopGraceMs: 1000 }',
  );
  cwd = dirname(cloud.data);
  client = new OpenStackClient(cloud, { version: '3.70' });
  await client.ok('network create app-net');
  await client.ok('subnet create --network app-net --subnet-range 10.2.0.0/24 app-subnet');
  await client.ok('router create --external-gateway public app-router');
  await client.ok('router add subnet app-router app-subnet');
  await client.ok('security group create ssh');
  // The office is on the external network, beside the machine's interface.
  office = (await client.json('floating ip create public')).floating_ip_address;
  const device = () => /px-\w+/.exec(sh(`ip route show match ${office}`))?.[0];
  await until(async () => device(), Boolean);
  sh(
    `ip netns add ${namespace}; ip link add link ${device()} name eth0 netns ${namespace} type macvlan`,
  );
  for (const change of [`address add ${office}/24`, 'address add 192.168.50.1', 'link set up'])
    sh(`ip -n ${namespace} ${change} dev eth0`);
  peer = new VpnPeer(namespace, cwd);
});

afterAll(async () => {
  client?.close();
  await peer?.kill();
  await cloud?.remove();
  sh(`ip netns delete ${namespace}`);
});

test('the guide connects an office and a laptop to a server', async () => {
  await until(
    async () => expect(await client.ok('image list --status active')).toMatch('pileus-guest'),
    slowly,
  );
  await client.ok(
    `port create --network app-net --fixed-ip ip-address=${serverAddress} --security-group ssh app`,
  );
  await client.ok('server create --image pileus-guest --flavor m1.tiny --port app app');
  await follow('Allow the traffic');
  await follow('Connect a site');
  await peer.strongSwan(read('cloud.conf'));
  await until(async () => expect(await reachesServer()).toBe(true), slowly);
  await client.until('vpn ipsec site connection show office', { Status: 'ACTIVE' });

  const killedMs = performance.now();
  await peer.strongSwan(read('cloud.conf'));
  await until(async () => expect(await reachesServer()).toBe(true));
  const tookS = (performance.now() - killedMs) / 1_000;
  console.log(`an idle guest is reached ${tookS.toFixed(1)} s after the peer was killed`);
  const events = await new ProjectClient(cloud).call('GET', '/control/v1/events?limit=1000');
  expect.soft(JSON.stringify(events)).toContain('network.ipsec_site_connection.up');

  await follow('Remote users');
  await peer.wireGuard(read('alice.conf'));
  await until(async () => expect(await reachesServer()).toBe(true), slowly);
  expect(await cloud.pileus(['network', 'status'])).toMatch(
    /^wireguard \S+: active on \S+, 0 restarts/m,
  );
  await follow('Revoke a user');
  await until(async () => expect(await reachesServer()).toBe(false), { timeoutMs: 10_000 });

  for (const [type, name] of [
    ['ipsec site connection', 'office'],
    ['endpoint group', 'office'],
    ['endpoint group', 'cloud'],
    ['ipsec policy', 'strong'],
    ['ike policy', 'strong'],
    ['service', 'app-vpn'],
  ]) {
    await client.ok(`vpn ${type} set --description changed ${name}`);
    expect(await client.json(`vpn ${type} show ${name}`)).toMatchObject({ Description: 'changed' });
    expect(await client.ok(`vpn ${type} list --long`)).toContain('changed');
    await client.ok(`vpn ${type} delete ${name}`);
  }
  await client.ok('server delete app');
});

test('a stack joins two routers, and the dashboard shows it and adds more', async () => {
  const site = (own: number, other: number) => {
    const address = { get_attr: [`vpn${other}`, 'external_v4_ip'] };
    const attached = { router: get(`router${own}`), subnet: get(`subnet${own}`) };
    const resources = {
      net: of('Neutron::Net', { name: `net${own}` }),
      subnet: of('Neutron::Subnet', { network: get(`net${own}`), cidr: `10.${own}.0.0/24` }),
      router: of('Neutron::Router', {
        name: `router${own}`,
        external_gateway_info: { network: 'public' },
      }),
      interface: of('Neutron::RouterInterface', attached),
      vpn: of('Neutron::VPNService', attached),
      site: of('Neutron::IPsecSiteConnection', {
        name: `to${other}`,
        vpnservice_id: get(`vpn${own}`),
        ikepolicy_id: get('ike'),
        ipsecpolicy_id: get('esp'),
        peer_address: address,
        peer_id: address,
        peer_cidrs: [`10.${other}.0.0/24`],
        psk: 'secret',
        dpd: { actions: 'restart' },
      }),
    };
    return Object.fromEntries(Object.entries(resources).map(([name, one]) => [name + own, one]));
  };
  const api = new ProjectClient(cloud);
  const project = (await cloud.session()).url.replace(/.*AUTH_/, '');
  const stack = new StackDriver(
    (method, path, body) => api.call(method, `/orchestration/v1/${project}${path}`, body),
    'sites',
  );
  const policies = { ike: of('Neutron::IKEPolicy'), esp: of('Neutron::IPsecPolicy') };
  expect(await stack.create({ ...policies, ...site(5, 6), ...site(6, 5) })).toMatch(
    'CREATE_COMPLETE',
  );
  await client.until('vpn ipsec site connection show to5', { Status: 'ACTIVE' });

  const person = await DashboardUser.before(cloud);
  try {
    await person.logIn();
    await person.show('vpn?new');
    await person.submit(
      { Name: 'branch', 'Peer address': office, 'Peer subnets': '10.2.0.0/16' },
      /overlaps/,
    );
    await checkPage(person, 'vpn-form');
    await person.submit({ 'Peer subnets': '192.168.60.0/24' });
    await person.button('Add remote user').click();
    await person.field('Name').fill('bob');
    const file = await person.download(person.page.locator('dialog[open] [type=submit]'));
    await person.row('bob').getByText('Active').waitFor();
    await peer.wireGuard(fs.readFileSync(file, 'utf8'));
    await person.row('bob').getByText('Connected').waitFor();
    await person.row('branch').getByText('The peer does not answer').waitFor();
    await checkPage(person, 'vpn');
    await person.show('networks');
    for (const node of ['to5 Active', 'branch Down', 'WireGuard Active'])
      await person.link(`VPN ${node}`).waitFor();
    await checkPage(person, 'vpn-topology');
    await person.link('VPN branch Down').click();
    await person.row('branch').getByRole('button', { name: 'Delete' }).click();
    await person.submit();
  } finally {
    await person.close();
  }
  expect(await stack.remove()).toMatch('DELETE_COMPLETE');
  for (const type of ['ike policy', 'ipsec policy', 'endpoint group'])
    expect(await client.json(`vpn ${type} list`)).toEqual([]);
});
