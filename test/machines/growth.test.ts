/**
 * A single machine of release 9fb59517 with objects, volumes and running servers is upgraded, grows
 * to three under load, and is then destroyed.
 */
// @covers membership/members/joining hosts/members
// @needs root failover servers networks guest postgresql iputils-ping libnbd-bin nftables procps

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { stringify } from 'yaml';
import { releasedProgram } from '../install/upgrade/released.ts';
import { launcher, root, testWorkers } from '../support/cloud.ts';
import type { TestMachines } from '../support/machines/test-machines.ts';
import { findLost, say, secondsSince, takePauses, untilWorking } from './failover/cluster-state.ts';
import {
  type Load,
  startLoad,
  startMachinesForGuests,
  untilEvacuated,
  untilRecovered,
} from './failover/loaded-cluster.ts';
import { guestSettings } from './guests/guests.ts';

let machines: TestMachines;
let load: Load;

beforeAll(async () => {
  machines = await startMachinesForGuests('growth');
  const { folder } = await releasedProgram('9fb59517');
  const image = 'tools/guest-image/.cache/pileus-guest.qcow2';
  fs.cpSync(join(root, image), join(folder, image));
  const first = machines.get('m1');
  first.program = join(folder, 'pileus');
  // Otherwise its launcher would install its own versions into our node_modules.
  fs.utimesSync(join(folder, 'package-lock.json'), 0, 0);
  // That release has only the former names of the workers' settings. The upgrade renames them.
  const proxy = { frontThreads: testWorkers - 1, frontThreadsKept: testWorkers - 1 };
  fs.mkdirSync(first.data, { recursive: true });
  fs.writeFileSync(join(first.data, 'settings.yaml'), stringify({ ...guestSettings, proxy }));
  // The working tree's client of the control socket refuses so old a release.
  const info = JSON.parse(await first.pileus(['up', '--json', '--host', first.address]));
  load = await startLoad(machines, info);
});
afterEach(({ task }) => {
  if (task.result?.state === 'fail') say(`logs are in ${machines.keepLogs()}`);
});
afterAll(async () => {
  await Promise.all((load?.probes ?? []).map((probe) => probe.stop()));
  await machines?.remove();
});

test('the cloud grows while its clients and servers keep running', async () => {
  const first = machines.get('m1');
  const guests = () => [load.database.processes(), load.small.processes()];
  const before = guests();
  await first.pileus(['down']);
  first.program = launcher;
  await first.pileus(['up']);
  await untilWorking(load.probes);
  say(`upgraded: ${JSON.stringify(takePauses(load.probes))}`);
  for (const probe of load.probes) probe.failures.length = 0;

  const [beganMs, invitation] = [performance.now(), await first.pileus(['invite'])];
  for (const name of ['m2', 'm3']) await machines.join(machines.get(name), invitation);
  await untilRecovered(machines, load);
  say(`three members after ${secondsSince(beganMs)} s: ${JSON.stringify(takePauses(load.probes))}`);
  expect(guests()).toEqual(before);
  const storage = load.probes.filter(({ name }) => name !== 'API');
  expect(storage.flatMap(({ failures }) => failures)).toEqual([]);
});

test('nothing is lost with the first machine', async () => {
  const [first, second] = [machines.get('m1'), machines.get('m2')];
  await first.powerOff();
  first.wipe();
  await untilEvacuated(load, first);
  await load.database.commitsMore();
  await load.small.answers(second);
  // Clients keep the address that they have always used.
  await second.pileus(['node', 'remove', first.name, '--keep-secrets']);
  await second.pileus(['address', 'set', first.address]);
  await untilWorking(load.probes);
  expect(await findLost(load.probes)).toEqual([]);
  await load.database.verify();
});
