import { afterAll, beforeAll, expect, test } from 'vitest';
import { alice, bob, openTestNetwork, type TestNetwork } from '../testing/test-network.ts';

let world: TestNetwork;
beforeAll(async () => {
  world = await openTestNetwork();
});
afterAll(() => world.close());

test('subnets without a pool can be onboarded into one, but only once', async () => {
  const network = await world.make(alice, 'networks', 'network', { name: 'old' });
  const created = await world.make(alice, 'subnets', 'subnet', {
    network_id: network.id,
    ip_version: 4,
    cidr: '10.30.0.0/24',
  });
  const pool = await world.make(alice, 'subnetpools', 'subnetpool', {
    name: 'pool',
    prefixes: ['10.40.0.0/16'],
  });
  const path = `/v2.0/subnetpools/${pool.id}/onboard_network_subnets`;
  const onboard = (token: string) => world.call(token, 'PUT', path, { network_id: network.id });

  expect((await onboard(bob)).status).toBe(404);
  const { status, json } = await onboard(alice);
  expect([status, json]).toEqual([200, [{ id: created.id, cidr: '10.30.0.0/24' }]]);
  const shown = async (kind: string, id: unknown) =>
    (await world.call(alice, 'GET', `/v2.0/${kind}s/${id}`)).json[kind];
  expect((await shown('subnetpool', pool.id))?.prefixes).toEqual(['10.40.0.0/16', '10.30.0.0/24']);
  expect((await shown('subnet', created.id))?.subnetpool_id).toBe(pool.id);
  // It is allocated now.
  expect((await onboard(alice)).status).toBe(400);
  expect((await world.call(alice, 'PUT', path, {})).status).toBe(400);
});
