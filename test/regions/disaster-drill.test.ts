/** The drill of docs/regions.md as printed, and the real clients' other replication commands. */
// @needs root namespaces procps images awscli python3-openstackclient python3-cinderclient

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { scriptOf } from '../conformance/guides/guide-script.ts';
import { launcher } from '../support/cloud.ts';
import { TestMachines } from '../support/machines/test-machines.ts';

let machines: TestMachines;
let folder: string;

beforeAll(async () => {
  machines = await TestMachines.start('drill', { count: 1, disks: 0 });
  folder = dirname(machines.get('m1').data);
  fs.writeFileSync(join(folder, 'pileus'), `#!/bin/sh\nexec ${launcher} "$@"\n`, { mode: 0o755 });
});
afterAll(() => machines?.remove());

const run = (script: string) =>
  machines.get('m1').sh(`cd ${folder}; set -x\n${script}`, {
    env: { AWS_EC2_METADATA_DISABLED: 'true' },
    timeoutMs: 600_000,
  });

test('the disaster drill works as printed', async () => {
  const printed = await run(scriptOf('regions.md', 'Disaster drill'));
  expect(printed).toContain('region oslo: connected, lag');
  expect(printed).toMatch(/ordered in paris.*ordered in oslo/s);
  expect(printed).not.toContain('Pattern verification failed');
  expect(printed.match(/^read \d+\/\d+ bytes/gm)).toHaveLength(2);
});

test('cinder and openstack replicate a group, fail it over, and freeze a host', async () => {
  const printed = await run(`
    ./pileus up --data paris; ./pileus up --data oslo
    . paris/openrc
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
