/** Behavior that neutron-tempest-plugin expects and Neutron's API reference omits. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  admin,
  alice,
  bob,
  type Json,
  openTestNetwork,
  type TestNetwork,
} from './testing/test-network.ts';

let world: TestNetwork;
let external: Json;
beforeAll(async () => {
  world = await openTestNetwork();
  external = await created(admin, 'networks', 'network', { 'router:external': true });
  await subnet(admin, external, '172.30.0.0/24');
});
afterAll(() => world.close());

const created = (token: string, path: string, member: string, body: object) =>
  world.make(token, path, member, body);
const call = (token: string, method: string, path: string, body?: unknown) =>
  world.call(token, method, `/v2.0/${path}`, body);
const answer = async (...args: Parameters<typeof call>) => (await call(...args)).status;
const network = (token: string, values: object = {}) =>
  created(token, 'networks', 'network', values);
const subnet = (token: string, { id }: Json, cidr: string) =>
  created(token, 'subnets', 'subnet', { network_id: id, ip_version: 4, cidr });
const port = (token: string, { id }: Json, values: object = {}) =>
  created(token, 'ports', 'port', { network_id: id, ...values });
const pool = (values: object) =>
  created(alice, 'subnetpools', 'subnetpool', { name: 'pool', min_prefixlen: 16, ...values });

test('pagination links lead to the first and last page, and back', async () => {
  for (const name of ['b', 'a', 'c', 'b']) await created(bob, 'routers', 'router', { name });
  const names: string[] = [];
  const follow = async (path: string, rel: string, times: number): Promise<string> => {
    let next = path;
    for (let at = 0; at < times; at++) {
      const { json } = await call(bob, 'GET', next);
      names.push(String(json.routers?.[0]?.name));
      const links = json.routers_links as unknown as { rel: string; href: string }[];
      next = links.find((link) => link.rel === rel)?.href.split('/v2.0/')[1] ?? '';
    }
    return next;
  };
  const end = await follow('routers?limit=1&sort_key=name&sort_dir=asc', 'next', 4);
  const empty = (await call(bob, 'GET', end)).json;
  expect([empty.routers, (empty.routers_links as unknown as Json[]).map(({ rel }) => rel)]).toEqual(
    [[], ['previous']],
  );
  await follow(String(empty.routers_links?.[0]?.href).split('/v2.0/')[1] ?? '', 'previous', 4);
  expect(names.join('')).toBe('abbccbba');
});

test("ownership and policy violations return Neutron's status codes", async () => {
  const net = await network(alice);
  const body = { network_id: net.id };
  expect(await answer(alice, 'POST', 'ports', { port: { ...body, project_id: 'x' } })).toBe(400);
  const { id } = await port(alice, net);
  const bare = { port: { port_security_enabled: false } };
  expect(await answer(alice, 'PUT', `ports/${id}`, bare)).toBe(409);
});

describe('subnet pools', () => {
  test('show prefix lengths as strings, and merge contained prefixes', async () => {
    const { id, ...shown } = await pool({ prefixes: ['10.1.1.0/24', '192.168.1.0/24'] });
    expect([shown.min_prefixlen, shown.max_prefixlen]).toEqual(['16', '32']);
    const prefixes = ['10.1.0.0/16'];
    const { json } = await call(alice, 'PUT', `subnetpools/${id}/add_prefixes`, { prefixes });
    expect(json.prefixes).toEqual(['192.168.1.0/24', '10.1.0.0/16']);
  });

  test("a network's subnets share one pool, and pools of an address scope cannot overlap", async () => {
    const net = await network(alice);
    await subnet(alice, net, '10.2.0.0/24');
    const scope = { ip_version: 4, name: 'scope' };
    const { id } = await created(alice, 'address-scopes', 'address_scope', scope);
    const one = await pool({ prefixes: ['10.3.0.0/16'], address_scope_id: id });
    const cut = { network_id: net.id, ip_version: 4, subnetpool_id: one.id, prefixlen: 24 };
    expect(await answer(alice, 'POST', 'subnets', { subnet: cut })).toBe(400);
    const twice = { name: 'two', prefixes: ['10.3.3.0/24'], address_scope_id: id };
    expect(await answer(alice, 'POST', 'subnetpools', { subnetpool: twice })).toBe(409);
  });
});

test('an empty update disassociates a floating IP, and port forwardings keep it in use', async () => {
  const net = await network(alice);
  const { id: subnet_id } = await subnet(alice, net, '10.4.0.0/24');
  const gateway = { external_gateway_info: { network_id: external.id } };
  const router = await created(alice, 'routers', 'router', gateway);
  await call(alice, 'PUT', `routers/${router.id}/add_router_interface`, { subnet_id });
  const [one, two] = [await port(alice, net), await port(alice, net)];
  const floating = (port_id: unknown) =>
    created(alice, 'floatingips', 'floatingip', { floating_network_id: external.id, port_id });
  const [bound, free] = [await floating(one.id), await floating(null)];
  const forward = (to: Json, external_port: number, internal_port = 22) =>
    answer(alice, 'POST', `floatingips/${free.id}/port_forwardings`, {
      port_forwarding: {
        protocol: 'tcp',
        external_port,
        internal_port,
        internal_port_id: to.id,
        internal_ip_address: to.fixed_ips?.[0]?.ip_address,
      },
    });
  expect(await forward(one, 2_222)).toBe(409);
  expect(await forward(two, 2_222)).toBe(201);
  expect(await forward(two, 3_333)).toBe(400);
  expect(await answer(alice, 'DELETE', `floatingips/${free.id}`)).toBe(409);
  const released = await call(alice, 'PUT', `floatingips/${bound.id}`, { floatingip: {} });
  expect(released.json.floatingip?.port_id).toBeNull();
});

test('a port forwarding uses the IPv4 address even if an IPv6 address comes first', async () => {
  const net = await network(alice);
  const { id: subnet_id } = await subnet(alice, net, '203.0.113.0/24');
  const six = { network_id: net.id, ip_version: 6, cidr: '2001:db8::/64' };
  await created(alice, 'subnets', 'subnet', six);
  const gateway = { external_gateway_info: { network_id: external.id } };
  const router = await created(alice, 'routers', 'router', gateway);
  await call(alice, 'PUT', `routers/${router.id}/add_router_interface`, { subnet_id });
  const values = { floating_network_id: external.id };
  const floating = await created(alice, 'floatingips', 'floatingip', values);
  const both = await port(alice, net);
  const { json } = await call(alice, 'POST', `floatingips/${floating.id}/port_forwardings`, {
    port_forwarding: {
      protocol: 'tcp',
      external_port: 2_222,
      internal_port: 22,
      internal_port_id: both.id,
    },
  });
  expect(both.fixed_ips?.[0]?.ip_address).toMatch(/^2001:db8:/);
  expect(json.port_forwarding?.internal_ip_address).toMatch(/^203\.0\.113\./);
});

test('a trunk accepts only compatible subports, and only while it is enabled', async () => {
  const [narrow, wide] = [await network(alice, { mtu: 1_000 }), await network(alice)];
  const parent = await port(alice, narrow);
  const trunk = await created(alice, 'trunks', 'trunk', { port_id: parent.id });
  const add = (one: Json) =>
    answer(alice, 'PUT', `trunks/${trunk.id}/add_subports`, {
      sub_ports: [{ port_id: one.id, segmentation_type: 'vlan', segmentation_id: 2 }],
    });
  expect(await add(parent)).toBe(409);
  expect(await add(await port(alice, wide))).toBe(409);
  await call(alice, 'PUT', `trunks/${trunk.id}`, { trunk: { admin_state_up: false } });
  expect(await add(await port(alice, narrow))).toBe(409);
  expect(await answer(alice, 'DELETE', `trunks/${trunk.id}`)).toBe(409);
});

describe('policies', () => {
  const share = async (object_type: string, { id }: Json, target_tenant: string) => {
    const policy = { object_type, object_id: id, action: 'access_as_shared', target_tenant };
    return await created(admin, 'rbac-policies', 'rbac_policy', policy);
  };

  test('an RBAC policy in use cannot be removed until another grants the same access', async () => {
    const quality = await created(admin, 'qos/policies', 'policy', { name: 'q' });
    const his = await share('qos_policy', quality, 'bbbb');
    expect(Object.keys(his)).not.toContain('revision_number');
    await network(bob, { qos_policy_id: quality.id });
    expect(await answer(admin, 'DELETE', `rbac-policies/${his.id}`)).toBe(409);
    const all = await share('qos_policy', quality, '*');
    expect(await answer(admin, 'DELETE', `rbac-policies/${his.id}`)).toBe(204);
    expect(await answer(admin, 'DELETE', `rbac-policies/${all.id}`)).toBe(409);
  });

  test("a network's owner cannot remove a QoS policy that an administrator imposed", async () => {
    const limit = await created(admin, 'qos/policies', 'policy', { name: 'limit' });
    const { id } = await network(alice);
    const set = (token: string, qos_policy_id: unknown) =>
      answer(token, 'PUT', `networks/${id}`, { network: { qos_policy_id } });
    expect([await set(admin, limit.id), await set(alice, null)]).toEqual([200, 403]);
  });

  test("a project's default QoS policy applies to its new networks", async () => {
    const values = { name: 'usual', project_id: 'eeee', is_default: true };
    const usual = await created(admin, 'qos/policies', 'policy', values);
    expect((await network(admin, { project_id: 'eeee' })).qos_policy_id).toBe(usual.id);
  });
});

test('a router can be created with an enabled flavor', async () => {
  const profile = await created(admin, 'service_profiles', 'service_profile', { driver: 'ovn' });
  const flavor = await created(admin, 'flavors', 'flavor', {
    name: 'plain',
    service_type: 'L3_ROUTER_NAT',
  });
  const router = { router: { flavor_id: flavor.id } };
  // The flavor has no service profile yet.
  expect(await answer(alice, 'POST', 'routers', router)).toBe(409);
  const bound = `flavors/${flavor.id}/service_profiles`;
  const binding = { service_profile: { id: profile.id } };
  expect(await answer(alice, 'POST', bound, binding)).toBe(403);
  expect(await answer(admin, 'POST', bound, binding)).toBe(201);
  expect(await answer(admin, 'POST', bound, binding)).toBe(409);
  const { json } = await call(alice, 'POST', 'routers', router);
  expect(json.router).toMatchObject({ flavor_id: flavor.id });
  expect((await call(alice, 'GET', 'flavors')).json.flavors).toMatchObject([
    { id: flavor.id, enabled: true, service_profiles: [profile.id] },
  ]);
  expect(await answer(alice, 'GET', 'service_profiles')).toBe(200);
  expect((await call(alice, 'GET', 'service_profiles')).json.service_profiles).toEqual([]);
  expect(await answer(admin, 'DELETE', `flavors/${flavor.id}`)).toBe(409);
  expect(await answer(admin, 'DELETE', `service_profiles/${profile.id}`)).toBe(409);
  expect(
    await answer(admin, 'PUT', `service_profiles/${profile.id}`, {
      service_profile: { driver: 'other' },
    }),
  ).toBe(404);
  const deleted = json.router as unknown as Json;
  expect(await answer(alice, 'DELETE', `routers/${deleted.id}`)).toBe(204);
  expect(await answer(admin, 'DELETE', `${bound}/${profile.id}`)).toBe(204);
  expect(await answer(admin, 'DELETE', `service_profiles/${profile.id}`)).toBe(204);
  expect(await answer(admin, 'DELETE', `flavors/${flavor.id}`)).toBe(204);
  const missing = { router: { flavor_id: flavor.id } };
  expect(await answer(alice, 'POST', 'routers', missing)).toBe(404);
});
