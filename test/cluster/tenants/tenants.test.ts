/** `pileus apply` and `export`, on a data folder and through the API. The tests run in order. */
// @needs openssl

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { Failure, seededRandom } from '#common';
import { withCode } from '#common/testing/failures';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { credentialsIn } from '../../../cli/servers/credentials.ts';
import { Session } from '../../../cli/servers/session.ts';
import { makeChanges, planFile } from '../../../cli/tenants/apply-file.ts';
import { type Call, localConnection, remoteConnection } from '../../../cli/tenants/connection.ts';
import { exportCloud } from '../../../cli/tenants/export-cloud.ts';
import { parseTenants } from '../../../cli/tenants/file/tenants-file.ts';
import { scriptOf } from '../../conformance/guides/guide-script.ts';
import { launcher, run, TestCloud } from '../../support/cloud.ts';
import { S3Client } from '../../support/s3-client.ts';
import { createRandomTenants } from './random-tenants.ts';

let first: TestCloud;
let second: TestCloud;
const local = (cloud: TestCloud) => localConnection(dataFolder(cloud.data));

beforeAll(async () => {
  const settings = 'cloud: { replicas: 1, devices: 1, partPower: 6 }';
  const start = (name: string) => TestCloud.start(name, settings, ['--only', 'storage']);
  first = await start('tenants-first');
  second = await start('tenants-second');
});
afterAll(async () => {
  await first?.remove();
  await second?.remove();
});

const loginTo = ({ info }: TestCloud) => ({
  OS_AUTH_URL: info.endpoints.identity,
  OS_USERNAME: info.admin.username,
  OS_PASSWORD: info.admin.password,
  OS_PROJECT_NAME: info.admin.project,
});

const secrets = { ONE: 'first-secret', TWO: 'second-secret' };
const plan = (text: string, call = local(first).call, prune = false) =>
  planFile(parseTenants(text, 'tenants.yaml', secrets), { call }, { prune });
const titles = async (text: string, prune = false) =>
  (await plan(text, undefined, prune)).changes.map(
    ({ action, kind, name, asks }) => `${action} ${kind} ${name}${asks?.length ? '!' : ''}`,
  );

async function apply(text: string, prune = false): Promise<void> {
  await makeChanges((await plan(text, undefined, prune)).changes, local(first).call);
  expect(await titles(text, prune)).toEqual([]);
}

async function status(access_key: string, secret_key: string, line: string): Promise<number> {
  const [method = '', path = ''] = line.split(' ');
  const s3 = new S3Client(first.info.endpoints.s3, { access_key, secret_key });
  return (await s3.send({ method, path }).finally(() => s3.close())).status;
}

test('the export of a random cloud makes an empty one equal, through interrupted runs', async () => {
  const random = seededRandom(Number(process.env.PILEUS_TEST_SEED ?? 1));
  await createRandomTenants(dataFolder(first.data), random, first.info.endpoints.s3);
  const { text, undescribed } = await exportCloud(local(first).call);
  expect(undescribed).toEqual([]);
  expect(await titles(text, true)).toEqual([]);
  const remote = await remoteConnection(loginTo(second));
  let runs = 0;
  for (; ; runs++) {
    const { changes } = await plan(text, local(second).call);
    if (changes.length === 0) break;
    expect(runs, JSON.stringify(changes)).toBeLessThan(50);
    let left = 3 + random.below(20);
    const dying: Call = (name, args) =>
      left-- > 0
        ? remote.call(name, args)
        : Promise.reject(new Failure('closed', 'killed', 'Killed'));
    await makeChanges(changes, dying).catch((error) => expect(error).toEqual(withCode('killed')));
  }
  expect(runs).toBeGreaterThan(2);
  expect((await exportCloud(remote.call)).text).toBe(text);
});

test("the guide's file gives each team a key for its own buckets", async () => {
  const cwd = dirname(first.data);
  fs.symlinkSync(launcher, join(cwd, 'pileus'));
  const script = `${scriptOf('operator/tenants.md')}\necho "$WEB_SECRET $CI_SECRET" > secrets`;
  const ran = await run('bash', ['-ec', script], { cwd, env: loginTo(first) });
  expect([ran.code, ran.stdout], ran.stderr).toEqual([0, expect.stringContaining('No changes')]);
  const read = (name: string) => fs.readFileSync(join(cwd, name), 'utf8');
  expect(read('tenants.yaml').split('\n').length).toBeLessThanOrEqual(60);
  const [web = '', ci = ''] = read('secrets').trim().split(' ');
  for (const secret of [web, ci])
    expect(ran.stdout + ran.stderr + read('exported.yaml')).not.toContain(secret);
  expect([
    await status('web-key', web, 'PUT /web-assets/a'),
    await status('ci-key', ci, 'PUT /ci-cache/a'),
    await status('ci-key', ci, 'GET /web-assets/a'),
    await status('restic-key', read('restic.secret').trim(), 'PUT /ops-backups/a'),
  ]).toEqual([200, 200, 403, 200]);
  const volume = await call(dataFolder(first.data), 'volume-show', { volume: 'data:postgres' });
  expect(volume).toMatchObject({ project: 'data', schedule: { keep: 'hourly=24,daily=7' } });
});

test('without a terminal, a change that must be confirmed keeps all others from being made', async () => {
  const input = 'projects: {asking: {buckets: {plain-one: {}, open-one: {public: read}}}}';
  const command = (flag: string) =>
    run(launcher, ['apply', '-', '--data', first.data, flag], { input });
  expect(await command('--omitted')).toMatchObject({
    code: 6,
    stderr: expect.stringContaining('--yes'),
  });
  expect(await command('--dry-run')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('create project asking'),
  });
});

async function keystone() {
  const session = await Session.open(await credentialsIn(loginTo(first)));
  const url = session.credentials.identityUrl;
  const idOf = async (kind: string, name: string): Promise<string> =>
    Object(await session.send('GET', `${url}/${kind}?name=${name}`))[kind][0].id;
  return {
    idOf,
    create: (kind: string, fields: object) => session.create(`${url}/${kind}s`, kind, fields),
    assign: async (project: string, user: string, role: string) =>
      await session.send(
        'PUT',
        `${url}/projects/${project}/users/${user}/roles/${await idOf('roles', role)}`,
      ),
  };
}

const shop = (keys: string, bucket: string) => `
users: {owner: {roles: {shop: member}, keys: {${keys.replaceAll('NAME', 'owner')}}}}
projects:
  shop:
    iamUsers: {app: {keys: {${keys.replaceAll('NAME', 'app')}}}}
    buckets: {goods: {${bucket}}}`;

test('another secret replaces the former one', async () => {
  await apply(
    shop('NAME-key: {secretEnv: ONE}', 'grants: {app: read}, expireDays: 9, tags: {a: b}'),
  );
  const rotated = shop('NAME-key: {secretEnv: TWO}', '');
  expect(await titles(rotated)).toEqual([
    'change key owner-key of owner!',
    'change key app-key of shop:app!',
  ]);
  await apply(rotated);
  for (const key of ['owner-key', 'app-key'])
    expect([
      await status(key, secrets.ONE, 'GET /goods'),
      await status(key, secrets.TWO, 'GET /goods'),
    ]).toEqual([403, 200]);
});

test('a suspended key stays so, whatever the file changes', async () => {
  const keys = ['owner-key', 'app-key'];
  for (const key of keys) await call(dataFolder(first.data), 'user-key-suspend', { key });
  await apply(shop('NAME-key: {secretEnv: ONE, name: renewed, expires: 2200-01-01}', ''));
  for (const key of keys) expect(await status(key, secrets.ONE, 'GET /goods')).toBe(403);
  for (const key of keys) await call(dataFolder(first.data), 'user-key-resume', { key });
  await apply(shop('NAME-key: {secretEnv: TWO, expires: none}', ''));
  for (const key of keys) expect(await status(key, secrets.TWO, 'GET /goods')).toBe(200);
});

test('a volume grows, and fewer snapshots must be confirmed', async () => {
  const volume = (fields: string) => `projects: {shop: {volumes: {disk: {${fields}}}}}`;
  await apply(volume('size: 1.5GiB, snapshots: {daily: 3}'));
  expect(await titles(volume('snapshots: {daily: 4}'))).toEqual(['change volume shop:disk']);
  expect(await titles(volume('snapshots: {daily: 2}'))).toEqual(['change volume shop:disk!']);
  await apply(volume('size: 2500MiB, snapshots: none, retention: 60, durability: local'));
  expect(await titles(volume('snapshots: {daily: 1}'))).toEqual(['change volume shop:disk!']);
});

test("--prune removes keys and grants of the file's projects, and nothing else", async () => {
  const bare = 'projects: {shop: {}}';
  expect(await titles(bare)).toEqual([]);
  expect((await plan(bare)).omitted).toEqual(
    expect.arrayContaining(['bucket goods', 'project web']),
  );
  expect(await titles(bare, true)).toEqual([
    'remove role of owner in shop',
    'remove grant of bucket goods to shop:app',
    'remove key owner-key of owner!',
    'remove key app-key of shop:app!',
  ]);
  await apply(bare, true);
  expect(await status('app-key', secrets.TWO, 'GET /goods')).toBe(403);
  await apply(shop('', 'tags: {c: d}, lifecycle: {logs: {prefix: logs/, expireDays: 1}}'));
  expect(await titles(shop('', 'expireDays: 9, tags: {a: b}'))).toEqual([]);
});

test('policies and passwords take effect', async () => {
  await apply(`
users: {owner: {passwordEnv: ONE}}
projects:
  shop:
    iamUsers:
      app:
        keys: {app-key: {secretEnv: ONE}}
        policies:
          listing: '{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "*"}]}'`);
  expect(await status('app-key', secrets.ONE, 'GET /goods')).toBe(200);
  const login = { OS_USERNAME: 'owner', OS_PASSWORD: secrets.ONE, OS_PROJECT_NAME: 'shop' };
  await expect(remoteConnection({ ...loginTo(first), ...login })).rejects.toThrow(
    withCode('not-an-administrator'),
  );
});

test('a lifecycle rule is never widened by what the file omits', async () => {
  const bucket = (fields: string) => `projects: {shop: {buckets: {ruled: {${fields}}}}}`;
  await apply(bucket('lifecycle: {tmp: {prefix: tmp/, expireDays: 7, expireUploadsDays: 2}}'));
  await apply(bucket('versioning: on, lifecycle: {tmp: {expireDays: 8}}'));
  expect(
    await titles(bucket('lifecycle: {tmp: {prefix: tmp/, expireDays: 8, expireUploadsDays: 2}}')),
  ).toEqual([]);
  const rule = (id: string, filter: string) =>
    `<Rule><ID>${id}</ID><Filter>${filter}</Filter><Status>Enabled</Status><Expiration><Days>7</Days></Expiration></Rule>`;
  const keepsThree =
    '<Rule><ID>pileus-expire-versions</ID><Filter/><Status>Enabled</Status><NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays><NewerNoncurrentVersions>3</NewerNoncurrentVersions></NoncurrentVersionExpiration></Rule>';
  const body = `<LifecycleConfiguration>${rule('pileus-expire', '<Prefix>tmp/</Prefix>')}${rule('big', '<ObjectSizeGreaterThan>9</ObjectSizeGreaterThan>')}${keepsThree}</LifecycleConfiguration>`;
  await apply(shop('NAME-key: {secretEnv: ONE}', ''));
  const s3 = new S3Client(first.info.endpoints.s3, {
    access_key: 'owner-key',
    secret_key: secrets.ONE,
  });
  const put = await s3
    .send({ method: 'PUT', path: '/ruled?lifecycle', body })
    .finally(() => s3.close());
  expect(put.status).toBe(200);
  for (const fields of ['expireDays: 30', 'expireVersionsDays: 30'])
    expect(await titles(bucket(fields))).toEqual(['change bucket ruled!']);
  await expect(plan(bucket('lifecycle: {big: {expireDays: 7}}'))).rejects.toThrow(
    withCode('bad-tenants-file', 'cannot describe'),
  );
});

test('a project of another domain is not taken for the one of the same name', async () => {
  const { create, assign } = await keystone();
  const project = await create('project', {
    name: 'ops',
    domain_id: await create('domain', { name: 'other' }),
  });
  await assign(project, await create('user', { name: 'guest' }), 'member');
  const { call: send } = local(first);
  await send('tenant-key-set', { name: 'guest', key: 'guest-key', project });
  await send('tenant-user-create', { name: 'stranger', iam: project });
  const { text, undescribed } = await exportCloud(send);
  expect(text).toContain('guest: {}');
  expect(text).not.toContain('stranger');
  expect(undescribed).toEqual(
    expect.arrayContaining([
      'user guest: key guest-key',
      `user guest: role member in project ${project}`,
    ]),
  );
  expect(await titles(text, true)).toEqual([]);
});

test('a change of role keeps custom roles, and the role admin must be confirmed', async () => {
  const { create, assign, idOf } = await keystone();
  const role = (name: string) => `users: {clerk: {roles: {shop: ${name}}}}`;
  await apply(role('member'));
  await create('role', { name: 'auditor' });
  await assign(await idOf('projects', 'shop'), await idOf('users', 'clerk'), 'auditor');
  await apply(role('reader'));
  const { roles } = await local(first).call('tenant-user-show', { name: 'clerk' });
  expect(roles.map((one) => one.role).sort()).toEqual(['auditor', 'reader']);
  expect(await titles(role('admin'))).toEqual(['change role of clerk in shop!']);
});

test('the user who applies the file keeps its access, also with an application credential', async () => {
  await apply(
    'projects: {cd: {}}\nusers: {deployer: {passwordEnv: ONE, roles: {cd: admin}, keys: {deploy-key: {}}}}',
  );
  const login = { OS_USERNAME: 'deployer', OS_PASSWORD: secrets.ONE, OS_PROJECT_NAME: 'cd' };
  const { OS_AUTH_URL } = loginTo(first);
  const session = await Session.open(await credentialsIn({ OS_AUTH_URL, ...login }));
  const user = await (await keystone()).idOf('users', 'deployer');
  const id = await session.create(
    `${session.credentials.identityUrl}/users/${user}/application_credentials`,
    'application_credential',
    { name: 'pipeline', secret: secrets.TWO },
  );
  const remote = await remoteConnection({
    OS_AUTH_URL,
    OS_AUTH_TYPE: 'v3applicationcredential',
    OS_APPLICATION_CREDENTIAL_ID: id,
    OS_APPLICATION_CREDENTIAL_SECRET: secrets.TWO,
  });
  const planned = (text: string) =>
    planFile(parseTenants(text, 'tenants.yaml', {}), remote, { prune: true });
  expect((await planned('projects: {cd: {}}')).changes).toEqual([]);
  for (const fields of ['enabled: false', 'roles: {cd: member}'])
    await expect(planned(`users: {deployer: {${fields}}}`)).rejects.toThrow(
      withCode('bad-tenants-file', 'would lose its access'),
    );
});

test('a policy that admits by address must be confirmed, and is applied once', async () => {
  const statement = `{Effect: Allow, Principal: "*", Action: "s3:GetObject", Resource: "arn:aws:s3:::office/*", Condition: {IpAddress: {"aws:SourceIp": 10.0.0.0/8}}}`;
  const text = `projects: {shop: {buckets: {office: {public: off, policy: {Version: "2012-10-17", Statement: [${statement}]}}}}}`;
  expect(await titles(text)).toEqual(['create bucket office', 'create policy of bucket office!']);
  await apply(text);
});

const onBucket = (name: string, statement: string) =>
  `policy: {Version: "2012-10-17", Statement: [{${statement}, Action: "s3:*", Resource: "arn:aws:s3:::${name}"}]}`;

async function asOwner(method: string, path: string, headers: Record<string, string>) {
  const login = await fetch(first.info.endpoints.swift_auth_v1, {
    headers: { 'x-auth-user': 'shop:owner', 'x-auth-key': secrets.ONE },
  });
  const reply = await fetch(`${login.headers.get('x-storage-url')}${path}`, {
    method,
    headers: { 'x-auth-token': String(login.headers.get('x-auth-token')), ...headers },
  });
  expect(reply.ok).toBe(true);
}

test('a Deny is in force before the access that it limits is given', async () => {
  const policy = onBucket('guarded', 'Effect: Deny, Principal: "*"');
  const text = `projects: {shop: {iamUsers: {app: {keys: {late-key: {}}}}, buckets: {guarded: {website: on, grants: {web: read}, ${policy}}}}}`;
  expect(await titles(text)).toEqual([
    'create bucket guarded!',
    'create policy of bucket guarded',
    'create grant of bucket guarded to web',
    'create key late-key of shop:app',
  ]);
  await apply(text);
});

test('a right is lowered before its policy changes, and removed before its policy is', async () => {
  const limited = (fields: string) => `projects: {shop: {buckets: {limited: {${fields}}}}}`;
  const policy = (sid: string) => onBucket('limited', `Sid: ${sid}, Effect: Deny, Principal: "*"`);
  await apply(limited(`public: list, grants: {web: write}, ${policy('One')}`));
  expect(await titles(limited(`public: read, grants: {web: read}, ${policy('Two')}`))).toEqual([
    expect.stringContaining('change bucket limited'),
    'change grant of bucket limited to web',
    'change policy of bucket limited',
  ]);
  expect(await titles(limited('grants: {web: none}, policy: none'))).toEqual([
    'remove grant of bucket limited to web',
    'remove policy of bucket limited',
  ]);
});

test('a policy or a key is removed after its successor is stored', async () => {
  const deny = '{Version: "2012-10-17", Statement: [{Effect: Deny, Action: "*", Resource: "*"}]}';
  const held = (policies: string) =>
    `projects: {shop: {iamUsers: {held: {policies: {${policies}}}}}}`;
  await apply(held(`old: ${deny}`));
  expect(await titles(held(`old: none, new: ${deny}`))).toEqual([
    'create policy new of shop:held',
    'remove policy old of shop:held',
  ]);
  const keyed = (key: string) => `users: {keyed: {roles: {shop: member}, keys: {${key}: {}}}}`;
  await apply(keyed('former-key'));
  // The cloud refuses the successor, which the plan cannot know.
  await expect(apply(keyed(first.info.s3.access_key), true)).rejects.toThrow(
    withCode('key-exists'),
  );
  expect(await titles(keyed('former-key'), true)).toEqual([]);
});

test('a user that is created again gets what the policy gives its name, in one run', async () => {
  const principal = `Principal: {AWS: "arn:aws:iam::\${project:shop}:user/again"}`;
  const text = `projects: {shop: {iamUsers: {again: {keys: {again-key: {secretEnv: ONE}}}}, buckets: {bound: {${onBucket('bound', `Effect: Allow, ${principal}`)}}}}}`;
  await apply(text);
  await call(dataFolder(first.data), 'user-delete', { name: 'shop:again' });
  await apply(text);
  expect(await status('again-key', secrets.ONE, 'GET /bound')).toBe(200);
});

test('a key follows its user to another project', async () => {
  const mover = (project: string) =>
    `users: {mover: {roles: {${project}: member}, keys: {mover-key: {secretEnv: ONE}}}}`;
  await apply(mover('web'));
  await apply(mover('shop'), true);
  expect(await status('mover-key', secrets.ONE, 'GET /goods')).toBe(200);
});

test('a grant by name is revoked, and other entries of an ACL are reported', async () => {
  await apply('users: {named: {roles: {web: member}, keys: {named-key: {secretEnv: ONE}}}}');
  await asOwner('PUT', '/by-name', { 'x-container-read': '*:named,*:n%61med,data:data' });
  expect(await status('named-key', secrets.ONE, 'GET /by-name')).toBe(200);
  const text = 'projects: {shop: {buckets: {by-name: {grants: {named: none}}}}}';
  await apply(text);
  expect(await status('named-key', secrets.ONE, 'GET /by-name')).toBe(403);
  expect((await plan(text)).omitted).toContain(
    'the entry data:data of the read ACL of bucket by-name',
  );
});

test('public: off blocks public policies also in a bucket that is closed already', async () => {
  const s3 = new S3Client(first.info.endpoints.s3, {
    access_key: 'owner-key',
    secret_key: secrets.ONE,
  });
  const headers = { 'x-amz-object-ownership': 'BucketOwnerEnforced' };
  await s3.send({ method: 'PUT', path: '/closed', headers }).finally(() => s3.close());
  expect(await titles('projects: {shop: {buckets: {closed: {public: off}}}}')).toEqual([
    'change bucket closed',
  ]);
});

test('an export opens no private website, and names a disabled project', async () => {
  await apply('projects: {shop: {buckets: {closed: {website: on, public: off}}}}');
  await asOwner('POST', '/closed', { 'x-container-meta-temp-url-key': 'a key' });
  await apply('projects: {paused: {buckets: {was-open: {public: read}}}}');
  const session = await Session.open(await credentialsIn(loginTo(first)));
  const id = await (await keystone()).idOf('projects', 'paused');
  const login = await fetch(first.info.endpoints.swift_auth_v1, {
    headers: { 'x-auth-user': 'admin:admin', 'x-auth-key': first.info.admin.password },
  });
  const token = String(login.headers.get('x-auth-token'));
  await fetch(`${session.credentials.identityUrl}/projects/${id}`, {
    method: 'PATCH',
    headers: { 'x-auth-token': token, 'content-type': 'application/json' },
    body: JSON.stringify({ project: { enabled: false } }),
  });
  const { text, undescribed } = await exportCloud(local(first).call);
  expect(parse(text).projects).toMatchObject({
    shop: { buckets: { closed: { website: true, public: 'off' } } },
  });
  expect(text).toContain(' was-open: {}');
  expect(undescribed).toContainEqual(expect.stringContaining('project paused: it is disabled'));
});

test('apply ends no link, in a new private bucket or in one that it closes', async () => {
  const both = (one: string) =>
    `projects: {shop: {buckets: {born: {public: off}, shut: {${one}}}}}`;
  await apply(both('website: on'));
  await apply(both('website: off, public: off'));
  for (const container of ['born', 'shut'])
    expect(await call(dataFolder(first.data), 'bucket-show', { container })).toMatchObject({
      public: 'off',
      refuses_v2_links: false,
    });
});

test("a project whose name begins as an account's gets its own buckets", async () => {
  await apply('projects: {AUTH_shop: {buckets: {its-own: {requests: 5, versioning: on}}}}');
});

test('the audit log says which role was given through the API', async () => {
  const remote = await remoteConnection(loginTo(first));
  await remote.call('tenant-role-set', { name: 'clerk', project: 'shop', role: 'manager' });
  const records = async () => JSON.stringify(await call(dataFolder(first.data), 'audit-list', {}));
  await until(async () => expect(await records()).toContain('"project":"shop","role":"manager"'));
});

test('a volume is created only in a project that exists', async () => {
  const request = { name: 'orphan', size: 2 ** 20, project: '0'.repeat(32) };
  await expect(local(first).call('volume-create', request)).rejects.toThrow(
    withCode('project-missing'),
  );
});

test.each([
  ['projects: {shop: {buckets: {ci-cache: {}}}}', 'belongs to project ci'],
  ['projects: {shop: {buckets: {goods: {grants: {nobody: read}}}}}', 'there is no user nobody'],
  ['projects: {shop: {buckets: {goods: {policy: {Statement: []}}}}}', 'line 1: policy: '],
  [
    `projects: {shop: {buckets: {goods: {policy: {Statement: [{Principal: {AWS: "arn:aws:iam::\${project:shop}:user/ap"}}]}}}}}`,
    'has no user ap',
  ],
  ['projects: {shop: {quotas: {cores: 1}}}', 'no quota cores'],
  ['projects: {ops: {buckets: {ops-backups: {objectLock: off}}}}', 'cannot be turned off'],
  ['projects: {data: {volumes: {postgres: {size: 1GiB}}}}', 'cannot shrink'],
  ['users: {owner: {keys: {ci-key: {}}}}', 'belongs to ci:runner'],
  [`projects: {${'a'.repeat(32)}: {}}`, 'is an ID'],
  ['projects: {shop: {iamUsers: {App: {}}}}', 'takes App for app'],
  ['users: {admin: {enabled: false}}', 'own administrator'],
])('%s is refused before any change', async (text, cause) => {
  await expect(plan(text)).rejects.toThrow(withCode('bad-tenants-file', cause));
});

test("the API takes no other call, no file of the server, and no tenant's token", async () => {
  const { api, swift_auth_v1 } = first.info.endpoints;
  const post = async (user: string, key: string, name: string, body: object) => {
    const login = await fetch(swift_auth_v1, {
      headers: { 'x-auth-user': user, 'x-auth-key': key },
    });
    const headers = {
      'x-auth-token': String(login.headers.get('x-auth-token')),
      'content-type': 'application/json',
    };
    return (
      await fetch(`${api}/control/v1/tenants/${name}`, {
        method: 'POST',
        headers,
        body: JSON.stringify(body),
      })
    ).status;
  };
  const { password } = first.info.admin;
  const file = join(dirname(first.data), 'tenants.yaml');
  expect([
    await post('admin:admin', password, 'bucket-delete', { container: 'goods' }),
    await post('admin:admin', password, 'volume-create', { name: 'copy', file }),
    await post('shop:owner', secrets.ONE, 'user-list', {}),
  ]).toEqual([400, 400, 403]);
});

test('a comparison makes one call for each user, and none for each bucket', async () => {
  const callsOf = async () => {
    let count = 0;
    await plan('projects: {}', (name, args) => {
      count += 1;
      return local(first).call(name, args);
    });
    return count;
  };
  const before = await callsOf();
  const names = Array.from({ length: 10 }, (_, at) => `many-${at}: {}`).join();
  await apply(`projects: {shop: {iamUsers: {${names}}, buckets: {${names}}}}`);
  expect((await callsOf()) - before).toBe(10);
});

test('a start applies PILEUS_TENANTS_FILE', async () => {
  const path = join(dirname(first.data), 'at-start.yaml');
  const text = 'projects: {shop: {buckets: {at-start: {expireDays: 1}}}}';
  fs.writeFileSync(path, text);
  const up = (env: object) =>
    run(launcher, ['up', '--data', first.data], { env: { PILEUS_TENANTS_FILE: path, ...env } });
  expect(await up({})).toMatchObject({
    code: 6,
    stderr: expect.stringContaining('PILEUS_TENANTS_CONFIRM=yes'),
  });
  expect((await up({ PILEUS_TENANTS_CONFIRM: 'yes' })).code).toBe(0);
  expect(await titles(text)).toEqual([]);
});
