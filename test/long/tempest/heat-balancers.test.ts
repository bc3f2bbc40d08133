/** The six load balancer tests of `heat-tempest-plugin`, with real guests. */
// @covers cloud/balancer cloud/orchestration/types
// @needs root guest networks balancers tempest python3-openstackclient python3-gabbi python3-gnocchiclient python3-heatclient python3-zaqarclient

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { until } from '#common/testing/until';
import { guestSettings } from '../../conformance/stack-lifecycles.ts';
import { TestCloud } from '../../support/cloud.ts';
import { OpenStackClient } from '../../support/openstack-client.ts';
import { unpackDebianPackage } from '../../support/programs.ts';
import {
  balancerTests,
  changedTests,
  network,
  runHeatTests,
} from '../conformance/stack-tempest.ts';
import type { TempestOptions } from './tempest.ts';

const functional = 'tests/functional/test_lbaasv2.py';
const member = '10.60.0.201';

const changes = [
  // They ask for Neutron's retired LBaaS extensions, but use only Heat's types.
  ...[
    functional,
    'tests/scenario/test_autoscaling_lb.py',
    'tests/scenario/test_autoscaling_lbv2.py',
  ].map((file) => ({
    file,
    from: `self.is_network_extension_supported('lbaas${file.includes('v2') ? 'v2' : ''}')`,
    to: 'True',
  })),
  // They expect members at two internet addresses to be online. One server replaces both.
  ...['1.1.1.1', '2.2.2.2'].map((from) => ({ file: functional, from, to: member })),
];

let cloud: TestCloud;
beforeAll(async () => {
  cloud = await TestCloud.start('heat-balancers', guestSettings);
});
afterAll(() => cloud.remove());

it('passes Heat’s six load balancer tests', { timeout: 1_800_000 }, async () => {
  const folder = dirname(cloud.data);
  await unpackDebianPackage('heat-tempest-plugin', folder);
  const plugin = join(folder, 'usr/lib/python3/dist-packages');
  const tests = await changedTests(changes, { PYTHONPATH: plugin });
  const client = new OpenStackClient(cloud, { version: '3.59' });
  onTestFinished(() => {
    client.close();
    fs.rmSync(tests, { recursive: true });
  });
  const script = join(folder, 'user-data');
  fs.writeFileSync(
    script,
    '#!/bin/sh\nfor port in 1111 2222; do httpd -p $port -h /run/www; done; echo serving >/dev/console\n',
  );
  await until(
    () => client.ok('image list --status active'),
    (text) => text.includes('pileus-guest'),
  );
  for (const command of [
    ...network,
    `port create --network heat-net --disable-port-security --fixed-ip ip-address=${member} member`,
    `server create --image pileus-guest --flavor m1.tiny --port member --user-data ${script} --wait member`,
  ])
    await client.ok(command);
  await until(
    () => client.ok('console log show member'),
    (text) => text.includes('serving'),
  );
  const course: TempestOptions = {
    pythonPath: `${tests}:${plugin}`,
    testSecondsMax: 600,
    ended: ({ name, outcome }) => process.stderr.write(`${outcome} ${name}\n`),
  };
  const result = await runHeatTests(cloud.info, `^heat_tempest_plugin${balancerTests}`, course, [
    'm1.tiny',
    'pileus-guest',
  ]);
  expect(result).toMatchObject({ failed: [], passed: 6 });
});
