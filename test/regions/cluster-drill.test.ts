/**
 * The tutorial's drill between clusters of three members, 100 ms apart, with a member
 * killed in each. The test starts and destroys the clouds; all other commands run as printed.
 * Prints the lag and the cost of a PUT, for PILEUS_TEST_SECONDS (30) at 100 PUTs a second.
 */
// @covers regions mirrors docs/tutorial/two-regions.md
// @alone
// @needs root namespaces procps vde2 images awscli python3-openstackclient python3-cinderclient python3-swiftclient

import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, test } from 'vitest';
import { inParallel } from '#common';
import { until } from '#common/testing/until';
import { launcher } from '../support/cloud.ts';
import type { TestMachine } from '../support/machines/test-machine.ts';
import { TestMachines } from '../support/machines/test-machines.ts';
import { Site } from './bucket-sites.ts';
import { drillScript, expectDrillOutput } from './drill-script.ts';
import { percentile, report, upTo } from './figures.ts';
import { regionsAt, startCloud } from './joined-clouds.ts';

type Members = readonly [controller: TestMachine, entry: TestMachine, third: TestMachine];

const seconds = Number(process.env.PILEUS_TEST_SECONDS ?? 30);
const small = randomBytes(4096);

let machines: TestMachines;
let folder: string;

beforeAll(async () => {
  machines = await TestMachines.start('cluster-drill', { count: 6, regions: 2, disks: 0 });
  folder = join(machines.folder, 'drill');
  fs.mkdirSync(folder);
  // `status` exits with 1 while a member is down. The test checks what it prints.
  const program = `#!/bin/sh\n${launcher} "$@" || [ "$1" = status ]\n`;
  fs.writeFileSync(join(folder, 'pileus'), program, { mode: 0o755 });
  fs.writeFileSync(join(folder, 'shell'), '');
});
afterEach(({ task }) => {
  if (task.result?.state === 'fail') report(`logs: ${machines.keepLogs()}`);
});
afterAll(() => machines?.remove());

const membersAt = (first: number): Members => [
  machines.get(`m${first}`),
  machines.get(`m${first + 2}`),
  machines.get(`m${first + 4}`),
];

const untilHealthy = (member: TestMachine) =>
  until(
    () => member.status(),
    ({ healthy, ring }) => healthy && ['none', 'done'].includes(ring.state),
  );

/** The drill's `--data NAME` and its clients reach the second member, which is never killed. */
async function formCluster(name: string, [controller, entry, third]: Members): Promise<void> {
  const token = / join (pileus-\S+)/.exec(await startCloud(controller, 'storage'))?.[1] ?? '';
  for (const member of [entry, third]) await member.pileus(['join', token], { timeoutMs: 900_000 });
  await untilHealthy(entry);
  // This writes the member's `openrc`.
  await entry.info();
  fs.symlinkSync(entry.data, join(folder, name));
}

/** Each part of the script continues with the variables and functions of the one before. */
const runPart = (machine: TestMachine, part = '') =>
  machine.sh(`cd ${folder}; . ./shell; set -ax\n${part}\n{ export -p; declare -f; } > shell`, {
    env: { AWS_EC2_METADATA_DISABLED: 'true' },
    timeoutMs: 900_000,
  });

async function measure(when: string, from: Site, to: Site, sending: readonly TestMachine[]) {
  const cpuMs = () =>
    sending.flatMap((member) => member.usage()).reduce((sum, one) => sum + one.cpuMs, 0);
  const count = 100 * seconds;
  const put = (bucket: string, key: string) => from.ok('PUT', `/${bucket}/${when}-${key}`, small);
  for (const bucket of ['ordinary', 'replicated']) {
    const times: number[] = [];
    for (const at of upTo(count / 10)) {
      const beganMs = performance.now();
      await put(bucket, `single-${at}`);
      times.push(performance.now() - beganMs);
    }
    await from.wait();
    const beforeMs = cpuMs();
    await inParallel(upTo(count), 8, (at) => put(bucket, `${at}`));
    await from.wait();
    const [median, p99] = [0.5, 0.99].map((share) => percentile(times, share).toFixed(1));
    const costMs = ((cpuMs() - beforeMs) / count).toFixed(2);
    report(
      `${when}, ${bucket} bucket: PUT median ${median} ms, p99 ${p99} ms; ${costMs} ms of the region's processor time`,
    );
  }
  const beganMs = performance.now();
  const lagOf = async (at: number) => {
    await sleep(Math.max(0, beganMs + at * 10 - performance.now()));
    await put('replicated', `lag-${at}`);
    // Polling for every object would cost more than the writes.
    if (at % 10 !== 0) return [];
    const acknowledgedMs = performance.now();
    do await sleep(100);
    while ((await to.ask('HEAD', `/replicated/${when}-lag-${at}`)).status === 404);
    return performance.now() - acknowledgedMs;
  };
  const lags = (await Promise.all(upTo(count).map(lagOf))).flat();
  const [median, p99] = [0.5, 0.99].map((share) => percentile(lags, share).toFixed(0));
  report(
    `${when}, lag at 100 PUTs a second, in steps of 100 ms: median ${median} ms, p99 ${p99} ms`,
  );
}

test('the disaster drill works between clusters that have each lost a member', async () => {
  const [paris, oslo] = [membersAt(1), membersAt(2)];
  const [joining, writing, carryingOn, restoring] = drillScript
    .split(/(?:^(?:\.\/pileus (?:up|down)|rm -r) .*\n)+|(?=^\. paris\/openrc)/m)
    .filter((part) => part !== '');
  await Promise.all([formCluster('paris', paris), formCluster('oslo', oslo)]);
  let printed = await runPart(paris[1], joining);
  for (const [here, there] of [[paris, 'oslo'] as const, [oslo, 'paris'] as const])
    await until(async () => (await regionsAt(here[1]))[there]?.addresses.length === 3);

  const { s3 } = await paris[1].info();
  const siteOf = async (name: string, member: TestMachine) => {
    const { port } = new URL((await member.info()).endpoints.s3);
    const endpoint = `http://${member.address}:${port}`;
    return new Site(name, member, endpoint, s3);
  };
  const [from, to] = [await siteOf('paris', paris[1]), await siteOf('oslo', oslo[1])];
  await from.ok('PUT', '/ordinary');
  await from.create('replicated', 'eu');
  await measure('healthy', from, to, paris);

  // A controller is also its region's sender.
  await Promise.all([paris[0].powerOff(), oslo[0].powerOff()]);
  for (const site of [from, to]) await until(() => site.wait().then(() => site.machine.info()));
  await measure('degraded', from, to, paris.slice(1));
  printed += await runPart(paris[1], writing);

  for (const member of paris.slice(1)) await member.powerOff();
  printed += await runPart(oslo[1], carryingOn);

  for (const member of paris) {
    member.wipe();
    await member.powerOn();
  }
  await formCluster('lyon', paris);
  const [protecting, proving] = restoring?.split(/(?=^\.\/pileus region verify)/m) ?? [];
  printed += await runPart(oslo[1], protecting);
  await oslo[0].boot();
  await untilHealthy(oslo[1]);
  printed += await runPart(oslo[1], proving);
  expectDrillOutput(printed);
}, 3_600_000);
