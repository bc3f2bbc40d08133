/**
 * Tempest's network tests: those for DHCP options, and those that delete no subnet (Debian's client
 * waits 10 s after each). PILEUS_TEST_TEMPEST=all runs all, in about ten minutes. Skipped tests
 * need servers or absent extensions (agent schedulers, metering, DVR).
 */
// @covers cloud/network
// @needs root servers networks tempest

import { afterAll, beforeAll, expect, it } from 'vitest';
import { fetch } from '#common/testing/http';
import { TestCloud } from '../../support/cloud.ts';
import { Keystone } from '../../support/keystone.ts';
import { runTempest } from './tempest.ts';

const all = process.env.PILEUS_TEST_TEMPEST === 'all';
const quick =
  '(test_(security_groups|extra_dhcp_options|subnetpools_extensions|versions|extensions|networks_negative|service_providers))';
const regex = String.raw`^tempest\.api\.network\.${all ? '' : quick}`;

let cloud: TestCloud;
beforeAll(async () => {
  cloud = await TestCloud.start('tempest-network');
});
afterAll(() => cloud.remove());

it(`passes tempest’s network tests (${all ? 'all' : 'those that do not wait'})`, async () => {
  const keystone = await Keystone.open(cloud.info);
  const get = async (path: string): Promise<unknown> => {
    const answer = await fetch(`${cloud.info.endpoints.api}/network/v2.0/${path}`, {
      headers: { 'x-auth-token': keystone.token },
    });
    expect(answer.status).toBe(200);
    return await answer.json();
  };
  const { extensions } = (await get('extensions')) as { extensions: { alias: string }[] };
  const { networks } = (await get('networks?router:external=true')) as {
    networks: { id: string }[];
  };
  const { passed, failed } = await runTempest(cloud.info, regex, {
    service_available: { neutron: true, nova: false, cinder: false, glance: false },
    network: {
      public_network_id: networks[0]?.id ?? '',
      floating_network_name: 'public',
      project_network_cidr: '10.100.0.0/16',
    },
    'network-feature-enabled': {
      api_extensions: extensions.map(({ alias }) => alias).join(','),
      port_admin_state_change: true,
    },
  });
  expect(failed).toEqual([]);
  expect(passed).toBeGreaterThanOrEqual(all ? 200 : 30);
}, 1_800_000);
