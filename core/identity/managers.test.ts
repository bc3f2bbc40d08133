/** A manager of the `default` domain cannot affect the administrators in that domain. */
// @slow
import { afterAll, beforeAll, expect, it } from 'vitest';
import { adminToken, call, logIn, textAt } from './testing/client.ts';
import { startTestCloud, type TestCloud } from './testing/cloud.ts';

let cloud: TestCloud;
let admin: string;
let manager: string;
let managerId: string;
beforeAll(async () => {
  cloud = await startTestCloud();
  admin = await adminToken(cloud);
  managerId = await make('user', { name: 'mia', password: 'm', domain_id: 'default' });
  await grant(`domains/default/users/${managerId}`, 'manager');
  const scope = { domain: { id: 'default' } };
  manager = await logIn(cloud, { name: 'mia', password: 'm', scope });
});
afterAll(() => cloud.close());

const asAdmin = (method: string, path: string, body?: unknown) =>
  call(cloud, method, path, { token: admin, ...(body === undefined ? {} : { body }) });
const tried = async (method: string, path: string, body?: unknown) =>
  (await call(cloud, method, path, { token: manager, ...(body === undefined ? {} : { body }) }))
    .status;
async function make(kind: string, fields: object): Promise<string> {
  return textAt(await asAdmin('POST', `/v3/${kind}s`, { [kind]: fields }), `${kind}.id`);
}
const idOf = async (kind: string, name: string) =>
  textAt(await asAdmin('GET', `/v3/${kind}s?name=${name}`), `${kind}s.0.id`);
async function grant(where: string, role: string): Promise<void> {
  const answer = await asAdmin('PUT', `/v3/${where}/roles/${await idOf('role', role)}`);
  expect(answer.status).toBe(204);
}

it('cannot update or delete an administrator, however the role was granted', async () => {
  const first = await idOf('user', cloud.admin.username);
  const byGroup = await make('user', { name: 'grace', domain_id: 'default' });
  const bySystem = await make('user', { name: 'sys', domain_id: 'default' });
  const service = await make('user', { name: 'glue', domain_id: 'default' });
  const group = await make('group', { name: 'admins', domain_id: 'default' });
  await grant(`domains/default/groups/${group}`, 'admin');
  await asAdmin('PUT', `/v3/groups/${group}/users/${byGroup}`);
  await grant(`system/users/${bySystem}`, 'reader');
  await grant(`projects/${await idOf('project', 'service')}/users/${service}`, 'service');
  for (const id of [first, byGroup, bySystem, service]) {
    const path = `/v3/users/${id}`;
    expect(await tried('PATCH', path, { user: { password: 'mine' } })).toBe(403);
    expect(await tried('DELETE', `${path}/tokens`)).toBe(403);
    expect(await tried('DELETE', path)).toBe(403);
  }
  expect(await tried('PUT', `/v3/groups/${group}/users/${managerId}`)).toBe(403);
  expect(await tried('DELETE', `/v3/groups/${group}/users/${byGroup}`)).toBe(403);
  expect(await tried('PATCH', `/v3/groups/${group}`, { group: { name: 'x' } })).toBe(403);
  expect(await tried('DELETE', `/v3/groups/${group}`)).toBe(403);
});

it('cannot remove a domain, or a project in which an administrator has a role', async () => {
  const project = `/v3/projects/${await idOf('project', 'admin')}`;
  expect(await tried('PATCH', project, { project: { enabled: false } })).toBe(403);
  expect(await tried('DELETE', project)).toBe(403);
  expect(await tried('PATCH', project, { project: { description: 'd' } })).toBe(200);
  const domain = '/v3/projects/default';
  expect(await tried('PATCH', domain, { project: { enabled: false } })).toBe(403);
  expect(await tried('DELETE', domain)).toBe(403);
});

it('manages all other users of the domain', async () => {
  const user = await make('user', { name: 'una', domain_id: 'default' });
  const group = await make('group', { name: 'team', domain_id: 'default' });
  const project = await make('project', { name: 'work', domain_id: 'default' });
  await grant(`projects/${project}/users/${user}`, 'member');
  await grant(`projects/${project}/groups/${group}`, 'manager');
  expect(await tried('PATCH', `/v3/users/${user}`, { user: { password: 'new' } })).toBe(200);
  expect(await tried('PUT', `/v3/groups/${group}/users/${user}`)).toBe(204);
  expect(await tried('DELETE', `/v3/groups/${group}`)).toBe(204);
  expect(await tried('PATCH', `/v3/projects/${project}`, { project: { enabled: false } })).toBe(
    200,
  );
  expect(await tried('DELETE', `/v3/projects/${project}`)).toBe(204);
  expect(await tried('DELETE', `/v3/users/${user}`)).toBe(204);
});

it.each([
  ['ResellerAdmin', 403, 403],
  ['load-balancer_admin', 403, 403],
  ['auditor', 403, 403],
  ['load-balancer_member', 200, 204],
  ['swiftoperator', 200, 204],
])('gets for the password of a user with the role %s status %i', async (name, ...expected) => {
  const user = await make('user', { name, domain_id: 'default' });
  const group = await make('group', { name, domain_id: 'default' });
  const project = await make('project', { name, domain_id: 'default' });
  await make('role', { name });
  for (const actor of [`users/${user}`, `groups/${group}`])
    await grant(`projects/${project}/${actor}`, name);
  expect([
    await tried('PATCH', `/v3/users/${user}`, { user: { password: 'mine' } }),
    await tried('PUT', `/v3/groups/${group}/users/${managerId}`),
  ]).toEqual(expected);
});

it('manages the members of a cloud in which that role implies another', async () => {
  const implied = await make('role', { name: 'printer' });
  const path = `/v3/roles/${await idOf('role', 'member')}/implies/${implied}`;
  expect((await asAdmin('PUT', path)).status).toBe(201);
  const user = await make('user', { name: 'ida', domain_id: 'default' });
  await grant(`projects/${await idOf('project', 'demo')}/users/${user}`, 'member');
  expect(await tried('DELETE', `/v3/users/${user}`)).toBe(204);
});

it('cannot change the service project of any region', async () => {
  const joined = await make('project', { name: 'service@oslo', domain_id: 'default' });
  for (const id of [joined, await idOf('project', 'service')])
    for (const project of [{ name: 'spare' }, { enabled: false }])
      expect(await tried('PATCH', `/v3/projects/${id}`, { project })).toBe(403);
  const renamed = await asAdmin('PATCH', `/v3/projects/${joined}`, { project: { name: 'spare' } });
  expect(renamed.status).toBe(200);
});

it("cannot rename a joined region's project admin", async () => {
  const joined = await make('project', { name: 'admin@oslo', domain_id: 'default' });
  expect(await tried('PATCH', `/v3/projects/${joined}`, { project: { name: 'old' } })).toBe(403);
});

it.each([
  ['admin', 403],
  ['member', 200],
])('gets for the password of a trustee of the role %s status %i', async (name, status) => {
  const user = await make('user', { name: `trusted-${name}`, domain_id: 'default' });
  const trust = {
    trustor_user_id: await idOf('user', cloud.admin.username),
    trustee_user_id: user,
    project_id: await idOf('project', 'admin'),
    impersonation: false,
    roles: [{ name }],
  };
  expect((await asAdmin('POST', '/v3/OS-TRUST/trusts', { trust })).status).toBe(201);
  expect(await tried('PATCH', `/v3/users/${user}`, { user: { password: 'mine' } })).toBe(status);
});

it('cannot link a user to an identity provider', async () => {
  const provider = '/v3/OS-FEDERATION/identity_providers/staff';
  const rules = [{ local: [{ user: { name: '{0}' } }], remote: [{ type: 'OIDC-sub' }] }];
  await asAdmin('PUT', '/v3/OS-FEDERATION/mappings/staff', { mapping: { rules } });
  await asAdmin('PUT', provider, { identity_provider: { enabled: true } });
  await asAdmin('PUT', `${provider}/protocols/openid`, { protocol: { mapping_id: 'staff' } });
  const federated = [{ idp_id: 'staff', protocols: [{ protocol_id: 'openid', unique_id: 'bob' }] }];
  expect(await tried('POST', '/v3/users', { user: { name: 'bob', federated } })).toBe(403);
  const path = `/v3/users/${await make('user', { name: 'bob', domain_id: 'default' })}`;
  expect(await tried('PATCH', path, { user: { federated } })).toBe(403);
  expect((await asAdmin('PATCH', path, { user: { federated } })).status).toBe(200);
  expect(await tried('PATCH', path, { user: { password: 'mine' } })).toBe(403);
  expect(await tried('PATCH', path, { user: { enabled: false } })).toBe(403);
  expect(await tried('DELETE', `${path}/tokens`)).toBe(403);
  expect(await tried('DELETE', path)).toBe(403);
});

it('creates projects only below a parent in its own domain', async () => {
  const domain = await make('domain', { name: 'parents' });
  const below = (parent_id: string) =>
    tried('POST', '/v3/projects', { project: { name: 'child', parent_id } });
  expect(await below(domain)).toBe(403);
  expect(await below(await make('project', { name: 'top', domain_id: domain }))).toBe(403);
  expect(await below(await idOf('project', 'demo'))).toBe(201);
});

it.each(['domain', 'project'])('cannot take a role on a foreign %s', async (kind) => {
  const name = `foreign-${kind}`;
  const domain = await make('domain', { name });
  const target = kind === 'domain' ? domain : await make('project', { name, domain_id: domain });
  const user = await make('user', { name, domain_id: 'default' });
  const group = await make('group', { name, domain_id: 'default' });
  for (const actor of [`users/${user}`, `groups/${group}`])
    await grant(`${kind}s/${target}/${actor}`, 'reader');
  expect(await tried('PATCH', `/v3/users/${user}`, { user: { password: 'mine' } })).toBe(403);
  expect(await tried('PUT', `/v3/groups/${group}/users/${managerId}`)).toBe(403);
});

it.each([
  ['has a role in another domain', false],
  ['impersonates an administrator', true],
])('cannot change a trustee who %s', async (name, impersonation) => {
  const domain_id = impersonation ? 'default' : await make('domain', { name });
  const trust = {
    trustor_user_id: await idOf('user', cloud.admin.username),
    trustee_user_id: await make('user', { name, domain_id: 'default' }),
    project_id: await make('project', { name, domain_id }),
    impersonation,
    roles: [{ name: 'member' }],
  };
  await grant(`projects/${trust.project_id}/users/${trust.trustor_user_id}`, 'member');
  expect((await asAdmin('POST', '/v3/OS-TRUST/trusts', { trust })).status).toBe(201);
  const path = `/v3/users/${trust.trustee_user_id}`;
  expect(await tried('PATCH', path, { user: { password: 'mine' } })).toBe(403);
});

it('cannot change a trustee who impersonates a protected trustee', async () => {
  const person = async (name: string) => ({
    id: await make('user', { name, password: 'p', domain_id: 'default' }),
    token: await logIn(cloud, { name, password: 'p' }),
  });
  const entrust = async ({ id, token }: { id: string; token: string }, trustee: string) => {
    const body = { trust: { trustor_user_id: id, trustee_user_id: trustee, impersonation: true } };
    expect((await call(cloud, 'POST', '/v3/OS-TRUST/trusts', { token, body })).status).toBe(201);
  };
  const deputy = await person('deputy');
  const assistant = await person('assistant');
  const reset = () => tried('PATCH', `/v3/users/${assistant.id}`, { user: { password: 'mine' } });
  // A cycle of trusts among ordinary users protects nobody.
  await entrust(deputy, assistant.id);
  await entrust(assistant, deputy.id);
  expect(await reset()).toBe(200);
  await entrust({ id: await idOf('user', cloud.admin.username), token: admin }, deputy.id);
  expect(await reset()).toBe(403);
  // No trust keeps it from ending the user's access.
  const path = `/v3/users/${assistant.id}`;
  expect(await tried('PATCH', path, { user: { enabled: false, password: 'mine' } })).toBe(403);
  expect(await tried('PATCH', path, { user: { enabled: false } })).toBe(200);
  expect(await tried('PATCH', path, { user: { enabled: true } })).toBe(403);
  expect(await tried('DELETE', path)).toBe(204);
});
