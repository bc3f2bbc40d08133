/**
 * One of three machines fails in each way, while it is the controller and runs the database guest.
 * A case takes about two minutes. `--thorough` repeats the faults on other machines, and
 * `PILEUS_FAULTS='m1 frozen,m2 destroyed'` selects some.
 */
// @covers failover compute-hooks/availability
// @alone
// @needs root failover servers networks guest postgresql iputils-ping libnbd-bin nftables procps

import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { casesOf } from '#common/testing/cases';
import type { TestMachine } from '../support/machines/test-machine.ts';
import type { TestMachines } from '../support/machines/test-machines.ts';
import {
  controllerOf,
  findLost,
  idleMegabytes,
  say,
  secondsSince,
  takePauses,
  untilWorking,
} from './failover/cluster-state.ts';
import {
  cutAllPower,
  formFullCluster,
  type Load,
  startLoad,
  startMachinesForGuests,
  untilEvacuated,
  untilRecovered,
} from './failover/loaded-cluster.ts';
import { machineFaults } from './failover/machine-faults.ts';
import { CloudApi } from './guests/cloud-api.ts';
import { createRoutedNetwork } from './guests/floating-server.ts';

/** The first seven have each fault once. */
const allCases = [
  ...['m3 power off', 'm2 frozen', 'm1 cut off', 'm3 cannot receive'],
  ...['m2 killed', 'm2 cannot send', 'm1 destroyed'],
  ...['m1 power off', 'm3 frozen', 'm3 cut off', 'm1 cannot receive', 'm1 frozen', 'm2 cut off'],
];
const cases =
  process.env.PILEUS_FAULTS?.split(',') ?? allCases.slice(0, casesOf({ usual: 7, all: 13 }));

let machines: TestMachines;
let load: Load;

beforeAll(async () => {
  machines = await startMachinesForGuests('any-machine');
});
afterEach(({ task }) => {
  if (task.result?.state === 'fail')
    say(`${task.name}: ${task.result.errors?.[0]?.stack}\nlogs are in ${machines.keepLogs()}`);
});
afterAll(async () => {
  await Promise.all((load?.probes ?? []).map((probe) => probe.stop()));
  await machines?.remove();
});

test('four commands make a cluster whose idle members take at most 600 MB', async () => {
  await formFullCluster(machines);
  // The first network starts OVN.
  await createRoutedNetwork(new CloudApi(machines, await machines.get('m1').info()));
  const megabytes = await idleMegabytes(machines.all);
  load = await startLoad(machines);
  expect(Math.max(...megabytes)).toBeLessThanOrEqual(600);
});

/** Moves the most work onto the victim. Returns the machine that has neither guest. */
async function arrange(victim: TestMachine): Promise<TestMachine> {
  const others = machines.all.filter((one) => one !== victim).map(({ name }) => name);
  await load.database.moveTo(victim.name);
  if ((await load.small.host()) === victim.name) await load.small.moveTo(others[0] ?? '');
  if ((await controllerOf(victim)) !== victim.name)
    await victim.pileus(['failover', 'switchover', '--to', victim.name]);
  await untilRecovered(machines, load);
  const smallHost = await load.small.host();
  return machines.get(others.find((name) => name !== smallHost) ?? '');
}

test.each(cases)('%s', async (name) => {
  const [victim, fault] = [machines.get(name.slice(0, 2)), machineFaults[name.slice(3)]];
  if (fault === undefined) throw new Error(`The faults are: ${Object.keys(machineFaults)}`);
  const observer = await arrange(victim);
  await load.small.answers(observer);
  const [smallBefore, floatingGapMs] = [load.small.processes(), load.small.probe(observer)];
  takePauses(load.probes);

  const beganMs = performance.now();
  const end = await fault(victim, machines);
  const places = await untilEvacuated(load, victim);
  const started = secondsSince(beganMs);
  await load.database.commitsMore(1);
  const committing = secondsSince(beganMs);
  await untilWorking(load.probes);
  expect.soft(await load.isLoggedIn()).toBe(true);
  const endedMs = performance.now();
  await end();
  await untilRecovered(machines, load);

  const pauses = takePauses(load.probes);
  const floatingIp = floatingGapMs() / 1000;
  const healthy = secondsSince(endedMs);
  say(`${name}: ${JSON.stringify({ ...pauses, floatingIp, started, committing, healthy })}`);
  expect([places, load.small.processes()]).toEqual([1, smallBefore]);
  // The deadlines of docs/operator/machines.md.
  for (const pause of [pauses.S3, pauses.Swift]) expect.soft(pause).toBeLessThanOrEqual(5);
  expect.soft(pauses.API).toBeLessThanOrEqual(40);
  expect.soft(committing).toBeLessThanOrEqual(90);
});

test('all machines lose power', async () => {
  await cutAllPower(machines, load);
});

test('nothing that was acknowledged is lost', async () => {
  expect(await findLost(load.probes)).toEqual([]);
  await load.database.verify();
  say(`the database is whole, with ${load.database.committed} commits`);
});
