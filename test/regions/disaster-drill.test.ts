/**
 * The tutorial's drills as printed, and the real clients' other replication commands.
 * PILEUS_TEST_ROUNDS (1) repeats the disaster drill, each time on new clouds.
 */
// @covers regions mirrors docs/tutorial/two-regions.md
// @needs root namespaces procps images awscli python3-openstackclient python3-cinderclient python3-swiftclient

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { scriptOf } from '../conformance/guides/guide-script.ts';
import { launcher } from '../support/cloud.ts';
import { TestMachines } from '../support/machines/test-machines.ts';
import { drillScript, expectDrillOutput } from './drill-script.ts';

const rounds = Number(process.env.PILEUS_TEST_ROUNDS ?? 1);

let machines: TestMachines;
let folder: string;

beforeEach(async () => {
  machines = await TestMachines.start('drill', { count: 1, disks: 0 });
  // `keepLogs` looks below this folder.
  folder = machines.get('m1').data;
  fs.mkdirSync(folder);
  fs.writeFileSync(join(folder, 'pileus'), `#!/bin/sh\nexec ${launcher} "$@"\n`, { mode: 0o755 });
});
afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') process.stdout.write(`logs: ${machines.keepLogs()}\n`);
  await machines?.remove();
});

const run = (script: string) =>
  machines.get('m1').sh(`cd ${folder}; set -x\n${script}`, {
    env: { AWS_EC2_METADATA_DISABLED: 'true' },
    timeoutMs: 600_000,
  });

for (let round = 1; round < rounds; round++)
  test(`the disaster drill works as printed, round ${round}`, async () => {
    expectDrillOutput(await run(drillScript));
  });

test('the disaster drill works as printed, and so does the return of a region', async () => {
  const mark = 'the second drill begins';
  const returning = scriptOf('tutorial/two-regions.md', 'A region that returns');
  const [first = '', second] = (await run(`${drillScript}echo ${mark}\n${returning}`)).split(mark);
  expectDrillOutput(first);
  expect(second).toMatch(/^ordered in lyon$/m);
  expect(second).toMatch(/^read 1048576\/1048576 bytes/m);
  expect(second).not.toContain('Pattern verification failed');
});

test('cinder and openstack replicate a group, fail it over, and freeze a host', async () => {
  const printed = await run(`
    ${drillScript.slice(0, drillScript.indexOf('./pileus policy add'))}
    . paris/openrc
    openstack volume type create --property replication_enabled='<is> True' mirrored
    openstack volume create --type mirrored --size 1 ledger
    export OS_VOLUME_API_VERSION=3.38
    await() { until [[ $(OS_REGION_NAME=$1 cinder group-show shop) =~ replication_status[\\ |]+$2 ]]; do sleep 2; done; }
    cinder group-type-create together
    cinder group-type-key together set consistent_group_replication_enabled='<is> True'
    cinder group-create --name shop together mirrored
    cinder group-update shop --add-volumes $(openstack volume show ledger -f value -c id)
    cinder group-enable-replication shop
    cinder group-list-replication-targets shop
    await oslo enabled
    cinder group-failover-replication shop --secondary-backend-id oslo
    await paris failed-over
    cinder freeze-host pileus@pileus
    cinder service-list --binary cinder-volume --withreplication
    cinder thaw-host pileus@pileus
    openstack volume group failover shop --secondary-backend-id default
    await paris enabled
    cinder group-disable-replication shop
    ./pileus region wait
    echo "left in oslo: $(OS_REGION_NAME=oslo cinder list | grep ledger)."`);
  expect(printed).toMatch(/\| oslo +\|\n/);
  expect(printed).toMatch(/failed-over +\| oslo +\| True/);
  expect(printed).toContain('left in oslo: .');
});
