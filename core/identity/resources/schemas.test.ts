/** Unusual request bodies that Keystone accepts. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { adminToken, call, textAt } from '../testing/client.ts';
import { startTestCloud, type TestCloud } from '../testing/cloud.ts';

let cloud: TestCloud;
let token: string;
beforeAll(async () => {
  cloud = await startTestCloud({ settings: { passwordCostLog2: 10 } });
  token = await adminToken(cloud);
});
afterAll(() => cloud.close());

const rules = [{ local: [{ user: { name: '{0}' } }], remote: [{ type: 'sub' }] }];

test.each([
  ['PUT', 'mappings/a.test', { mapping: { id: 'a.test', rules } }, 201],
  ['PATCH', 'mappings/a.test', { mapping: { rules, links: {}, schema_version: null } }, 200],
  ['PATCH', 'mappings/a.test', { mapping: { rules, schema_version: '2.0' } }, 501],
  ['PUT', 'identity_providers/idp', { identity_provider: {} }, 201],
  [
    'PUT',
    'identity_providers/idp/protocols/openid',
    { protocol: { mapping_id: 'a.test', remote_id_attribute: null } },
    201,
  ],
] as const)('%s %s', async (method, path, body, status) => {
  expect(await call(cloud, method, `/v3/OS-FEDERATION/${path}`, { token, body })).toMatchObject({
    status,
  });
});

test('an empty secret of an application credential is replaced by a generated one', async () => {
  const me = await call(cloud, 'GET', '/v3/auth/tokens', {
    token,
    headers: { 'x-subject-token': token },
  });
  const path = `/v3/users/${textAt(me, 'token.user.id')}/application_credentials`;
  const body = { application_credential: { name: 'ci', secret: '' } };
  const created = await call(cloud, 'POST', path, { token, body });
  expect(textAt(created, 'application_credential.secret')).toHaveLength(86);
});

test('a user with an empty default project logs in unscoped', async () => {
  const user = { name: 'drifter', password: 'secret' };
  await call(cloud, 'POST', '/v3/users', {
    token,
    body: { user: { ...user, default_project_id: '' } },
  });
  const identity = {
    methods: ['password'],
    password: { user: { ...user, domain: { id: 'default' } } },
  };
  expect(
    (await call(cloud, 'POST', '/v3/auth/tokens', { body: { auth: { identity } } })).status,
  ).toBe(201);
});
