/** How roles, policies and the origins of derived credentials combine. */
import { createHmac } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { seededRandom } from '#common';
import { fetch } from '#common/testing/http';
import { memberOf } from '../authenticator.ts';
import { encryptBody } from '../s3/minio/admin/encrypted-body.ts';
import {
  askIam,
  createIamUser,
  policyOf,
  type Signer,
  signerOf,
} from '../s3/testing/iam-client.ts';
import { blueKey, type S3TestServer, startS3TestServer } from '../s3/testing/s3-test-server.ts';
import { type Call, send } from '../s3/testing/signed-client.ts';
import { changedMeaningOfTrust, changedMeaningsOf } from './changed-meanings.ts';
import { decideExport } from './project-state.ts';

/** The name is also the token and the access key. */
const users = new Map<string, readonly [project: string, role: string]>([
  [blueKey.accessKey, ['blue', 'member']],
  ['ann', ['blue', 'member']],
  ['rita', ['blue', 'reader']],
  ['ron', ['red', 'member']],
  ['ruth', ['red', 'reader']],
  ['root', ['admin', 'admin']],
]);
const disabled = new Set<string>();
const directory = {
  isProjectOpen: async (id: string) => !disabled.has(id),
  findOwner: async ({ id }: { readonly id: string }) => ({ id, displayName: id }),
};

function identityOf(name: string) {
  const [project, role] = users.get(name) ?? [];
  if (project === undefined || role === undefined) return undefined;
  const reseller = project === 'admin';
  return { ...memberOf(project), userId: `id-${name}`, userName: name, roles: [role], reseller };
}

let world: S3TestServer;
beforeAll(async () => {
  world = await startS3TestServer({
    proxy: { authCacheMs: 0 },
    authenticator: {
      ...directory,
      validateToken: async (token) => identityOf(token),
      findUser: async (id) => identityOf(id.replace('id-', '')),
      hasUser: async (_, name) => users.has(name),
      s3Secret: (name) => {
        const identity = identityOf(name);
        return identity && { identity, secret: blueKey.secret };
      },
    },
  });
});
afterAll(() => world.close());

const as = (accessKey: string): Signer => ({ key: { ...blueKey, accessKey } });
const s3 = async (method: string, path: string, more: Partial<Call> = {}) =>
  (await send(world, { method, path, ...more })).status;
const swift = (method: string, path: string, token: string, headers = {}) =>
  fetch(`${world.swift}/AUTH_blue${path}`, {
    method,
    headers: { 'x-auth-token': token, ...headers },
  });

async function createBucket(name: string, ...statements: readonly object[]): Promise<void> {
  await s3('PUT', `/${name}`);
  await s3('PUT', `/${name}/o`, { body: 'x' });
  if (statements.length > 0) expect(await setPolicy(name, ...statements)).toBe(204);
}

function setPolicy(name: string, ...statements: readonly object[]): Promise<number> {
  const Resource = [`arn:aws:s3:::${name}`, `arn:aws:s3:::${name}/*`];
  const body = policyOf(...statements.map((statement) => ({ Resource, ...statement })));
  return s3('PUT', `/${name}?policy`, { body });
}

const changesOf = async (name: string) =>
  changedMeaningsOf(await world.objects.containers.open('AUTH_blue', name));
const arn = (project: string, who: string) => ({ AWS: `arn:aws:iam::${project}:${who}` });
const allowAll = (Principal: object) => ({ Effect: 'Allow', Action: 's3:*', Principal });
const denyAnn = { Effect: 'Deny', Action: 's3:GetObject', Principal: arn('blue', 'user/ann') };

async function admin(method: string, call: string, by: Signer, json?: object): Promise<void> {
  const plain = Buffer.from(JSON.stringify(json ?? {}));
  const body = json && (await encryptBody(plain, blueKey.secret, seededRandom(1), 'pbkdf2Aes'));
  expect(await s3(method, `/minio/admin/v3/${call}`, { ...by, ...(body && { body }) })).toBe(200);
}

async function byLink(bucket: string, key: string): Promise<number> {
  const expires = Math.floor(Date.now() / 1000) + 600;
  const signature = createHmac('sha256', key)
    .update(`GET\n${expires}\n/v1/AUTH_blue/${bucket}/o`)
    .digest('hex');
  const query = `temp_url_expires=${expires}&temp_url_sig=${signature}`;
  const answer = await fetch(`${world.swift}/AUTH_blue/${bucket}/o?${query}`);
  await answer.arrayBuffer();
  return answer.status;
}

test("a bucket policy that names a project passes on only its users' own permissions", async () => {
  await createBucket('projects', allowAll(arn('blue', 'root')), allowAll({ AWS: 'red' }));
  const idle = await createIamUser(world, 'idle');
  const callers = [as('rita'), idle, as('ruth'), as('ron')];
  const tried = (method: string) => Promise.all(callers.map((by) => s3(method, '/projects/o', by)));
  expect(await tried('GET')).toEqual([200, 403, 200, 200]);
  expect(await tried('PUT')).toEqual([403, 403, 403, 200]);
  expect(await changesOf('projects')).toEqual([expect.stringContaining('names a project')]);
  const named = [arn('blue', 'user/rita'), arn('blue', 'user/idle'), arn('red', 'user/ruth')];
  await setPolicy('projects', ...named.map(allowAll));
  expect(await tried('PUT')).toEqual([200, 200, 200, 403]);
  expect(await changesOf('projects')).toEqual([]);
});

test('a role that trusts a project admits its members, for as long as they are', async () => {
  const trust = (Principal: object) =>
    policyOf({ Effect: 'Allow', Action: 'sts:AssumeRole', Principal });
  const trusts = { all: trust(arn('blue', 'root')), one: trust(arn('blue', 'user/rita')) };
  for (const [RoleName, AssumeRolePolicyDocument] of Object.entries(trusts))
    await askIam(world, { Action: 'CreateRole', RoleName, AssumeRolePolicyDocument });
  const assume = (role: string, name: string) => {
    const form = { RoleArn: `arn:aws:iam::blue:role/${role}`, RoleSessionName: name };
    return askIam(world, { Action: 'AssumeRole', ...form }, as(name));
  };
  expect((await assume('all', 'rita')).status).toBe(403);
  expect((await assume('one', 'rita')).status).toBe(200);
  users.set('max', ['blue', 'member']);
  const session = signerOf(await assume('all', 'max'));
  const use = async () => (await askIam(world, { Action: 'GetCallerIdentity' }, session)).status;
  expect(await use()).toBe(200);
  users.set('max', ['blue', 'reader']);
  expect(await use()).toBe(400);
  expect(Object.values(trusts).map(changedMeaningOfTrust)).toEqual([expect.any(String), undefined]);
});

test("a Deny of a member applies to the member's service account and its sessions", async () => {
  const secretKey = blueKey.secret;
  await admin('PUT', 'add-service-account', as('ann'), { accessKey: 'service', secretKey });
  const session = signerOf(await askIam(world, { Action: 'GetSessionToken' }, as('service')));
  const Condition = { StringEquals: { 'aws:username': 'ann' } };
  await createBucket('parent');
  for (const denial of [denyAnn, { ...denyAnn, Principal: '*', Condition }]) {
    await setPolicy('parent', denial);
    for (const by of [as('service'), session])
      expect([await s3('GET', '/parent/o', by), await s3('PUT', '/parent/n', by)]).toEqual([
        403, 200,
      ]);
  }
});

test('a temporary URL does not escape a Deny of whoever may have signed it', async () => {
  const name = 'x-container-meta-temp-url-key';
  const setKey = async (token: string, key: string) =>
    (await swift('POST', '/links', token, { [name]: key })).status;
  await createBucket('links');
  await setKey('ann', 'early');
  await swift('POST', '', 'ann', { 'x-account-meta-temp-url-key': 'account' });
  expect([await byLink('links', 'early'), await byLink('links', 'account')]).toEqual([200, 200]);
  await setPolicy('links', denyAnn);
  expect([await byLink('links', 'early'), await byLink('links', 'account')]).toEqual([401, 401]);
  expect(await setKey('ann', 'late')).toBe(403);
  expect(await setKey(blueKey.accessKey, 'owner')).toBe(204);
  expect(await byLink('links', 'owner')).toBe(200);
  const keyShownTo = async (token: string) =>
    (await swift('HEAD', '/links', token)).headers.get(name);
  expect([await keyShownTo('ann'), await keyShownTo(blueKey.accessKey)]).toEqual([null, 'owner']);
  expect(await changesOf('links')).toEqual([expect.stringContaining("account's key")]);
  // This Deny also applies to the URL, so the key gives nobody more.
  await setPolicy('links', { ...denyAnn, Principal: '*', Resource: 'arn:aws:s3:::links/secret/*' });
  expect([await setKey('ann', 'again'), await byLink('links', 'again')]).toEqual([204, 200]);
});

test("a container's key ends with the role of the user who set it", async () => {
  const name = 'x-container-meta-temp-url-key';
  await createBucket('left');
  users.set('tom', ['blue', 'member']);
  await swift('POST', '/left', 'tom', { [name]: 'of tom' });
  const tried = async () => [
    await byLink('left', 'of tom'),
    (await swift('HEAD', '/left', 'ann')).headers.get(name),
  ];
  expect(await tried()).toEqual([200, null]);
  expect((await swift('HEAD', '/left', 'tom')).headers.get(name)).toBe('of tom');
  users.set('tom', ['blue', 'reader']);
  expect(await tried()).toEqual([401, null]);
  users.delete('tom');
  expect(await tried()).toEqual([401, null]);
  await swift('POST', '/left', 'ann', { [name]: 'of tom' });
  expect(await tried()).toEqual([200, 'of tom']);
});

test('temporary URLs and volume exports end with their project', async () => {
  await createBucket('ended');
  await swift('POST', '/ended', 'ann', { 'x-container-meta-temp-url-key': 'key' });
  const tried = async () => [
    await byLink('ended', 'key'),
    (await decideExport(directory, 'blue')).effect,
  ];
  expect(await tried()).toEqual([200, 'allow']);
  disabled.add('blue');
  const afterwards = await tried();
  disabled.clear();
  expect(afterwards).toEqual([401, 'none']);
});

test('public access, grants and the website of a bucket end with its project', async () => {
  await createBucket('closing', allowAll({ AWS: '*' }));
  await swift('POST', '/closing', 'ann', { 'x-container-read': '.r:*,red:*' });
  const redirect = '<RedirectAllRequestsTo><HostName>a.example</HostName></RedirectAllRequestsTo>';
  const body = `<WebsiteConfiguration>${redirect}</WebsiteConfiguration>`;
  await s3('PUT', '/closing?website', { body });
  const anonymous = async (method: string, path: string) =>
    (await fetch(new URL(path, world.endpoint), { method, redirect: 'manual' })).status;
  const tried = async () => [
    await anonymous('HEAD', '/closing/o'),
    await anonymous('PUT', '/closing/new'),
    await anonymous('HEAD', `//closing.web.localhost:${world.port}/`),
    await s3('GET', '/closing/o', as('ron')),
    (await swift('HEAD', '/closing/o', '')).status,
    (await swift('HEAD', '/closing/o', 'ron')).status,
    await s3('GET', '/closing/o', as('root')),
    (await swift('HEAD', '/closing/o', 'root')).status,
  ];
  disabled.add('blue');
  const meanwhile = await tried();
  disabled.clear();
  expect(meanwhile).toEqual([403, 403, 403, 403, 401, 403, 200, 200]);
  expect(await tried()).toEqual([200, 200, 301, 200, 200, 200, 200, 200]);
});

test("a deleted user's session stays invalid when the user is created again", async () => {
  const create = () => admin('PUT', 'add-user?accessKey=app', {}, { secretKey: blueKey.secret });
  await create();
  const session = signerOf(await askIam(world, { Action: 'AssumeRole' }, as('app')));
  const use = async () => (await askIam(world, { Action: 'GetCallerIdentity' }, session)).status;
  await create();
  expect(await use()).toBe(200);
  await admin('DELETE', 'remove-user?accessKey=app', {});
  await create();
  expect(await use()).toBe(403);
});

test('Block Public Access refuses public write ACLs and wide address ranges', async () => {
  await createBucket('blocked');
  const flags =
    '<BlockPublicAcls>true</BlockPublicAcls><BlockPublicPolicy>true</BlockPublicPolicy>';
  const body = `<PublicAccessBlockConfiguration>${flags}</PublicAccessBlockConfiguration>`;
  await s3('PUT', '/blocked?publicAccessBlock', { body });
  for (const acl of ['*:*', '%2A:%2A'])
    expect((await swift('POST', '/blocked', 'ann', { 'x-container-write': acl })).status).toBe(403);
  const from = (ranges: unknown, operator = 'IpAddress') => ({
    ...allowAll({ AWS: '*' }),
    Condition: { [operator]: { 'aws:SourceIp': ranges } },
  });
  for (const statements of [
    [from(['0.0.0.0/1', '128.0.0.0/1'])],
    [from('1.0.0.0/8'), from('2.0.0.0/8')],
    [from('::ffff:0:0/97')],
    [from('2000::/3')],
    [from('*', 'StringLike')],
  ])
    expect(await setPolicy('blocked', ...statements), JSON.stringify(statements)).toBe(403);
  const fixed = ['10.0.0.0/8', '192.168.0.0/16', '203.0.113.0/24', '2001:db8::/48'];
  expect(await setPolicy('blocked', from(fixed))).toBe(204);
});
