/** The rules of the admin API. `test/external/minio/` compares it with MinIO. */
// @slow

import { afterAll, beforeAll, expect, test } from 'vitest';
import { seededRandom } from '#common';
import type { AuditRecord } from '#common/audit/audit-record';
import { accessKeyOfSshKey, digestOfSshKey } from '#common/crypto/ssh-keys';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { accessKeyCalls } from '../../iam/access-keys.ts';
import {
  askIam,
  createIamUser,
  policyOf,
  type Signer,
  signerOf,
} from '../../testing/iam-client.ts';
import {
  blueKey,
  blueReader,
  redKey,
  type S3TestServer,
  startS3TestServer,
  testAuthenticator,
} from '../../testing/s3-test-server.ts';
import { send, texts } from '../../testing/signed-client.ts';
import { adminOperations } from './admin-api.ts';
import { decryptBody, encryptBody } from './encrypted-body.ts';

let world: S3TestServer;
const records: AuditRecord[] = [];
const revoked = new Set<string>();
const random = seededRandom(1);

beforeAll(async () => {
  world = await startS3TestServer({
    audit: { record: async (record) => void records.push(record) },
    authenticator: {
      s3Secret: (key) => (revoked.has(key) ? undefined : testAuthenticator.s3Secret(key)),
    },
    proxy: { authCacheMs: 0 },
  });
  await send(world, { method: 'PUT', path: '/photos' });
  await send(world, { method: 'PUT', path: '/photos/a', body: 'a' });
});
afterAll(() => world.close());

const red = { key: redKey };
const as = (accessKey: string, secret = 'long secret'): Signer => ({
  key: { accessKey, secret, project: '' },
});

/** `route` is the method, the operation and its query. */
async function admin(route: string, json?: object, by: Signer = {}) {
  const [method = '', target = ''] = route.split(' ');
  const { encrypts = 'response' } = adminOperations[route.split('?')[0] ?? ''] ?? {};
  const plain = Buffer.from(JSON.stringify(json ?? {}));
  const { secret } = by.key ?? blueKey;
  const body =
    encrypts === 'response' ? plain : await encryptBody(plain, secret, random, 'pbkdf2Aes');
  return send(world, { ...by, method, path: `/minio/admin/v3/${target}`, ...(json && { body }) });
}

const status = async (...call: Parameters<typeof admin>) => (await admin(...call)).status;
const addUser = (name: string, by?: Signer, secretKey = 'long secret') =>
  status(`PUT add-user?accessKey=${name}`, { secretKey }, by);
const addKey = (accessKey: string, more: object, by?: Signer) =>
  status('PUT add-service-account', { accessKey, secretKey: 'long secret', ...more }, by);
const setPolicy = (user: string, policy: string) =>
  status(`PUT set-user-or-group-policy?userOrGroup=${user}&policyName=${policy}`);
const reads = async (by: Signer, path = '/photos/a') => (await send(world, { ...by, path })).status;
const writes = async (by: Signer) =>
  (await send(world, { ...by, method: 'PUT', path: '/photos/b' })).status;
const allow = (Action: string, Resource = '*') => ({ Effect: 'Allow', Action, Resource });
const readOnly = JSON.parse(policyOf(allow('s3:GetObject', 'arn:aws:s3:::photos/*')));

test('nobody chooses the access key of an SSH key', async () => {
  const accessKey = accessKeyOfSshKey(digestOfSshKey(random.bytes(32)), 'partner');
  expect([await addUser(accessKey), await addKey(accessKey, {})]).toEqual([403, 403]);
});

test('a body of several fragments is decrypted only if it is whole', async () => {
  const data = random.bytes(40_000);
  const body = await encryptBody(data, 'secret', random, 'pbkdf2Aes');
  expect((await decryptBody(body, 'secret')).equals(data)).toBe(true);
  for (const length of [0, 41, 41 + 16_400, body.length - 1])
    await expect(decryptBody(body.subarray(0, length), 'secret')).rejects.toThrow(
      withCode('minio-admin-refused'),
    );
});

test('a chosen key is unique in the cloud, and a name is not taken in another case', async () => {
  expect([await addUser('ann'), await setPolicy('ann', 'readonly')]).toEqual([200, 200]);
  expect([await reads(as('ann')), await writes(as('ann'))]).toEqual([200, 403]);
  const generated = (await createIamUser(world, 'old')).key?.accessKey ?? '';
  for (const name of ['ann', generated, blueKey.accessKey])
    expect([await addUser(name, red), await addKey(name, {}, red)]).toEqual([409, 409]);
  expect(texts(await askIam(world, { Action: 'ListUsers' }, red), 'UserName')).toEqual([]);
  expect(await addUser('Ann', {}, 'other secret')).toBe(400);
  expect(await status('DELETE remove-user?accessKey=Ann')).toBe(404);
  expect(await status('DELETE delete-service-account?accessKey=ann', undefined, red)).toBe(404);
  expect(await reads(as('ann'))).toBe(200);
});

test('of two projects that add one name at once, at most one succeeds', async () => {
  const statuses = await Promise.all([addUser('both'), addUser('both', red)]);
  expect(statuses).toContain(409);
});

test('a session does not pass to the next holder of its key', async () => {
  await addUser('app', red, 'red secret');
  const session = signerOf(
    await askIam(world, { Action: 'GetSessionToken' }, as('app', 'red secret')),
  );
  await admin('DELETE remove-user?accessKey=app', undefined, red);
  expect([await addUser('app'), await setPolicy('app', 'readwrite')]).toEqual([200, 200]);
  expect([await reads(as('app')), await reads(session)]).toEqual([200, 403]);
});

test("a policy has MinIO's meaning, and is shown as it was written", async () => {
  const Action = ['s3:ListBucket', 's3:ListenBucketNotification'];
  const statement = { Effect: 'Allow', Action, Resource: ['arn:aws:s3:::photos/*'] };
  await admin('PUT add-canned-policy?name=list', { Statement: [{ ...statement, Principal: '*' }] });
  await addUser('lister');
  await setPolicy('lister', 'list');
  for (const path of ['/photos', '/photos?versions'])
    expect(await reads(as('lister'), path)).toBe(200);
  const shown = await admin('GET info-canned-policy?name=list');
  expect(JSON.parse(shown.text).Statement).toEqual([statement]);
  const body = policyOf({ ...statement, Principal: '*', Resource: 'arn:aws:s3:::photos' });
  expect((await send(world, { method: 'PUT', path: '/photos?policy', body })).status).toBe(204);
  await send(world, { method: 'DELETE', path: '/photos?policy' });
});

test.each([
  [200, [{ Effect: 'Allow', Action: 'admin:*' }]],
  [200, [allow('admin:ListGroups', 'arn:aws:s3:::*')]],
  [200, [allow('*')]],
  [403, [allow('*', 'arn:aws:s3:::*')]],
  [403, [{ Effect: 'Allow', NotAction: 'iam:*', Resource: '*' }]],
  [403, [allow('*'), { Effect: 'Deny', Action: 'iam:*', Resource: 'arn:aws:iam::blue:group/a' }]],
])('an admin call gets %i with %j', async (expected, statements) => {
  const user = await createIamUser(world, `user${records.length}`, ...statements);
  expect(await status('GET groups', undefined, user)).toBe(expected);
});

test('a key obtains no key or session that is stronger than itself', async () => {
  expect(await addKey('narrow', { policy: readOnly }, as('app'))).toBe(200);
  expect([await reads(as('narrow')), await writes(as('narrow'))]).toEqual([200, 403]);
  const plain = await createIamUser(world, 'plain', allow('s3:*'));
  for (const by of [as('narrow'), plain, { key: blueReader }])
    expect(await addKey('wide', {}, by)).toBe(403);
  expect(await addKey('wide', { targetUser: 'ann' }, as('app'))).toBe(403);
  const edit = 'POST update-service-account?accessKey=narrow';
  expect(await status(edit, { newPolicy: {} }, as('narrow'))).toBe(403);
  const form = { Action: 'AssumeRole', Policy: policyOf(allow('*')) };
  expect((await askIam(world, form, as('narrow'))).status).toBe(403);
  expect(
    await writes(signerOf(await askIam(world, { Action: 'GetSessionToken' }, as('narrow')))),
  ).toBe(403);
  expect(await status(edit, { newSecretKey: 'next secret' })).toBe(204);
  const renewed = as('narrow', 'next secret');
  expect([await reads(as('narrow')), await reads(renewed), await writes(renewed)]).toEqual([
    403, 200, 403,
  ]);
});

test('AssumeRole without a role narrows the caller', async () => {
  const Policy = JSON.stringify(readOnly);
  for (const RoleArn of ['', 'arn:xxx:xxx:xxx:xxxx', 'arn:aws:iam::123456789012:role/dummy']) {
    const session = signerOf(await askIam(world, { Action: 'AssumeRole', RoleArn, Policy }));
    expect([await reads(session), await writes(session)]).toEqual([200, 403]);
    expect((await askIam(world, { Action: 'AssumeRole' }, session)).status).toBe(403);
  }
  // Unlike its owner, such a session cannot remove a bucket policy that denies it.
  const path = '/photos?policy';
  const denial = { ...allow('s3:DeleteBucketPolicy', 'arn:aws:s3:::photos'), Effect: 'Deny' };
  await send(world, { method: 'PUT', path, body: policyOf({ ...denial, Principal: '*' }) });
  const narrowed = signerOf(await askIam(world, { Action: 'AssumeRole', Policy }));
  expect((await send(world, { ...narrowed, method: 'DELETE', path })).status).toBe(403);
  expect((await send(world, { method: 'DELETE', path })).status).toBe(204);
  const mistyped = { Action: 'AssumeRole', RoleArn: 'arn:aws:iam::bleu:role/reader' };
  expect((await askIam(world, mistyped)).status).toBe(403);
});

test('a key has a name, an expiry and a time of last use', async () => {
  const expiration = new Date(Date.now() + 3_600_000).toISOString();
  await addKey('dated', { targetUser: 'app', name: 'backup', expiration });
  const lastUse = () => askIam(world, { Action: 'GetAccessKeyLastUsed', AccessKeyId: 'dated' });
  await reads(as('dated', 'wrong secret'));
  expect(texts(await lastUse(), 'LastUsedDate')).toEqual([]);
  expect(await reads(as('dated'))).toBe(200);
  await until(async () => expect(texts(await lastUse(), 'ServiceName')).toEqual(['s3']));
  const info = await admin('GET info-service-account?accessKey=dated');
  const shown = JSON.parse((await decryptBody(info.body, blueKey.secret)).toString());
  expect(shown).toMatchObject({ name: 'backup', expiration, lastUsedAt: expect.any(String) });
  await until(async () => {
    const newExpiration = new Date(Date.now() + 200).toISOString();
    expect(await status('POST update-service-account?accessKey=dated', { newExpiration })).toBe(
      204,
    );
  });
  await until(async () => expect(await reads(as('dated'))).toBe(403));
});

test("a key's last use is listed, and deleted unless it has changed since", async () => {
  const keys = accessKeyCalls(world.objects.records);
  await addKey('brief', { targetUser: 'app' });
  await reads(as('brief'));
  const listed = async () =>
    (await keys.listUses({ after: '', limit: 100 })).entries.filter(({ name }) => name === 'brief');
  await until(async () => expect(await listed()).toHaveLength(1));
  await keys.deleteUse({ name: 'brief', text: '1 s3' });
  expect(await listed()).toHaveLength(1);
  for (const use of await listed()) await keys.deleteUse(use);
  expect(await listed()).toEqual([]);
});

test("a Keystone user's service account ends with the key that created it", async () => {
  expect(await addKey('offspring', { targetUser: redKey.accessKey }, red)).toBe(200);
  expect([await reads(as('offspring'), '/'), await reads(as('offspring'))]).toEqual([200, 403]);
  revoked.add(redKey.accessKey);
  // The test's authenticator announces no revocation, and any change of IAM empties the cache too.
  await addUser('ann');
  expect(await reads(as('offspring'), '/')).toBe(403);
  revoked.clear();
});

test('every change is audited with its resource, and no secret', async () => {
  for (const [route, { name, changes }] of Object.entries(adminOperations)) {
    const count = records.length;
    await admin(route, undefined, { key: blueReader });
    const expected = changes === undefined ? [] : [expect.stringContaining(`:${name}`)];
    expect(records.slice(count).map(({ action }) => action)).toEqual(expected);
  }
  const ofKey = { action: 'iam:AddServiceAccount', resourceName: 'dated', status: 200 };
  expect(records).toContainEqual(expect.objectContaining(ofKey));
  expect(JSON.stringify(records)).not.toContain('long secret');
  const unserved = await admin('POST service?action=restart');
  expect([unserved.status, JSON.parse(unserved.text).Code]).toEqual([501, 'NotImplemented']);
});

test.each(['pbkdf2Aes', 'argon2Aes'] as const)(
  'a request in %s is answered in it',
  async (name) => {
    const json = JSON.stringify({ accessKey: name, secretKey: 'long secret' });
    const body = await encryptBody(Buffer.from(json), blueKey.secret, random, name);
    const path = '/minio/admin/v3/add-service-account';
    const reply = await send(world, { method: 'PUT', path, body });
    expect(reply.body[32]).toBe(body[32]);
    expect(String(await decryptBody(reply.body, blueKey.secret))).toContain(name);
  },
);
