/**
 * The storm of faults on three members. The clients of test/cluster/storm alternate between all
 * members, the probes use the shared address, and two guests run. First all machines lose power.
 * Each later fault lasts from 3 to 50 s, so it also ends in the middle of a failover or an
 * evacuation. `PILEUS_STORM_SECONDS`, `PILEUS_STORM_SEED` and `PILEUS_STORM_FAULTS` are as in
 * test/cluster/storm/DESIGN.md.
 */
// @covers quorum failover membership/members
// @alone
// @needs root failover servers networks guest postgresql iputils-ping libnbd-bin nftables procps

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, expect, onTestFailed, test } from 'vitest';
import { type Random, seededRandom } from '#common';
import { Clients } from '../cluster/storm/clients.ts';
import { Figures } from '../cluster/storm/figures.ts';
import { StormClient } from '../cluster/storm/storm-client.ts';
import type { TestMachines } from '../support/machines/test-machines.ts';
import { controllerOf, findLost, say, secondsSince, takePauses } from './failover/cluster-state.ts';
import {
  cutAllPower,
  formFullCluster,
  type Load,
  startLoad,
  startMachinesForGuests,
  untilRecovered,
} from './failover/loaded-cluster.ts';
import { machineFaults } from './failover/machine-faults.ts';
import { partialFaults } from './failover/partial-faults.ts';

const stormMs = 1000 * Number(process.env.PILEUS_STORM_SECONDS ?? 240);
const seed = Number(process.env.PILEUS_STORM_SEED ?? 1);
const wanted = process.env.PILEUS_STORM_FAULTS?.split(',');

let machines: TestMachines;
let load: Load;
const stop = new AbortController();

afterAll(async () => {
  stop.abort();
  await Promise.all((load?.probes ?? []).map((probe) => probe.stop()));
  await machines?.remove();
});

/** Yields the items endlessly, in a new random order each time. */
function* shuffled<T>(items: readonly T[], random: Random): Generator<T, never> {
  if (items.length === 0) throw new Error('PILEUS_STORM_FAULTS names no known fault');
  for (;;) {
    const rest = [...items];
    while (rest.length > 0) yield* rest.splice(random.below(rest.length), 1);
  }
}

async function storm(clients: Clients, figures: Figures): Promise<void> {
  const random = seededRandom(seed);
  const all = Object.entries({ ...machineFaults, ...partialFaults(clients.kept, random) });
  const faults = shuffled(
    all.filter(([name]) => wanted?.includes(name) ?? true),
    random,
  );
  const victims = shuffled(machines.all, random);
  const endMs = performance.now() + stormMs;
  figures.fault = 'all power off';
  await cutAllPower(machines, load);
  takePauses(load.probes);
  while (performance.now() < endMs) {
    const [[name, fault], victim] = [faults.next().value, victims.next().value];
    // An operator replaces a machine after the cluster has failed over.
    const seconds = name === 'destroyed' ? 75 : Math.round(3 + 47 * random.unit() ** 2);
    const role = (await controllerOf(victim)) === victim.name ? ' (controller)' : '';
    say(`${victim.name}${role}: ${name} for ${seconds} s`);
    figures.fault = name;
    const end = await fault(victim, machines);
    await sleep(1000 * seconds);
    await end();
    const endedMs = performance.now();
    await untilRecovered(machines, load);
    figures.addMended(name, secondsSince(endedMs));
    figures.fault = 'none';
    say(`  recovered in ${secondsSince(endedMs)} s; ${JSON.stringify(takePauses(load.probes))}`);
    expect(clients.wrong).toEqual([]);
  }
}

test('a storm of faults on three members', { timeout: stormMs + 1_800_000 }, async () => {
  machines = await startMachinesForGuests('member-storm');
  onTestFailed(() => say(`seed ${seed}; logs are in ${machines.keepLogs()}`));
  await formFullCluster(machines);
  load = await startLoad(machines);
  const shared = JSON.stringify(await machines.get('m1').info());
  const direct = machines.all.map(({ address }) =>
    JSON.parse(shared.replaceAll(machines.sharedAddress, address)),
  );
  const figures = new Figures();
  const client = new StormClient(direct, figures);
  const clients = new Clients(client, { seed, restMs: 1_000 });
  await clients.prepare();

  const running = clients.run(stop.signal);
  await storm(clients, figures);
  stop.abort();
  await running;

  say(`seed ${seed}, ${clients.acknowledged} writes acknowledged\n${figures.tell()}`);
  expect(await clients.check()).toEqual([]);
  expect(await findLost(load.probes)).toEqual([]);
  expect(await load.isLoggedIn()).toBe(true);
  await load.database.verify();
  say(`nothing lost, nothing wrong; the database is whole with ${load.database.committed} commits`);
  await client.close();
});
