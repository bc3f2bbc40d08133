/** A name grants only to whoever had it when the policy or the ACL was stored. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { noObservers, silentLogger, systemClock } from '#common';
import { fetch } from '#common/testing/http';
import { updateNamed } from '../../../objects/testing/update-named.ts';
import { type Authenticator, memberOf } from '../../authenticator.ts';
import { IamStore } from '../../s3/iam/store.ts';
import { askIam, policyOf, type Signer, signerOf } from '../../s3/testing/iam-client.ts';
import { blueKey, type S3TestServer, startS3TestServer } from '../../s3/testing/s3-test-server.ts';
import { send } from '../../s3/testing/signed-client.ts';
import { bindStoredNames } from './bind-stored.ts';

/** The IDs of the users of the project `shop`, by name. A name is also a token and a key. */
const users = new Map<string, string>();
let shop = 'red';
let created = 0;
const projects = new Map<string, string>();
const others = () => ({
  project: new Map([...projects, ['shop', shop]]),
  role: new Map([['audit', 'id-audit']]),
});
const createUser = (name: string) => users.set(name, `id-${++created}`);

function identityOf(name: string) {
  if (name === blueKey.accessKey) return memberOf('blue');
  const userId = users.get(name);
  const named = { userName: name, projectName: 'shop', domainId: 'default' };
  return userId === undefined ? undefined : { ...memberOf(shop), ...named, userId };
}

const authenticator: Partial<Authenticator> = {
  validateToken: async (token) => identityOf(token),
  s3Secret: (name) => {
    const identity = identityOf(name);
    return identity && { identity, secret: blueKey.secret };
  },
  names: {
    find: async (kind, name) => {
      const id = kind === 'user' ? users.get(name) : others()[kind].get(name);
      return id === undefined ? [] : [{ id, domainId: 'default' }];
    },
    catchUp: async () => {},
  },
};

let world: S3TestServer;
beforeAll(async () => {
  const swift = { projectsInAcls: true };
  world = await startS3TestServer({ proxy: { authCacheMs: 0 }, swift, authenticator });
});
afterAll(() => world.close());

const as = (accessKey: string): Signer => ({ key: { ...blueKey, accessKey } });
const iam = (Action: string, form: Record<string, string>, by?: Signer) =>
  askIam(world, { Action, ...form }, by);
const reads = async (bucket: string, by: Signer) =>
  (await send(world, { method: 'GET', path: `/${bucket}/o`, ...by })).status;
const swift = (method: string, path: string, headers = {}) =>
  fetch(`${world.swift}/AUTH_blue${path}`, {
    method,
    headers: { 'x-auth-token': blueKey.accessKey, ...headers },
  });

async function createBucket(name: string): Promise<void> {
  await send(world, { method: 'PUT', path: `/${name}` });
  await send(world, { method: 'PUT', path: `/${name}/o`, body: 'x' });
}

const reading = (bucket: string, ...statements: readonly object[]) =>
  policyOf(
    ...statements.map((one) => ({
      ...{ Effect: 'Allow', Action: 's3:GetObject', Resource: `arn:aws:s3:::${bucket}/*` },
      ...one,
    })),
  );
const putPolicy = (bucket: string, body: string) =>
  send(world, { method: 'PUT', path: `/${bucket}?policy`, body });
const getPolicy = async (bucket: string) =>
  (await send(world, { method: 'GET', path: `/${bucket}?policy` })).text;
const ofShop = (name: string) => ({ AWS: `arn:aws:iam::red:user/${name}` });
const trusting = (Principal: object) =>
  policyOf({ Effect: 'Allow', Action: 'sts:AssumeRole', Principal });
const assume = (role: string, by?: Signer) =>
  iam('AssumeRole', { RoleArn: `arn:aws:iam::blue:role/${role}`, RoleSessionName: 'job' }, by);

async function replaceIamUser(UserName: string): Promise<Signer> {
  const { users: stored } = new IamStore(world.objects.records);
  if (await stored.find('AUTH_blue', UserName))
    await stored.remove('AUTH_blue', UserName, () => {});
  await iam('CreateUser', { UserName });
  return signerOf(await iam('CreateAccessKey', { UserName }));
}

async function replaceRole(RoleName: string): Promise<Signer> {
  await iam('DeleteRole', { RoleName });
  await iam('CreateRole', { RoleName, AssumeRolePolicyDocument: trusting({ AWS: 'blue' }) });
  return signerOf(await assume(RoleName));
}

async function replaceKeystoneUser(name: string): Promise<Signer> {
  createUser(name);
  return as(name);
}

test.each([
  ['iam', 'iam::blue:user/iam', replaceIamUser],
  ['role', 'iam::blue:role/role', replaceRole],
  ['session', 'sts::blue:assumed-role/session/job', replaceRole],
  ['keystone', 'iam::red:user/keystone', replaceKeystoneUser],
])('a new %s principal inherits nothing of a bucket policy', async (name, arn, replace) => {
  await createBucket(name);
  const first = await replace(name);
  const policy = reading(name, { Principal: { AWS: [`arn:aws:${arn}`] } });
  await putPolicy(name, policy);
  expect([await reads(name, first), await getPolicy(name)]).toEqual([200, policy]);

  const second = await replace(name);
  expect(await reads(name, second)).toBe(403);
  expect((await putPolicy(name, await getPolicy(name))).status).toBe(204);
  expect(await reads(name, second), 'after a change of what was read').toBe(403);
  await putPolicy(name, policy);
  expect(await reads(name, second), 'when it is named anew').toBe(200);
});

test('a Deny applies to the new holder of a name, and an exception from it does not', async () => {
  await createBucket('denying');
  const everybody = { Principal: '*' };
  for (const [who, before] of [
    [{ Principal: ofShop('ann') }, 403],
    [{ NotPrincipal: ofShop('ann') }, 200],
  ] as const) {
    createUser('ann');
    await putPolicy('denying', reading('denying', everybody, { Effect: 'Deny', ...who }));
    expect(await reads('denying', as('ann'))).toBe(before);
    createUser('ann');
    expect(await reads('denying', as('ann'))).toBe(403);
    expect((await putPolicy('denying', await getPolicy('denying'))).status).toBe(204);
    expect(await reads('denying', as('ann'))).toBe(403);
  }
});

test('a name that nobody has is refused in the own project, and otherwise grants nothing', async () => {
  await createBucket('early');
  const own = { Principal: { AWS: 'arn:aws:iam::blue:user/late' } };
  expect((await putPolicy('early', reading('early', own))).text).toContain('Create the user first');
  await putPolicy('early', reading('early', { Principal: ofShop('late') }));
  createUser('late');
  expect(await reads('early', as('late'))).toBe(403);
});

test('a new user inherits nothing of a trust policy', async () => {
  createUser('tom');
  const PolicyDocument = trusting(ofShop('tom'));
  await iam('CreateRole', { RoleName: 'guest', AssumeRolePolicyDocument: PolicyDocument });
  expect((await assume('guest', as('tom'))).status).toBe(200);
  const former = users.get('tom');
  createUser('tom');
  expect((await assume('guest', as('tom'))).status).toBe(403);
  expect((await iam('GetRole', { RoleName: 'guest' })).text).toContain(`%22${former}%22`);
  await iam('UpdateAssumeRolePolicy', { RoleName: 'guest', PolicyDocument });
  expect((await assume('guest', as('tom'))).status).toBe(200);
});

const replacing = {
  user: () => createUser('sue'),
  project: () => {
    shop = `shop-${++created}`;
  },
};
const bySue = async (method: string, path: string) =>
  (await swift(method, path, { 'x-auth-token': 'sue' })).status;

test.each([
  ['shop:sue', 'user'],
  ['*:sue', 'user'],
  ['shop:sue', 'project'],
  ['shop:*', 'project'],
  ['shop', 'project'],
] as const)('the ACL entry %s ends with its %s', async (entry, kind) => {
  await createBucket('acl');
  createUser('sue');
  const acl = `member,${entry}`;
  const shown = async () => (await swift('HEAD', '/acl')).headers.get('x-container-read');
  await swift('POST', '/acl', { 'x-container-read': acl, 'x-container-write': acl });
  const tried = async () => [
    await bySue('HEAD', '/acl/o'),
    await reads('acl', as('sue')),
    await bySue('PUT', '/acl/new'),
  ];
  expect([await tried(), await shown()]).toEqual([[200, 200, 201], acl]);
  replacing[kind]();
  expect([await tried(), await shown()]).toEqual([[403, 403, 403], 'member']);
  await swift('POST', '/acl', { 'x-container-read': acl });
  expect(await tried()).toEqual([200, 200, 403]);
  shop = 'red';
});

test('a word that no project had is hidden once one has it, unless it is a role', async () => {
  await createBucket('words');
  await swift('POST', '/words', { 'x-container-read': 'agency,Audit,Audit:*' });
  projects.set('agency', 'green').set('Audit', 'yellow');
  expect((await swift('HEAD', '/words')).headers.get('x-container-read')).toBe('Audit');
});

test.each(['user', 'project'] as const)('an account ACL ends with its %s', async (kind) => {
  const header = 'x-account-access-control';
  createUser('sue');
  await swift('POST', '', { [header]: '{"read-only":["shop:sue"]}' });
  expect(await bySue('HEAD', '')).toBe(204);
  replacing[kind]();
  expect(await bySue('HEAD', '')).toBe(403);
  expect((await swift('HEAD', '')).headers.get(header)).toBe('{"read-only":[]}');
  await swift('POST', '', { [header]: '{}' });
  shop = 'red';
});

test('a user who is named like an ID gets nothing of its grants', async () => {
  const id = 'a'.repeat(32);
  await createBucket('by-id');
  await swift('POST', '/by-id', { 'x-container-read': `*:${id}` });
  createUser(id);
  expect(await reads('by-id', as(id))).toBe(403);
});

test('the names that an earlier release has stored are bound to their present holders', async () => {
  const { objects } = world;
  const AWS = [ofShop('old').AWS, ofShop('gone').AWS];
  const documents = {
    'old-policy': { 's3-policy': reading('old-policy', { Principal: { AWS } }) },
    'old-acl': { 'read-acl': 'shop:old,shop:gone' },
  };
  for (const [name, system] of Object.entries(documents)) {
    await createBucket(name);
    await updateNamed(objects, 'AUTH_blue', name, () => ({ system }));
  }
  const system = { 'access-control': '{"read-only":["shop:old","shop:gone"]}' };
  await objects.accounts.update('AUTH_blue', () => ({ system }));
  await replaceRole('old');
  const trust = trusting({ AWS });
  await new IamStore(objects.records).roles.change('AUTH_blue', 'old', (it) => ({ ...it, trust }));
  const tried = async (name: string) => [
    await reads('old-policy', as(name)),
    await reads('old-acl', as(name)),
    (await swift('GET', '?format=json', { 'x-auth-token': name })).status,
    (await assume('old', as(name))).status,
  ];
  const parts = {
    objects,
    authenticator,
    clock: systemClock,
    log: silentLogger,
    observers: noObservers,
  };
  const bind = async () => {
    const round = bindStoredNames({
      ...parts,
      resellerPrefixes: ['AUTH'],
      projectIds: async () => ['blue'],
    });
    while ((await round.next()).done !== true);
  };
  createUser('old');
  expect(await tried('old')).toEqual([200, 200, 200, 200]);
  await bind();
  expect(await tried('old')).toEqual([200, 200, 200, 200]);
  for (const name of ['old', 'gone']) {
    createUser(name);
    await bind();
    expect(await tried(name), name).toEqual([403, 403, 403, 403]);
  }
});
