/** Runs every identity command of the real `openstack` client, and openstacksdk. */
// @needs python3-openstackclient python3-openstacksdk
import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { startTestCloud, type TestCloud } from './testing/cloud.ts';
import { OpenStackShell } from './testing/openstack-shell.ts';

const run = promisify(execFile);
let cloud: TestCloud;
let shell: OpenStackShell;
let folder: string;
const used = new Set<string>();

const environment = () => ({
  PATH: '/usr/bin:/bin',
  HOME: folder,
  OS_AUTH_URL: `${cloud.server.url}/v3`,
  OS_USERNAME: cloud.admin.username,
  OS_PASSWORD: cloud.admin.password,
  OS_PROJECT_NAME: cloud.admin.project,
  OS_USER_DOMAIN_NAME: cloud.admin.domain,
  OS_PROJECT_DOMAIN_NAME: cloud.admin.domain,
  OS_IDENTITY_API_VERSION: '3',
});

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'pileus-clients-'));
  cloud = await startTestCloud();
  shell = new OpenStackShell(environment());
});
afterAll(async () => {
  await shell.close();
  await cloud.close();
  await rm(folder, { recursive: true });
});

/** A command counts for the longest command name that it begins with. */
const note = (command: string) => used.add(command);
const ok = async (command: string): Promise<string> => {
  note(command);
  return shell.run(command);
};
/** One resource as an object, by column. */
const show = async (command: string): Promise<Record<string, unknown>> => {
  note(command);
  const value = await shell.json(command);
  return Object(value);
};
const list = async (command: string): Promise<Record<string, unknown>[]> => {
  note(command);
  const rows = await shell.json(command);
  return Array.isArray(rows) ? rows : [];
};
const named = (rows: readonly Record<string, unknown>[]) => rows.map((row) => row.Name);

describe('openstack', () => {
  it('manages domains, projects, users and groups', async () => {
    expect(await show('domain create --description d acme')).toMatchObject({
      name: 'acme',
      description: 'd',
      enabled: true,
    });
    await ok('domain set --description changed acme');
    expect(await show('domain show acme')).toMatchObject({ description: 'changed' });
    expect(named(await list('domain list'))).toEqual(['Default', 'acme']);
    const project = await show('project create --domain acme --tag a --immutable build');
    expect(project).toMatchObject({ name: 'build', tags: ['a'], options: { immutable: true } });
    note('project delete');
    expect(await shell.fail('project delete build --domain acme')).toContain('immutable');
    await ok('project set --no-immutable build --domain acme');
    await ok('project set --name builder --property colour=blue --domain acme build');
    expect(await show('project show --domain acme builder')).toMatchObject({ colour: 'blue' });
    expect(named(await list('project list --domain acme'))).toEqual(['builder']);
    const user = await show(
      'user create --domain acme --password sesame-1 --email a@b.c --ignore-lockout-failure-attempts --multi-factor-auth-rule password,totp ann',
    );
    expect(user).toMatchObject({
      name: 'ann',
      email: 'a@b.c',
      options: {
        ignore_lockout_failure_attempts: true,
        multi_factor_auth_rules: [['password', 'totp']],
      },
    });
    await ok('user set --domain acme --disable-multi-factor-auth --description hi ann');
    expect(await show('user show --domain acme ann')).toMatchObject({ description: 'hi' });
    expect(named(await list('user list --domain acme'))).toEqual(['ann']);
    await ok('group create --domain acme devs');
    await ok('group set --domain acme --description g devs');
    expect(await show('group show --domain acme devs')).toMatchObject({ description: 'g' });
    await ok('group add user --group-domain acme --user-domain acme devs ann');
    expect(
      await ok('group contains user --group-domain acme --user-domain acme devs ann'),
    ).toContain('ann in group devs');
    expect(named(await list('group list --user ann --user-domain acme'))).toEqual(['devs']);
    await ok('group remove user --group-domain acme --user-domain acme devs ann');
    expect(await list('user list --group devs --domain acme')).toEqual([]);
  });

  it('manages roles and role assignments', async () => {
    await ok('role create auditor');
    await ok('role set --description r auditor');
    expect(await show('role show auditor')).toMatchObject({ description: 'r', domain_id: null });
    await ok('role create --domain acme local');
    expect(named(await list('role list --domain acme'))).toEqual(['local']);
    await ok('implied role create auditor --implied-role reader');
    expect((await list('implied role list')).map((row) => row['Implied Role Name'])).toContain(
      'reader',
    );
    await ok(
      'role add --user ann --user-domain acme --project builder --project-domain acme auditor',
    );
    await ok('role add --group devs --group-domain acme --domain acme --inherited auditor');
    await ok('role add --user ann --user-domain acme --system all reader');
    const who = '--user ann --user-domain acme';
    const direct = await list(`role assignment list --names ${who}`);
    expect(direct).toHaveLength(2);
    expect(direct.map((row) => row.System).sort()).toEqual(['', 'all']);
    const effective = await list(
      `role assignment list --effective --names ${who} --project builder --project-domain acme`,
    );
    expect(effective.map((row) => row.Role).sort()).toEqual(['auditor', 'reader']);
    await ok('role remove --user ann --user-domain acme --system all reader');
    await ok('implied role delete auditor --implied-role reader');
  });

  it('manages the catalog, endpoint filters, policies and limits', async () => {
    await ok('region create far --description d');
    await ok('region set far --description near');
    expect(await show('region show far')).toMatchObject({ description: 'near' });
    expect((await list('region list')).map((row) => row.Region)).toEqual(['RegionOne', 'far']);
    await ok('service create --name nova --description c compute');
    await ok('service set --description changed nova');
    expect(await show('service show nova')).toMatchObject({ type: 'compute' });
    expect(named(await list('service list'))).toContain('nova');
    const endpoint = await show('endpoint create --region far compute public http://127.0.0.1:1');
    await ok(`endpoint set --url http://127.0.0.1:2 ${endpoint.id}`);
    expect(await show(`endpoint show ${endpoint.id}`)).toMatchObject({ url: 'http://127.0.0.1:2' });
    expect(await list('endpoint list --service nova')).toHaveLength(1);
    await ok(`endpoint add project ${endpoint.id} builder --project-domain acme`);
    expect(await list(`endpoint list --endpoint ${endpoint.id}`)).toHaveLength(1);
    await ok(`endpoint remove project ${endpoint.id} builder --project-domain acme`);
    await writeFile(join(folder, 'filters'), JSON.stringify({ interface: 'public' }));
    const group = await show(`endpoint group create faces ${join(folder, 'filters')}`);
    expect(group).toMatchObject({ name: 'faces', filters: { interface: 'public' } });
    await ok('endpoint group set --description d faces');
    expect(await show('endpoint group show faces')).toMatchObject({ description: 'd' });
    await ok('endpoint group add project faces builder --project-domain acme');
    expect(named(await list('endpoint group list'))).toEqual(['faces']);
    await ok('endpoint group remove project faces builder --project-domain acme');
    await ok('endpoint group delete faces');
    await writeFile(join(folder, 'rules'), '{"a": "role:admin"}');
    const policy = await show(`policy create ${join(folder, 'rules')}`);
    await ok(`policy set --type text/plain ${policy.id}`);
    expect(await show(`policy show ${policy.id}`)).toMatchObject({ type: 'text/plain' });
    expect(await list('policy list')).toHaveLength(1);
    await ok(`policy delete ${policy.id}`);
    const registered = await show(
      'registered limit create --service nova --default-limit 10 --region far cores',
    );
    await ok(`registered limit set --default-limit 20 ${registered.id}`);
    expect(await show(`registered limit show ${registered.id}`)).toMatchObject({
      default_limit: 20,
      resource_name: 'cores',
    });
    expect(await list('registered limit list')).toHaveLength(1);
    const limit = await show(
      'limit create --project demo --service nova --resource-limit 5 --region far cores',
    );
    await ok(`limit set --resource-limit 7 ${limit.id}`);
    expect(await show(`limit show ${limit.id}`)).toMatchObject({ resource_limit: 7 });
    expect(await list('limit list')).toHaveLength(1);
    note('registered limit delete');
    expect(await shell.fail(`registered limit delete ${registered.id}`)).toContain('failed');
    await ok(`limit delete ${limit.id}`);
    await shell.run(`registered limit delete ${registered.id}`);
    await ok(`endpoint delete ${endpoint.id}`);
    await ok('service delete nova');
    await ok('region delete far');
    expect(named(await list('catalog list'))).toEqual(['keystone', 'swift']);
    expect(await show('catalog show keystone')).toMatchObject({ type: 'identity' });
  });

  it('manages credentials of every kind, and tokens', async () => {
    const keys = await show('ec2 credentials create');
    expect(await show(`ec2 credentials show ${keys.access}`)).toMatchObject({
      secret: keys.secret,
    });
    expect((await list('ec2 credentials list')).map((row) => row.Access)).toContain(keys.access);
    await ok(`ec2 credentials delete ${keys.access}`);
    const credential = await show('credential create --type cert admin secret');
    await ok(`credential set --user admin --type cert --data other ${credential.id}`);
    expect(await show(`credential show ${credential.id}`)).toMatchObject({ blob: 'other' });
    expect(await list('credential list --type cert')).toHaveLength(1);
    await ok(`credential delete ${credential.id}`);
    const rule = '[{"service": "identity", "method": "GET", "path": "/v3/projects"}]';
    await writeFile(join(folder, 'access'), rule);
    await ok(
      `application credential create --role reader --access-rules ${join(folder, 'access')} ci`,
    );
    expect(await show('application credential show ci')).toMatchObject({ roles: 'reader' });
    expect(named(await list('application credential list'))).toEqual(['ci']);
    const [access] = await list('access rule list');
    expect(access).toMatchObject({ Service: 'identity', Path: '/v3/projects' });
    expect(await show(`access rule show ${access?.ID}`)).toMatchObject({ method: 'GET' });
    note('access rule delete');
    expect(await shell.fail(`access rule delete ${access?.ID}`)).toContain('failed');
    await ok('application credential delete ci');
    await shell.run(`access rule delete ${access?.ID}`);
    const issued = await show('token issue');
    expect(issued).toMatchObject({ project_id: expect.any(String), id: expect.any(String) });
    const second = String(issued.id);
    await ok(`token revoke ${second}`);
    expect(await cloud.identity.validateToken(second)).toBeUndefined();
  });

  it('manages trusts and federation', async () => {
    const trust = await show(
      'trust create --project admin --role reader --impersonate admin admin',
    );
    expect(trust).toMatchObject({
      impersonation: true,
      roles: expect.stringContaining('reader'),
    });
    expect(await show(`trust show ${trust.id}`)).toMatchObject({ id: trust.id });
    expect((await list('trust list')).map((row) => row.ID)).toEqual([trust.id]);
    await ok(`trust delete ${trust.id}`);
    const rules = [{ local: [{ user: { name: '{0}' } }], remote: [{ type: 'OIDC-sub' }] }];
    await writeFile(join(folder, 'mapping'), JSON.stringify(rules));
    await ok(`mapping create --rules ${join(folder, 'mapping')} m`);
    await ok(`mapping set --rules ${join(folder, 'mapping')} m`);
    expect(await show('mapping show m')).toMatchObject({ id: 'm', rules });
    expect(await list('mapping list')).toHaveLength(1);
    await ok('identity provider create --remote-id https://idp.example idp');
    await ok('identity provider set --description d --disable idp');
    expect(await show('identity provider show idp')).toMatchObject({
      description: 'd',
      enabled: false,
    });
    expect(await list('identity provider list')).toHaveLength(1);
    await ok('federation protocol create --identity-provider idp --mapping m openid');
    await ok('federation protocol set --identity-provider idp --mapping m openid');
    expect(await show('federation protocol show --identity-provider idp openid')).toMatchObject({
      mapping: 'm',
    });
    expect(await list('federation protocol list --identity-provider idp')).toHaveLength(1);
    await ok('federation protocol delete --identity-provider idp openid');
    await ok('identity provider delete idp');
    await ok('mapping delete m');
    const url = 'https://sp.example/v3';
    await ok(`service provider create --auth-url ${url} --service-provider-url ${url} sp`);
    await ok('service provider set --description d sp');
    expect(await show('service provider show sp')).toMatchObject({ description: 'd' });
    expect(await list('service provider list')).toHaveLength(1);
    await ok('service provider delete sp');
    expect(named(await list('federation domain list'))).toContain('Default');
    expect(named(await list('federation project list'))).toContain('demo');
    const consumer = await show('consumer create --description d');
    await ok(`consumer set --description changed ${consumer.id}`);
    expect(await show(`consumer show ${consumer.id}`)).toMatchObject({ description: 'changed' });
    expect(await list('consumer list')).toHaveLength(1);
    await ok(`consumer delete ${consumer.id}`);
  });

  it('deletes everything again', async () => {
    await ok(
      'role remove --user ann --user-domain acme --project builder --project-domain acme auditor',
    );
    await ok('role delete auditor');
    await ok('group delete --domain acme devs');
    await ok('user delete --domain acme ann');
    await shell.run('project delete --domain acme builder');
    await ok('domain set --disable acme');
    await ok('domain delete acme');
    await ok(`user password set --password new-one-1 --original-password ${cloud.admin.password}`);
  });

  it('has run every identity command', async () => {
    const find =
      'import importlib.metadata as m; print("\\n".join(e.name for e in m.distribution("python-openstackclient").entry_points if e.group == "openstack.identity.v3"))';
    const { stdout } = await run('/usr/bin/python3', ['-c', find]);
    const verbs = stdout
      .trim()
      .split('\n')
      .map((verb) => verb.replaceAll('_', ' '));
    const isUsed = (verb: string) =>
      [...used].some((command) => command === verb || command.startsWith(`${verb} `));
    // OAuth 1.0a delegation is not implemented, which excludes three commands.
    expect(verbs.filter((verb) => !isUsed(verb)).sort()).toEqual([
      'access token create',
      'request token authorize',
      'request token create',
    ]);
  });
});

describe('openstacksdk', () => {
  it('creates, finds, updates and deletes each resource type', async () => {
    const script = `
import os, openstack
c = openstack.connect()
i = c.identity
d = i.create_domain(name='sdk')
p = i.create_project(name='p', domain_id=d.id, tags=['x'])
u = i.create_user(name='u', domain_id=d.id, password='secret-1')
g = i.create_group(name='g', domain_id=d.id)
r = i.find_role('member')
i.assign_project_role_to_user(p, u, r)
i.assign_domain_role_to_group(d, g, r)
assert [x.role['id'] for x in i.role_assignments(user_id=u.id)] == [r.id]
assert i.find_user('u', domain_id=d.id).id == u.id
assert [x.name for x in i.projects(domain_id=d.id)] == ['p']
assert i.update_project(p, description='d').description == 'd'
a = i.create_application_credential(i.session.get_user_id() if hasattr(i.session, 'get_user_id') else c.current_user_id, name='sdk')
assert a.secret
assert [x.name for x in i.application_credentials(c.current_user_id)] == ['sdk']
i.delete_application_credential(c.current_user_id, a)
s = i.create_service(name='s', type='test')
e = i.create_endpoint(service_id=s.id, interface='public', url='http://127.0.0.1:1', region_id='RegionOne')
# This version of the SDK does not read the ids of the limits it creates.
i.create_registered_limit(service_id=s.id, resource_name='things', default_limit=3)
rl = next(i.registered_limits(resource_name='things'))
i.create_limit(service_id=s.id, resource_name='things', resource_limit=2, project_id=p.id)
l = next(i.limits(resource_name='things'))
assert i.get_limit(l.id).resource_limit == 2
# Nor can it delete one: its method names its own parameter.
assert i.delete('/limits/' + l.id).status_code == 204
i.delete_registered_limit(rl); i.delete_endpoint(e); i.delete_service(s)
i.unassign_project_role_from_user(p, u, r)
i.delete_group(g); i.delete_user(u); i.delete_project(p)
i.update_domain(d, enabled=False); i.delete_domain(d)
assert i.find_domain('sdk') is None
print('done')
`;
    const env = { ...environment(), OS_PASSWORD: 'new-one-1' };
    const { stdout } = await run('/usr/bin/python3', ['-c', script], { env });
    expect(stdout.trim()).toBe('done');
  });
});
