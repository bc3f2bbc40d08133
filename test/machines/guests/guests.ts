/** The guest workloads of tests on several machines. They also run on a single machine. */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { type CloudInfo, launcher, runOk } from '../../support/cloud.ts';
import type { TestMachines } from '../../support/machines/test-machines.ts';
import { CloudApi } from './cloud-api.ts';
import { DatabaseServer } from './database-server.ts';
import { createRoutedNetwork, FloatingServer } from './floating-server.ts';

export const guestSettings = {
  // The probe's dashboard session is idle for longer than the default of 30 minutes.
  cloud: { partPower: 6, dashboardIdleMs: 86_400_000 },
  compute: { accelerator: 'tcg' },
};

export type Guests = Awaited<ReturnType<typeof startGuests>>;

/** Call this before the first `up`, because the machines reach no package mirror. */
export async function prepareGuests(program = launcher): Promise<void> {
  const folder = join(dirname(program), 'tools/guest-image');
  const image = join(folder, '.cache/pileus-guest.qcow2');
  if (fs.existsSync(image)) return;
  fs.mkdirSync(dirname(image), { recursive: true });
  await runOk(join(folder, 'build.sh'), [image]);
}

export async function startGuests(machines: TestMachines, info: CloudInfo) {
  const cloud = { machines, api: new CloudApi(machines, info) };
  const network = await createRoutedNetwork(cloud.api);
  const small = await FloatingServer.start(cloud, network);
  return { cloud, network, small, database: await DatabaseServer.start(cloud, network.id) };
}
