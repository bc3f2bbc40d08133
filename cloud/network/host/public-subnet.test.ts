/** Changes of the public subnet, on real OVN with one host in a namespace. */
// @needs root networks
import { execFileSync } from 'node:child_process';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Failure, systemNet } from '#common';
import { until } from '#common/testing/until';
import { Lab } from '../testing/lab.ts';
import { admin, openTestNetwork, type TestNetwork } from '../testing/test-network.ts';
import { deviceNames } from './names.ts';

const lab = new Lab(`w${process.pid.toString(36)}`);
const [namespace] = lab.twoHosts();
let world: TestNetwork;
/** The address of another cloud on the machine. */
let taken = '172.24.4.1/24';
let leg: string | undefined;

const device = deviceNames(lab.tag).external;
const addresses = () =>
  execFileSync('ip', ['-n', namespace, '-br', '-4', 'address', 'show', 'dev', device], {
    encoding: 'utf8',
  }).split(/\s+/);

beforeAll(async () => {
  world = await openTestNetwork('sqlite', { reconcileMs: 1_000 });
  await world.networks.connect({
    net: systemNet,
    folder: lab.folder,
    hosts: [
      { folder: `${lab.folder}/h`, hostname: 'h', namespace, tag: lab.tag, external: () => leg },
    ],
    prepare: async () => {
      const next = await world.networks.hostAddress();
      if (next === taken)
        throw new Failure('conflict', 'taken', 'Taken', { facts: { advice: 'another' } });
      leg = next;
    },
  });
});
afterAll(async () => {
  await world.close();
  lab.close();
});

const subnetOf = async (network: string, cidr: string) =>
  await world.make(admin, 'subnets', 'subnet', {
    network_id: network,
    ip_version: 4,
    cidr,
    enable_dhcp: false,
  });

test('a range in use is refused, and a replacement subnet is applied without a restart', async () => {
  const { networks = [] } = (await world.call(admin, 'GET', '/v2.0/networks?name=public')).json;
  const network = String(networks[0]?.id);
  // A router makes the backend start.
  await world.make(admin, 'routers', 'router', { name: 'r' });
  await until(async () => world.networks.status().state === 'missing');
  const { subnets = [] } = (await world.call(admin, 'GET', '/v2.0/subnets?name=public')).json;
  await world.call(admin, 'DELETE', `/v2.0/subnets/${subnets[0]?.id}`);
  await until(async () => world.networks.status().state === 'ready');
  const second = await subnetOf(network, '172.24.5.0/24');
  await until(async () => addresses().includes('172.24.5.1/24'));

  // After a change to a range in use, the host keeps its address until that range is free.
  taken = '172.24.6.1/24';
  await world.call(admin, 'DELETE', `/v2.0/subnets/${second.id}`);
  await subnetOf(network, '172.24.6.0/24');
  await until(async () => world.networks.status().state === 'missing');
  taken = '';
  const isMoved = () =>
    addresses().includes('172.24.6.1/24') && !addresses().includes('172.24.5.1/24');
  await until(async () => isMoved());
  expect(world.networks.status().state).toBe('ready');
});
