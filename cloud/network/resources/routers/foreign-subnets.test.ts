/** Router interfaces on subnets of other projects. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  admin,
  alice,
  bob,
  type Json,
  openTestNetwork,
  type TestNetwork,
} from '../../testing/test-network.ts';

let world: TestNetwork;
beforeAll(async () => {
  world = await openTestNetwork();
  const quota = { router: -1, port: -1 };
  await world.call(admin, 'PUT', '/v2.0/quotas/bbbb', { quota });
});
afterAll(() => world.close());

const ipv4 = { ip_version: 4, cidr: '10.9.0.0/24' };
const ipv6 = { ip_version: 6, cidr: 'fd00:9::/64' };
const slaac = { ...ipv6, ipv6_ra_mode: 'slaac', ipv6_address_mode: 'slaac' };
const external = { 'router:external': true };
const shared = { shared: true };

async function subnetOn(flags: object, range: object = ipv4): Promise<Json> {
  const network = await world.make(admin, 'networks', 'network', flags);
  return await world.make(admin, 'subnets', 'subnet', { network_id: network.id, ...range });
}

const shareWithBob = (subnet: Json) =>
  world.make(admin, 'rbac-policies', 'rbac_policy', {
    object_type: 'network',
    object_id: subnet.network_id,
    action: 'access_as_shared',
    target_tenant: 'bbbb',
  });

async function addToNewRouter(body: object, token = bob) {
  const router = await world.make(bob, 'routers', 'router', {});
  const path = `/v2.0/routers/${router.id}/add_router_interface`;
  return await world.call(token, 'PUT', path, body);
}

const portOn = ({ network_id }: Json, more: object = {}, token = bob) =>
  world.make(token, 'ports', 'port', { network_id, project_id: 'bbbb', ...more });

test.each([
  ['an external network', external, ipv4],
  ['an external IPv6 network', external, ipv6],
  ['a network shared with all projects', shared, ipv4],
  ['a shared IPv6 network', shared, slaac],
])('a member cannot add the subnet of %s', async (_title, flags, range) => {
  const subnet = await subnetOn(flags, range);
  const { status, json } = await addToNewRouter({ subnet_id: subnet.id });
  expect(status).toBe(400);
  expect(json.NeutronError).toMatchObject({
    type: 'BadRequest',
    message: `Bad router request: Cannot add interface to router because subnet ${subnet.id} is not owned by project making the request.`,
  });
});

test('an RBAC policy for the project allows it, except on an external network', async () => {
  const [inner, outer] = [await subnetOn({}), await subnetOn(external)];
  for (const subnet of [inner, outer]) await shareWithBob(subnet);
  expect((await addToNewRouter({ subnet_id: inner.id })).status).toBe(200);
  expect((await addToNewRouter({ subnet_id: outer.id })).status).toBe(400);
});

test.each([
  ['a pool address on a shared network', shared, ipv4, {}, 200],
  ['the gateway IP', shared, ipv4, { fixed_ips: [{ ip_address: '10.9.0.1' }] }, 400],
  ['the IPv6 gateway IP', shared, ipv6, { fixed_ips: [{ ip_address: 'fd00:9::1' }] }, 400],
  ['an address on an external network', external, ipv4, {}, 400],
  ['an address on a subnet with router advertisements', shared, slaac, {}, 400],
])('adding a port with %s', async (_title, flags, range, more, status) => {
  const port = await portOn(await subnetOn(flags, range), more, admin);
  expect((await addToNewRouter({ port_id: port.id })).status).toBe(status);
});

test('the port API gives a member neither the gateway IP nor an interface', async () => {
  const subnet = await subnetOn(shared);
  const fixed_ips = [{ subnet_id: subnet.id, ip_address: '10.9.0.1' }];
  const port = { network_id: subnet.network_id, fixed_ips };
  expect((await world.call(bob, 'POST', '/v2.0/ports', { port })).status).toBe(403);
  const update = async ({ id }: Json, values: object) =>
    (await world.call(bob, 'PUT', `/v2.0/ports/${id}`, { port: values })).status;
  const attached = await portOn(subnet);
  await addToNewRouter({ port_id: attached.id });
  expect(await update(attached, { fixed_ips })).toBe(403);

  const router = await world.make(bob, 'routers', 'router', {});
  const device_owner = 'network:router_interface';
  const holder = await portOn(subnet, { fixed_ips, device_owner }, admin);
  expect(await update(holder, { device_id: router.id })).toBe(400);
  const outside = await portOn(await subnetOn(external));
  expect([400, 403]).toContain(await update(outside, { device_id: router.id, device_owner }));
});

test("a server cannot take the gateway IP of another project's subnet", async () => {
  const networkId = String((await subnetOn(shared)).network_id);
  const create = (ipAddress: string) =>
    world.networks.servers.create({
      projectId: 'bbbb',
      networkId,
      deviceId: 'server',
      fixedIps: [{ ipAddress }],
    });
  await expect(create('10.9.0.1')).rejects.toMatchObject({ code: 'policy-not-authorized' });
  await expect(create('10.9.0.50')).resolves.toBeDefined();
});

test('an interface from an earlier release is reported until it is removed', async () => {
  const own = await world.make(alice, 'networks', 'network', {});
  const inner = await world.make(alice, 'subnets', 'subnet', { network_id: own.id, ...ipv4 });
  const ownRouter = await world.make(alice, 'routers', 'router', {});
  const path = `/v2.0/routers/${ownRouter.id}/add_router_interface`;
  expect((await world.call(alice, 'PUT', path, { subnet_id: inner.id })).status).toBe(200);
  const { json } = await addToNewRouter({ subnet_id: (await subnetOn(external)).id }, admin);
  expect(await world.networks.foreignInterfaces()).toEqual([]);

  const { id, port_id: portId } = json;
  await world.rewrite(String(portId), { approvedByAdmin: undefined });
  const setRoutes = (routes: object[]) =>
    world.call(admin, 'PUT', `/v2.0/routers/${id}`, { router: { routes } });
  await setRoutes([{ destination: '192.0.2.0/24', nexthop: '10.9.0.7' }]);
  const remedy = `Remedy: openstack router set --no-route ${id} && openstack router remove port ${id} ${portId}`;
  expect(await world.networks.foreignInterfaces()).toEqual([
    { portId, problem: expect.stringContaining(remedy) },
  ]);
  await setRoutes([]);
  await world.call(admin, 'PUT', `/v2.0/routers/${id}/remove_router_interface`, {
    port_id: portId,
  });
  expect(await world.networks.foreignInterfaces([String(portId)])).toEqual([]);
});
