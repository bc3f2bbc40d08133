/** Network function failover: three members with a WireGuard gateway each, and their clients. */
// @covers cloud/network/functions hosts/members
// @needs root failover networks wireguard bubblewrap iputils-ping procps wireguard-tools

import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import type { TestMachine } from '../support/machines/test-machine.ts';
import { TestMachines } from '../support/machines/test-machines.ts';
import { CloudApi } from './guests/cloud-api.ts';
import { createRoutedNetwork } from './guests/floating-server.ts';

const settings = {
  cloud: { partPower: 6 },
  image: { guest: false },
  compute: { hypervisor: 'fake' },
};
const slowly = { timeoutMs: 300_000 };

let machines: TestMachines;
/** It never fails. */
let client: TestMachine;
const configurations: string[] = [];

async function activeHosts(): Promise<string[]> {
  const { functions = [] } = await call(dataFolder(client.data), 'network-status');
  return functions.flatMap(({ phase, hosts }) => (phase === 'active' ? hosts : [])).sort();
}

const daemonsOf = (machine: TestMachine): number[] =>
  machine.usage().flatMap(({ name, pid }) => (name === 'wireguard-go' ? pid : []));

/** All routers have the same subnet, so the clients take turns. */
async function expectTraffic(): Promise<void> {
  const script = `cat >/run/wg0.conf; wg-quick up /run/wg0.conf >/run/wg0.log 2>&1
    trap 'wg-quick down /run/wg0.conf' EXIT; ping -n -c 1 -w 60 192.168.77.1`;
  for (const input of configurations)
    expect(await client.sh(script, { input })).toMatch('bytes from');
}

async function expectMoved(from: TestMachine, what: string): Promise<void> {
  const startMs = performance.now();
  const seconds = () => ((performance.now() - startMs) / 1_000).toFixed(1);
  const elsewhere = async () => (await activeHosts()).filter((host) => host !== from.name);
  await until(async () => expect(await elsewhere()).toHaveLength(3), slowly);
  const movedS = seconds();
  await expectTraffic();
  console.log(`${what}: moved after ${movedS} s, all three tunnels checked after ${seconds()} s`);
}

beforeAll(async () => {
  machines = await TestMachines.start('functions', { disks: 1 });
  client = machines.get('m3');
  await machines.formCluster(settings);
});

afterEach(({ task }) => {
  if (task.result?.state === 'fail') console.log(`logs are in ${machines.keepLogs()}`);
});
afterAll(() => machines?.remove());

test('functions spread over the members', async () => {
  await until(async () => expect((await client.status()).healthy).toBe(true), slowly);
  const api = new CloudApi(machines, await machines.get('m1').info());
  for (const _ of machines.all) await createRoutedNetwork(api);
  const list = async (kind: string) =>
    (await api.call<Record<string, Record<string, string>[]>>('GET', `/network/v2.0/${kind}`))[
      kind
    ] ?? [];
  await until(
    async () => expect(new Set((await list('agents')).map(({ host }) => host)).size).toBe(3),
    slowly,
  );
  for (const { id } of await list('routers')) {
    const created = await api.call<{ remote_user: { configuration: string } }>(
      'POST',
      '/network/v2.0/vpn/remote-users',
      { remote_user: { router_id: id } },
    );
    configurations.push(created.remote_user.configuration);
    await until(
      async () => expect(await activeHosts()).toHaveLength(configurations.length),
      slowly,
    );
  }
  expect(await activeHosts()).toEqual(['m1', 'm2', 'm3']);
  await expectTraffic();
});

test('a member that is cut off loses its function, and stops its copy when it returns', async () => {
  const member = machines.get('m2');
  await member.cut();
  await expectMoved(member, 'member cut off');
  await member.heal();
  await until(async () => expect(await daemonsOf(member)).toEqual([]), slowly);
  await until(async () => expect((await client.status()).healthy).toBe(true), slowly);
  await expectTraffic();
});

test("the controller's functions move when it loses power, and the others keep running", async () => {
  const [controller, kept] = [machines.get('m1'), daemonsOf(client)];
  expect((await client.status()).machines.find((one) => one.controller)?.name).toBe('m1');
  await controller.powerOff();
  await expectMoved(controller, 'controller powered off');
  expect(daemonsOf(client)).toEqual(expect.arrayContaining(kept));
});
