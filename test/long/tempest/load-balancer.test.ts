/**
 * The API tests of Octavia's Tempest plugin (Debian package `octavia-tempest-plugin`), on real OVN
 * and HAProxy. By default pools, members and monitors are tested with one algorithm;
 * PILEUS_TEST_TEMPEST=all runs all four, and any other value is a pattern of test names.
 */
// @covers cloud/balancer
// @needs root networks balancers tempest python3-httpx python3-tenacity

import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { providers, topologyCapability } from '../../../cloud/balancer/resources/discovery.ts';
import { TestCloud } from '../../support/cloud.ts';
import { unpackDebianPackage } from '../../support/programs.ts';
import { ProjectClient } from '../../support/project-client.ts';
import { runTempest } from './tempest.ts';

/** Tests that are left out, by a part of their names, and why. */
const excluded: Readonly<Record<string, string>> = {
  test_amphora: 'a balancer has no virtual machines, and without a listener not even a process',
  test_availability_zone: 'balancers have no zones: their instances are spread over all hosts',
};

const { PILEUS_TEST_TEMPEST: chosen } = process.env;
const selection =
  chosen === undefined ? '(?!.*_(LC|SI|SIP)_)' : chosen === 'all' ? '' : `.*(${chosen})`;
const regex = String.raw`^octavia_tempest_plugin\.tests\.api\.v2\.(?!${Object.keys(excluded).join('|')})${selection}`;
const secondsMax = 3_600;

let cloud: TestCloud;
beforeAll(async () => {
  const settings = {
    image: { guest: false },
    compute: { hypervisor: 'fake' },
    cloud: { partPower: 6 },
    balancer: { balancersPerProject: -1 },
  };
  cloud = await TestCloud.start('tempest-octavia', JSON.stringify(settings));
});
afterAll(() => cloud.remove());

it('passes the API tests of Octavia’s Tempest plugin', {
  timeout: secondsMax * 1_000,
}, async () => {
  // Installed, it would be loaded by every other run of Tempest.
  const folder = dirname(cloud.data);
  await unpackDebianPackage('octavia-tempest-plugin', folder);
  const { networks } = await new ProjectClient(cloud).call<{ networks: { id: string }[] }>(
    'GET',
    '/network/v2.0/networks?name=public',
  );
  const dictionary = (entries: typeof providers): string =>
    entries.map(({ name, description }) => `${name}:${description}`).join();
  const sections = {
    service_available: { neutron: true, nova: true, glance: true, load_balancer: true },
    network: { public_network_id: networks[0]?.id ?? '' },
    load_balancer: {
      ...{ build_interval: 0.3, check_interval: 0.3, lb_build_interval: 0.3 },
      provider: 'ovn',
      RBAC_test_type: 'owner_or_admin',
      member_role: 'member',
      admin_role: 'admin',
      enabled_provider_drivers: dictionary(providers),
      expected_flavor_capability: dictionary([topologyCapability]),
    },
  };
  const { passed, skipped, failed } = await runTempest(cloud.info, regex, sections, {
    secondsMax,
    testSecondsMax: 300,
    concurrency: 4,
    pythonPath: join(folder, 'usr/lib/python3/dist-packages'),
    ended: ({ name, outcome }) => process.stderr.write(`${outcome} ${name}\n`),
  });
  console.log(`${passed} passed, ${skipped} skipped, ${failed.length} failed`);
  expect(failed).toEqual([]);
  expect(passed).toBeGreaterThan(chosen === undefined ? 150 : chosen === 'all' ? 500 : 0);
});
