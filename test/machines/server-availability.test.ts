/** Real guests on three machines: migration, evacuation, and outages that must not evacuate. */
// @covers compute-hooks/availability
// @alone
// @needs root failover servers networks guest postgresql iputils-ping libnbd-bin nftables procps curl

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { launcher } from '../support/cloud.ts';
import type { TestMachine } from '../support/machines/test-machine.ts';
import { TestMachines } from '../support/machines/test-machines.ts';
import { type Guests, guestSettings, prepareGuests, startGuests } from './guests/guests.ts';

let machines: TestMachines;
let guests: Guests;
let extra: ChildProcess | undefined;

beforeAll(async () => {
  await prepareGuests();
  machines = await TestMachines.start('ha');
  const first = machines.get('m1');
  first.writeSettings(guestSettings);
  await first.pileus(['up', '--host', first.address, ...first.deviceOptions]);
  guests = await startGuests(machines, await first.info());
}, 900_000);

afterEach(({ task }) => {
  if (task.result?.state === 'fail') console.log(`logs are in ${machines.keepLogs()}`);
});
afterAll(async () => {
  if (extra?.kill()) await once(extra, 'exit');
  await machines?.remove();
});

const pids = () => [guests.small, guests.database].flatMap((server) => server.processes());

/** Waits for a healthy cluster with all hosts connected. Returns the controller first. */
async function settled(hosts = 4): Promise<[TestMachine, TestMachine, TestMachine]> {
  const status = await until(
    () => machines.get('m1').status(),
    ({ healthy }) => healthy,
  );
  const list = () => machines.get('m1').pileus(['host', 'list', '--json']);
  await until(list, (printed) => printed.match(/"joined": ?true/g)?.length === hosts, {
    timeoutMs: 30_000,
  });
  const names = status.machines
    .filter(({ kind }) => kind === 'member')
    .sort((a, b) => Number(b.controller) - Number(a.controller));
  const at = (index: number) => machines.get(names[index]?.name ?? '');
  return [at(0), at(1), at(2)];
}

test('servers and floating IPs keep working while their machine becomes a member', async () => {
  const { small, database } = guests;
  const first = machines.get('m1');
  const [before, gapMs] = [pids(), small.probe(first)];
  const invitation = await first.pileus(['invite']);
  await machines.join(machines.get('m2'), invitation);
  const [token = ''] = /(?<= join )pileus-\S+/.exec(invitation) ?? [];
  await machines
    .get('m3')
    .pileus(['join', token, '--zone', 'east', ...machines.get('m3').deviceOptions]);
  await settled(3);
  await database.commitsMore();
  expect(pids()).toEqual(before);
  console.log(`two members joined: gap ${gapMs()} ms`);
  for (const machine of machines.all)
    expect(await machine.sh(`curl --noproxy '*' -sm 30 ${small.address}`)).toContain(small.id);
  const zones = await guests.cloud.api.call('GET', '/compute/v2.1/os-availability-zone');
  expect(
    JSON.stringify(zones)
      .match(/east|nova/g)
      ?.sort(),
  ).toEqual(['east', 'nova']);
});

// It runs beside the test, and `settled` requires it to follow each failover.
test('a compute-only host joins', async () => {
  const first = machines.get('m1');
  await first.pileus(['host', 'add', 'extra']);
  const folder = join(machines.folder, 'extra');
  fs.cpSync(join(first.data, 'hosts/extra'), folder, { recursive: true });
  const config = join(folder, 'compute.yaml');
  fs.appendFileSync(config, 'settings: { compute: { hypervisor: fake } }\n');
  extra = spawn(launcher, ['run', 'compute', '--config', config], { stdio: 'ignore' });
  await settled();
  type Services = { services: { id: string }[] };
  const { api } = guests.cloud;
  const { services } = await api.call<Services>('GET', '/compute/v2.1/os-services?host=extra');
  expect(services).toHaveLength(1);
  await api.call('PUT', `/compute/v2.1/os-services/${services[0]?.id}`, { status: 'disabled' });
});

const faults = {
  'loses power': [(one) => one.powerOff(), (one) => one.boot()],
  freezes: [(one) => one.freeze(), (one) => one.thaw()],
  'is cut off one way': [(one) => one.cut('inbound'), (one) => one.heal()],
} as const satisfies Record<string, ((machine: TestMachine) => unknown)[]>;

test.each(Object.entries(faults))('the controller %s', async (name, [fail, restore]) => {
  const { small, database } = guests;
  const [victim, survivor, observer] = await settled();
  await database.moveTo(victim.name);
  await small.moveTo(survivor.name);
  await database.commitsMore();
  await small.answers(observer);
  const [before, boots, gapMs] = [small.processes(), database.bootCount, small.probe(observer)];
  const startMs = performance.now();
  await fail(victim);
  const isElsewhere = (hosts: string[]) => hosts.some((host) => host !== victim.name);
  expect(await until(async () => database.runningOn(), isElsewhere)).toHaveLength(1);
  const startedS = Math.round((performance.now() - startMs) / 1_000);
  await database.commitsMore();
  const committedS = Math.round((performance.now() - startMs) / 1_000);
  await restore(victim);
  await until(
    async () => database.processes(),
    (found) => found.length === 1,
  );
  await settled();
  await database.commitsMore();
  const gap = gapMs();
  console.log(`${name}: QEMU after ${startedS} s, commits after ${committedS} s, gap ${gap} ms`);
  expect([small.processes(), database.bootCount]).toEqual([before, boots + 1]);
  const { output } = await database.act<{ output: string }>({ 'os-getConsoleOutput': {} });
  expect(output).toMatch(/source=metadata|metadata found late/);
  // The deadline of docs/operator/machines.md.
  expect.soft(committedS).toBeLessThanOrEqual(90);
});

test('a serial console opens after failovers', async () => {
  const { small, cloud } = guests;
  const wanted = { remote_console: { protocol: 'serial', type: 'serial' } };
  const path = `/compute/v2.1/servers/${small.id}/remote-consoles`;
  const created = await cloud.api.call<{ remote_console: { url: string } }>('POST', path, wanted);
  const socket = new WebSocket(created.remote_console.url);
  socket.binaryType = 'arraybuffer';
  let heard = '';
  socket.onmessage = ({ data }) => {
    heard += Buffer.from(data).toString();
  };
  await once(socket, 'open');
  socket.send(Buffer.from('\n'));
  await until(() => expect(heard).toContain('login:'), { timeoutMs: 30_000 });
  socket.close();
});

test('a planned stop evacuates nothing', async () => {
  const [host, before] = [machines.get(await guests.database.host()), pids()];
  await host.pileus(['down']);
  await sleep(50_000);
  expect(pids()).toEqual(before);
  await host.pileus(['up']);
  await settled();
  await guests.database.commitsMore();
  expect(pids()).toEqual(before);
});

test('a total cut pauses the guests, and restarts none', async () => {
  const before = pids();
  for (const machine of machines.all) await machine.cut();
  await sleep(50_000);
  expect(pids()).toEqual(before.map((one) => ({ ...one, isStopped: true })));
  for (const machine of machines.all) await machine.heal();
  await settled();
  await guests.database.commitsMore();
  expect(pids()).toEqual(before);
});

test('after all machines lose power, the guests run again and the database is consistent', async () => {
  const { small, database } = guests;
  await Promise.all(machines.all.map((machine) => machine.powerOff()));
  const startMs = performance.now();
  await Promise.all(machines.all.map((machine) => machine.boot()));
  await database.commitsMore();
  for (const machine of machines.all) await small.answers(machine);
  console.log(`guests serve ${Math.round((performance.now() - startMs) / 1_000)} s after power on`);
  expect(pids()).toHaveLength(2);
  await database.verify();
});
