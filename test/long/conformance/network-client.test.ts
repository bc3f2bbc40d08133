/** The `openstack` client's network commands, and connectivity from the host to a router. */
// @covers cloud/network
// @needs root networks iputils-ping python3-openstackclient python3-neutronclient

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { steps } from '../../conformance/network-verbs.ts';
import { runOk, TestCloud } from '../../support/cloud.ts';
import { OpenStackClient } from '../../support/openstack-client.ts';

let cloud: TestCloud;
let client: OpenStackClient;
/** Saved output, by the name that its step assigned. */
const named = new Map<string, string>();

beforeAll(async () => {
  cloud = await TestCloud.start(
    'network-client',
    'image: { guest: false }\ncompute: { hypervisor: fake }',
  );
  client = new OpenStackClient(cloud, { version: '3.70' });
});

afterAll(async () => {
  client.close();
  await cloud.remove();
});

const filled = (text: string) =>
  text.replace(/\$(\w+)/g, (all, name: string) => named.get(name) ?? all);

describe('each network command of the client', () => {
  const walk = steps.map(([command, says, as]) => ({ command, says, as }));
  test.each(walk)('$command', async ({ command, says, as }) => {
    const { stdout, stderr } = await client.run(filled(command));
    const printed = `${stdout}${stderr}`.trim();
    expect(printed).toMatch(new RegExp(filled(says.source.replaceAll('\\$', '$')), says.flags));
    expect(printed).not.toMatch(/unrecognized|Traceback|HTTP 500|usage:/);
    if (as !== undefined) named.set(as, says.exec(printed)?.[1] ?? '');
  });

  test('no command is left untested', async () => {
    const uncalled = [
      ...(await client.uncalled('openstack.network.v2')),
      ...(await client.uncalled('openstack.neutronclient.v2')),
    ];
    // Commands of Neutron extensions that are absent or have their own tests.
    const others = /^(bgp|bgpvpn|firewall|sfc|taas|tap|vpn) /;
    const verbs = uncalled.filter((line) => !line.includes(' -') && !others.test(line));
    expect(verbs).toEqual([]);
  });
});

test('the machine reaches a router of the cloud', async () => {
  await client.ok('router create out');
  await client.ok('router set --external-gateway public out');
  const { external_gateway_info: gateway } = await client.json('router show out');
  const address = gateway.external_fixed_ips[0].ip_address;
  const printed = await until(() => runOk('ping', ['-c', '1', '-W', '10', address]));
  expect(printed).toContain(`from ${address}`);
});
