/** Three full members with two disks each, a virtual IP, two real guests and the probes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { until } from '#common/testing/until';
import type { CloudInfo } from '../../support/cloud.ts';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import { TestMachines } from '../../support/machines/test-machines.ts';
import { type Guests, guestSettings, prepareGuests, startGuests } from '../guests/guests.ts';
import { dashboardSession, startClientProbes } from './client-probes.ts';
import { say, secondsSince, untilHealthy, untilWorking } from './cluster-state.ts';
import type { Probe } from './probe.ts';

export async function formFullCluster(machines: TestMachines): Promise<void> {
  const beganMs = performance.now();
  await machines.formCluster(guestSettings);
  await machines.get('m3').pileus(['address', 'set', machines.sharedAddress]);
  await untilHealthy(machines.all);
  say(`four commands made the cluster in ${secondsSince(beganMs)} s`);
}

export async function startMachinesForGuests(name: string): Promise<TestMachines> {
  await prepareGuests();
  return TestMachines.start(name, { diskMib: 16_384 });
}

export interface Load extends Guests {
  readonly probes: readonly Probe[];
  isLoggedIn(): Promise<boolean>;
}

export async function startLoad(machines: TestMachines, known?: CloudInfo): Promise<Load> {
  const info = known ?? (await machines.get('m1').info());
  const guests = await startGuests(machines, info);
  const isLoggedIn = await dashboardSession(info);
  const probes = await startClientProbes(machines.get('m1'), info);
  await untilWorking(probes);
  return { ...guests, probes, isLoggedIn };
}

/** Returns on how many machines the guest ran when it started on another than `victim`. */
export async function untilEvacuated({ database }: Guests, victim: TestMachine): Promise<number> {
  const isElsewhere = () => database.runningOn().some((name) => name !== victim.name);
  await until(isElsewhere);
  return database.runningOn().length;
}

/** The cluster is healthy, every client works, and each guest has one process. */
export async function untilRecovered(machines: TestMachines, load: Load): Promise<void> {
  await sleep(1_000);
  await untilHealthy(machines.all);
  await untilWorking(load.probes);
  await until(() => {
    for (const server of [load.database, load.small])
      expect(server.processes(), `server ${server.id}`).toHaveLength(1);
  });
  await load.database.commitsMore();
}

export async function cutAllPower(machines: TestMachines, load: Load): Promise<void> {
  for (const machine of machines.all) machine.freeze();
  await Promise.all(machines.all.map((machine) => machine.powerOff()));
  const beganMs = performance.now();
  await Promise.all(machines.all.map((machine) => machine.boot()));
  await untilHealthy(machines.all);
  const healthy = secondsSince(beganMs);
  await untilRecovered(machines, load);
  say(`power on: healthy after ${healthy} s, guests serve after ${secondsSince(beganMs)} s`);
}
