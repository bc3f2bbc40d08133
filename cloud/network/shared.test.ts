/** Sharing by RBAC policies, and what the target project may do. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { admin, alice, bob, openTestNetwork, type TestNetwork } from './testing/test-network.ts';

let world: TestNetwork;
beforeAll(async () => {
  world = await openTestNetwork('sqlite');
});
afterAll(() => world.close());

const status = async (who: string, method: string, path: string, body?: unknown) =>
  (await world.call(who, method, `/v2.0/${path}`, body)).status;
const share = (object_type: string, object_id: unknown, action: string, target_tenant: string) => ({
  rbac_policy: { object_type, object_id, action, target_tenant },
});

test('a network is external only for the projects that its owner names', async () => {
  const net = await world.make(alice, 'networks', 'network', { name: 'way out' });
  const external = (to: string) => share('network', net.id, 'access_as_external', to);
  expect(await status(alice, 'POST', 'rbac-policies', external('*'))).toBe(403);
  expect(await status(alice, 'POST', 'rbac-policies', external('cccc'))).toBe(201);
  expect(await status(bob, 'GET', `networks/${net.id}`)).toBe(404);
  expect(await status(alice, 'POST', 'rbac-policies', external('bbbb'))).toBe(201);
  expect(await status(bob, 'GET', `networks/${net.id}`)).toBe(200);
  expect(await status(bob, 'PUT', `networks/${net.id}`, { network: { name: 'mine' } })).toBe(404);
});

test('a shared resource of another project is readable, but changing it returns 404', async () => {
  const group = await world.make(admin, 'address-groups', 'address_group', { name: 'far' });
  const policy = share('address_group', group.id, 'access_as_shared', 'bbbb');
  expect(await status(admin, 'POST', 'rbac-policies', policy)).toBe(201);
  const path = `address-groups/${group.id}`;
  expect(await status(bob, 'GET', path)).toBe(200);
  expect(await status(bob, 'PUT', path, { address_group: { name: 'near' } })).toBe(404);
  expect(await status(bob, 'DELETE', path)).toBe(404);
});

test("a subnet's creator may set its service types, and a rule accepts both body keys", async () => {
  const net = await world.make(alice, 'networks', 'network', {});
  const subnet = await world.make(alice, 'subnets', 'subnet', {
    network_id: net.id,
    ip_version: 4,
    cidr: '10.9.0.0/24',
    service_types: ['compute:'],
  });
  expect(subnet.service_types).toEqual(['compute:']);
  const policy = await world.make(admin, 'qos/policies', 'policy', { name: 'slow' });
  const rules = `qos/policies/${policy.id}/bandwidth_limit_rules`;
  const rule = await world.make(admin, rules, 'bandwidth_limit_rule', { max_kbps: 1000 });
  const path = `/v2.0/qos/alias_bandwidth_limit_rules/${rule.id}`;
  for (const [name, max_kbps] of [
    ['bandwidth_limit_rule', 2000],
    ['alias_bandwidth_limit_rule', 3000],
  ] as const) {
    const { json } = await world.call(admin, 'PUT', path, { [name]: { max_kbps } });
    expect(json[name]).toMatchObject({ max_kbps });
  }
});
