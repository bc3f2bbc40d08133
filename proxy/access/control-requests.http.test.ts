import { afterAll, beforeAll, expect, test } from 'vitest';
import { defaultsOf, isFailure, systemClock } from '#common';
import { memberOf } from '../authenticator.ts';
import { policyOf } from '../s3/testing/iam-client.ts';
import {
  type S3TestServer,
  startS3TestServer,
  testAuthenticator,
} from '../s3/testing/s3-test-server.ts';
import { send } from '../s3/testing/signed-client.ts';
import { mayReadObject, swiftSettings } from '../swift/index.ts';
import { type ControlOperation, controlAuthorizer } from './control-requests.ts';

let world: S3TestServer;
let count = 0;
beforeAll(async () => {
  world = await startS3TestServer();
});
afterAll(() => world.close());

const all = ['list-versions', 'list-access', 'undelete', 'revert', 'cancel-restore'] as const;
const local = { token: 'token-blue', address: '127.0.0.1', isSecure: false, headers: {} };

/** A bucket with one statement, by default a Deny of everything. */
async function bucketWith(statement: object, keys = '*') {
  const container = `bucket-${count++}`;
  const arn = `arn:aws:s3:::${container}`;
  const Resource = keys === '*' ? [arn, `${arn}/*`] : `${arn}/${keys}`;
  const body = policyOf({ Effect: 'Deny', Principal: '*', Action: 's3:*', Resource, ...statement });
  const headers = { 'x-amz-confirm-remove-self-bucket-access': 'true' };
  await send(world, { method: 'PUT', path: `/${container}` });
  const put = await send(world, { method: 'PUT', path: `/${container}?policy`, headers, body });
  expect(put.status).toBe(204);
  return container;
}

async function allowed(
  container: string,
  requester: object = {},
  prefix = '',
  asked: readonly ControlOperation[] = all,
) {
  const authorize = controlAuthorizer({
    ...world,
    settings: defaultsOf(swiftSettings),
    authenticator: testAuthenticator,
    clock: systemClock,
  });
  const ask = (operation: ControlOperation) =>
    authorize({ ...local, ...requester }, operation, {
      account: 'AUTH_blue',
      container,
      prefix,
    }).then(
      () => [operation],
      (error) => (isFailure(error, 'denied') ? [] : Promise.reject(error)),
    );
  return (await Promise.all(asked.map(ask))).flat();
}

test.each([
  [{ Bool: { 'aws:SecureTransport': 'false' } }, 403, { isSecure: true }],
  [{ IpAddress: { 'aws:SourceIp': '127.0.0.0/8' } }, 403, { address: '10.0.0.1' }],
  [{ NotIpAddress: { 'aws:SourceIp': '127.0.0.0/8' } }, 200, { address: '10.0.0.1' }],
  [{ StringLike: { 'aws:UserAgent': 'robot' } }, 200, { headers: { 'user-agent': 'robot' } }],
])('a Deny if %j decides as in S3', async (Condition, status, other) => {
  const bucket = await bucketWith({ Condition });
  expect((await send(world, { method: 'GET', path: `/${bucket}?versions` })).status).toBe(status);
  const answers = [await allowed(bucket), await allowed(bucket, other)];
  expect(answers).toEqual(status === 200 ? [all, []] : [[], all]);
});

test('only a reader of all objects under a prefix learns what compression saves there', async () => {
  const bucket = await bucketWith({ Action: 's3:GetObject' }, 'private/*');
  const isShown = async (prefix: string) =>
    (await allowed(bucket, {}, prefix, ['show-saving'])).length > 0;
  const prefixes = ['', 'priv', 'private/a', 'public/'];
  expect(await Promise.all(prefixes.map(isShown))).toEqual([false, false, false, true]);
});

test('the source of an image or a volume is read with the address of the request', async () => {
  const Condition = { IpAddress: { 'aws:SourceIp': '10.0.0.0/8' } };
  const container = await world.objects.containers.open(
    'AUTH_blue',
    await bucketWith({ Condition }),
  );
  const parts = {
    ...world,
    authenticator: testAuthenticator,
    settings: defaultsOf(swiftSettings),
    clock: systemClock,
  };
  const mayReadFrom = (remoteAddress: string) =>
    mayReadObject(
      parts,
      { identity: memberOf('blue'), client: { remoteAddress, secure: true } },
      'AUTH_blue',
      { container, object: 'a' },
    );
  expect([await mayReadFrom('10.0.0.1'), await mayReadFrom('192.0.2.1')]).toEqual([false, true]);
});

test.each([
  ['s3:DeleteObject', ['revert']],
  ['s3:PutObject', ['undelete', 'revert']],
  ['s3:PutObjectAcl', ['undelete', 'revert']],
  ['s3:PutObjectTagging', ['undelete', 'revert']],
  ['s3:GetObjectVersion', ['undelete', 'revert']],
])('a Deny of %s on some keys refuses %j for their prefixes', async (Action, refused) => {
  const bucket = await bucketWith({ Action }, 'kept/*');
  for (const prefix of ['', 'kept/a'])
    expect(await allowed(bucket, {}, prefix)).toEqual(all.filter((one) => !refused.includes(one)));
  expect(await allowed(bucket, {}, 'other/')).toEqual(all);
});

test.each([
  ['s3:PutBucketAcl', ['show-public']],
  ['s3:PutBucketPublicAccessBlock', ['show-public', 'end-links']],
  ['s3:PutBucketWebsite', ['show-public', 'end-links', 'set-public', 'unpublish']],
])('a Deny of %s leaves %j of the requests on public access', async (Action, left) => {
  const asked = ['show-public', 'end-links', 'set-public', 'publish', 'unpublish'] as const;
  expect(await allowed(await bucketWith({ Action }), {}, '', asked)).toEqual(left);
});

test("a condition on the prefix sees the request's", async () => {
  const Condition = { StringNotLike: { 's3:prefix': 'open/*' } };
  const bucket = await bucketWith({ Action: 's3:ListBucketVersions', Condition });
  expect(await allowed(bucket)).toEqual(['list-access']);
  expect(await allowed(bucket, {}, 'open/a')).toEqual(all);
});

test("only the bucket's own project is admitted, whatever the policy allows", async () => {
  const bucket = await bucketWith({ Effect: 'Allow' });
  for (const token of ['token-red', 'invalid'])
    expect(await allowed(bucket, { token })).toEqual([]);
});

test("a bucket's policy does not decide an action of IAM", async () => {
  const bucket = await bucketWith({ Action: undefined, NotAction: 's3:GetBucketPolicy' });
  expect(await allowed(bucket)).toEqual(['list-access']);
});
