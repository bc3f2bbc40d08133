/** The explanations agree with what requests get. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { defaultsOf, seededRandom, systemClock } from '#common';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { createIamUser, policyOf, type Signer } from '../../s3/testing/iam-client.ts';
import {
  blueReader,
  redKey,
  type S3TestServer,
  startS3TestServer,
  testAuthenticator,
} from '../../s3/testing/s3-test-server.ts';
import { send } from '../../s3/testing/signed-client.ts';
import { swiftSettings } from '../../swift/settings.ts';
import { memoryRequestLog } from '../../testing/request-log.ts';
import { bucketAccess } from './bucket-access.ts';

const bucket = { account: 'AUTH_blue', container: 'photos' };
const arn = 'arn:aws:s3:::photos';
const { recorder, find, log } = memoryRequestLog();
let world: S3TestServer;
let access: ReturnType<typeof bucketAccess>;
let backup: Signer;

beforeAll(async () => {
  world = await startS3TestServer({ requests: recorder });
  access = bucketAccess({
    objects: world.objects,
    authenticator: testAuthenticator,
    settings: defaultsOf(swiftSettings),
    secret: Buffer.alloc(32, 5),
    clock: systemClock,
    random: seededRandom(1),
  });
  await send(world, { method: 'PUT', path: '/photos' });
  for (const key of ['a', 'private/a', 'daily/a'])
    await send(world, { method: 'PUT', path: `/photos/${key}`, body: 'x' });
  const headers = { 'x-auth-token': 'token-blue', 'x-container-read': '.r:*' };
  await fetch(`${world.swift}/AUTH_blue/photos`, { method: 'POST', headers });
  const reading = { Principal: '*', Action: 's3:GetObject', Resource: `${arn}/private/*` };
  const Condition = { IpAddress: { 'aws:SourceIp': '10.0.0.0/8' } };
  const body = policyOf(
    { ...reading, Sid: 'Private', Effect: 'Deny' },
    {
      Effect: 'Allow',
      Principal: { AWS: 'red' },
      Action: 's3:ListBucket',
      Resource: arn,
      Condition,
    },
  );
  await send(world, { method: 'PUT', path: '/photos?policy', body });
  const uploading = { Effect: 'Allow', Action: 's3:PutObject', Resource: `${arn}/daily/*` };
  backup = await createIamUser(world, 'backup', uploading);
  await createIamUser(world, 'elsewhere', { ...uploading, Resource: 'arn:aws:s3:::other/*' });
});
afterAll(async () => {
  await world.close();
  await log.close();
});

async function reasonFor(id: unknown) {
  const { path, refusal, reason } = await until(
    async () => (await find({ id: String(id) }))[0] ?? expect.unreachable(),
  );
  return refusal && { path, reason, ...refusal };
}

test('the list says who can do what, and why', async () => {
  const { rows } = await access.list(bucket, []);
  const lines = rows.map(({ who, effect, actions, objects, why }) =>
    [who.map(({ kind, name }) => name || kind), effect, actions, objects, why].join(' | '),
  );
  const all = 'list,read,write,delete,change-policy';
  expect(lines).toEqual([
    'anyone | deny | read | private/* | statement 1 (Private) of the bucket policy',
    "anyone | allow | read |  | the entry .r:* of the container's read ACL",
    `administrators | allow | ${all} |  | the role admin over the whole cloud`,
    `member | allow | ${all} |  | the role member`,
    'reader | allow | list,read |  | the role reader',
    'backup | allow | write | daily/* | statement 1 of the policy main of backup',
    'red | allow | list |  | statement 2 of the bucket policy, if aws:sourceip IpAddress 10.0.0.0/8',
  ]);
});

test('a conditional Deny is listed beside what it restricts', async () => {
  await send(world, { method: 'PUT', path: '/office' });
  const Condition = { NotIpAddress: { 'aws:SourceIp': '127.0.0.0/8' } };
  const Resource = 'arn:aws:s3:::office/*';
  const body = policyOf({ Effect: 'Deny', Principal: '*', Action: 's3:*', Resource, Condition });
  await send(world, { method: 'PUT', path: '/office?policy', body });
  const { rows } = await access.list({ ...bucket, container: 'office' }, []);
  expect(rows[0]).toMatchObject({ effect: 'deny', why: expect.stringContaining('NotIpAddress') });
  expect(rows.at(-1)).toMatchObject({ why: 'the role reader', actions: ['list', 'read'] });
});

const check = (name: string, action: string, more: { key?: string; address?: string } = {}) =>
  access.check(bucket, { name, action, api: 's3', isSecure: true, ...more });

test('a question gets the answer of the request, and names the statement', async () => {
  const callers = {
    anonymous: { anonymous: true },
    backup,
    [blueReader.accessKey]: { key: blueReader },
    [redKey.accessKey]: { key: redKey },
  };
  for (const [name, by] of Object.entries(callers))
    for (const key of ['a', 'private/a', 'daily/a'])
      for (const [method, action] of Object.entries({ GET: 'GetObject', PUT: 's3:PutObject' })) {
        const { status } = await send(world, { ...by, method, path: `/photos/${key}` });
        const { allowed } = await check(name, action, { key });
        expect(allowed, `${name} ${method} ${key}`).toBe(status === 200);
      }
  expect(await check('backup', 's3:GetObject', { key: 'private/a' })).toMatchObject({
    effect: 'deny',
    statement: { policy: 'the bucket policy', number: 1, sid: 'Private' },
  });
  const lists = async (address: string) =>
    (await check(redKey.accessKey, 's3:ListBucket', { address })).allowed;
  expect([await lists('10.1.1.1'), await lists('11.1.1.1')]).toEqual([true, false]);
  await expect(check('nobody', 's3:GetObject')).rejects.toMatchObject({ kind: 'missing' });
  await expect(check('backup', 's3:Get*')).rejects.toMatchObject({ kind: 'invalid' });
});

test('the reason for a refusal is found by its request ID, and is not in the response', async () => {
  const denied = await send(world, { path: '/photos/private/a?secret=1' });
  expect(JSON.stringify([denied.text, denied.headers])).not.toMatch(/Private|statement/);
  expect(await reasonFor(denied.headers['x-amz-request-id'])).toMatchObject({
    path: '/photos/private/a',
    caller: 'user blue of project blue',
    action: 's3:GetObject',
    reason: 'statement 1 (Private) of the bucket policy denies it',
  });
  const forged = await send(world, { path: '/photos/a', key: { ...redKey, secret: 'wrong' } });
  expect((await reasonFor(forged.headers['x-amz-request-id']))?.reason).toContain('signature');
  const bySwift = async (path: string) => {
    const headers = { 'x-auth-token': 'expired' };
    const answer = await fetch(`${world.swift}/AUTH_blue/photos${path}`, { headers });
    await answer.arrayBuffer();
    return (await reasonFor(answer.headers.get('x-trans-id')))?.reason;
  };
  expect(await bySwift('')).toContain('the token is invalid or expired');
  expect(await bySwift('/a?temp_url_expires=1&temp_url_sig=0')).toContain('has expired');
  const allowed = await send(world, { path: '/photos/a' });
  expect(await reasonFor(allowed.headers['x-amz-request-id'])).toBeUndefined();
});
