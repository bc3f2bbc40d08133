/** Three storage members survive the loss of any one, without an operator. */
// @covers failover/election failover/ring-log
// @alone
// @needs root namespaces procps address images e2fsprogs libnbd-bin nftables

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { TestMachines } from '../support/machines/test-machines.ts';
import { startClientProbes } from './failover/client-probes.ts';
import {
  findLost,
  say,
  secondsSince,
  takePauses,
  untilHealthy,
  untilWorking,
} from './failover/cluster-state.ts';
import { machineFaults } from './failover/machine-faults.ts';
import type { Probe } from './failover/probe.ts';

let machines: TestMachines;
let probes: Probe[] = [];

beforeAll(async () => {
  machines = await TestMachines.start('storage-failover', { diskMib: 8192 });
  await machines.formCluster({}, ['--only', 'storage']);
  await machines.get('m2').pileus(['address', 'set', machines.sharedAddress]);
  await untilHealthy(machines.all);
});
afterEach(({ task }) => {
  if (task.result?.state === 'fail') say(`logs are in ${machines.keepLogs()}`);
});
afterAll(async () => {
  await Promise.all(probes.map((probe) => probe.stop()));
  await machines?.remove();
});

test('a volume is described with the shared address and the local socket', async () => {
  const third = machines.get('m3');
  const create = 'volume create --name early --size 1MiB --export --json'.split(' ');
  const { nbd, nbd_unix } = JSON.parse(await third.pileus(create));
  expect(new URL(nbd).hostname).toBe(machines.sharedAddress);
  expect(nbd_unix).toContain(third.data);
  expect(await third.sh(`nbdinfo --size '${nbd_unix}'`)).toContain('1048576');
});

test('clients connect to the shared address', async () => {
  const { endpoints } = await machines.get('m3').info();
  expect(new URL(endpoints.s3).hostname).toBe(machines.sharedAddress);
  probes = await startClientProbes(machines.get('m3'));
  await untilWorking(probes);
});

const temporaryFaults = Object.entries(machineFaults).filter(([name]) => name !== 'destroyed');

test.each(temporaryFaults)('the holder of the address fails: %s', async (name, fault) => {
  const { heldBy } = JSON.parse(await machines.get('m2').pileus(['address', 'show', '--json']));
  expect(heldBy).toHaveLength(1);
  takePauses(probes);
  const end = await fault(machines.get(heldBy[0]), machines);
  await sleep(8_000);
  await untilWorking(probes.filter((probe) => probe.name !== 'API'));
  const endedMs = performance.now();
  await end();
  await untilHealthy(machines.all);
  await untilWorking(probes);
  const pauses = takePauses(probes);
  say(`${heldBy} ${name}: ${JSON.stringify(pauses)}; healthy after ${secondsSince(endedMs)} s`);
  // The deadline of docs/operator/machines.md.
  expect(pauses.S3).toBeLessThanOrEqual(5);
  expect(pauses.Swift).toBeLessThanOrEqual(5);
});

test('the first machine is destroyed, and nothing is lost', async () => {
  const replace = await machineFaults.destroyed?.(machines.get('m1'), machines);
  await sleep(8_000);
  await untilWorking(probes);
  await replace?.();
  await untilHealthy(machines.all);
  say(`m1 destroyed and replaced: ${JSON.stringify(takePauses(probes))}`);
  expect(await findLost(probes)).toEqual([]);
});
