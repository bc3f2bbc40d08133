/** What another project shares unasked never changes the ports of a project's servers. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  alice,
  bob,
  type Json,
  openTestNetwork,
  type TestNetwork,
} from './testing/test-network.ts';

let world: TestNetwork;
let own: Json;
beforeAll(async () => {
  world = await openTestNetwork();
  own = await world.make(bob, 'networks', 'network', {});
});
afterAll(() => world.close());

const shareWithBob = (object_type: string, { id }: Json) =>
  world.make(alice, 'rbac-policies', 'rbac_policy', {
    object_type,
    object_id: id,
    action: 'access_as_shared',
    target_tenant: 'bbbb',
  });

test("the name of a security group means the project's own", async () => {
  const create = (token: string) =>
    world.make(token, 'security-groups', 'security_group', { name: 'web' });
  await shareWithBob('security_group', await create(alice));
  const group = await create(bob);
  const { id } = await world.networks.servers.create({
    projectId: 'bbbb',
    networkId: String(own.id),
    deviceId: 'server',
    securityGroups: ['web'],
  });
  const { json } = await world.call(bob, 'GET', `/v2.0/ports/${id}`);
  expect(json).toMatchObject({ port: { security_groups: [group.id] } });
});

test('the automatic choice ignores a network that is shared with this project alone', async () => {
  await shareWithBob('network', await world.make(alice, 'networks', 'network', {}));
  expect(await world.networks.servers.networksFor('bbbb')).toMatchObject([{ id: own.id }]);
});
