/** Documents stored by earlier releases still load, and suspect ones are reported. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { suspectS3Documents } from './suspect-documents.ts';
import {
  type S3TestServer,
  startS3TestServer,
  testAuthenticator,
} from './testing/s3-test-server.ts';
import { send } from './testing/signed-client.ts';

let world: S3TestServer;
beforeAll(async () => {
  world = await startS3TestServer();
});
afterAll(() => world.close());

async function doubtful(pattern: RegExp) {
  const found = [];
  const projects = async () => ['red', 'blue'];
  for await (const one of suspectS3Documents(
    { objects: world.objects, authenticator: testAuthenticator },
    projects,
    new AbortController().signal,
  ))
    if (pattern.test(one.resource)) found.push(one);
  return found;
}

async function stored(name: string, system: Record<string, string>): Promise<void> {
  await world.objects.containers.create({ account: 'AUTH_blue', name, globalName: true, system });
  expect((await send(world, { method: 'PUT', path: `/${name}/key`, body: 'x' })).status).toBe(200);
}

test('lifecycle rules whose filter may have lost a condition are listed until they are put again', async () => {
  const tag = (key: string) => `<Tag><Key>${key}</Key><Value>v</Value></Tag>`;
  const filters = {
    empty: '<Filter></Filter>',
    none: '<Prefix></Prefix>',
    half: '<Filter><And><Prefix>a</Prefix></And></Filter>',
    all: '<Filter><Prefix></Prefix></Filter>',
    old: '<Prefix>a</Prefix>',
    tags: `<Filter>${tag('a')}${tag('b')}</Filter>`,
  };
  const ruleOf = ([id, filter]: readonly string[]) =>
    `<Rule><ID>${id}</ID>${filter}<Status>Enabled</Status><Expiration><Days>9</Days></Expiration></Rule>`;
  const rules = Object.entries(filters).map(ruleOf);
  await stored('rules', { 's3-lifecycle': rules.join('') });
  expect((await send(world, { path: '/rules?lifecycle' })).text).toContain(rules.join(''));
  expect(await doubtful(/lifecycle/)).toMatchObject([
    {
      resource: 'lifecycle configuration of bucket rules in project blue',
      cause: expect.stringContaining('rules "empty", "none", "half" may delete'),
    },
  ]);
  const body = `<LifecycleConfiguration>${rules[0]}</LifecycleConfiguration>`;
  await send(world, { method: 'PUT', path: '/rules?lifecycle', body });
  expect(await doubtful(/lifecycle/)).toEqual([]);
});

test('stored policies that are no longer valid are listed, and deny no access', async () => {
  const policyOf = (address: string, more: object) => {
    const Condition = { IpAddress: { 'aws:SourceIp': address } };
    return JSON.stringify({ Statement: { Effect: 'Deny', Action: '*', Condition, ...more } });
  };
  const [bad, good] = ['127.0.0.1, ::1', '192.0.2.1'];
  const of = (bucket: string) => ({ Principal: '*', Resource: `arn:aws:s3:::${bucket}/*` });
  await stored('bad', { 's3-policy': policyOf(bad, of('bad')) });
  await stored('good', { 's3-policy': policyOf(good, of('good')) });
  const role = {
    name: 'r',
    id: 'r',
    path: '/',
    createdMs: 0,
    attached: [],
    maxSessionS: 1,
    description: '',
    policies: { p: policyOf(bad, { Resource: '*' }), q: policyOf(good, { Resource: '*' }) },
    trust: policyOf(bad, { Principal: '*' }),
  };
  const place = { kind: 'iam-role', owner: 'AUTH_red', name: 'r' };
  await world.objects.records.update(place, () => JSON.stringify(role));
  const cause = expect.stringContaining(bad);
  expect(await doubtful(/policy/)).toMatchObject([
    { resource: 'policy p of IAM role r in project red', cause },
    { resource: 'trust policy of IAM role r in project red', cause },
    { resource: 'policy of bucket bad in project blue', cause },
  ]);
});

test('ACLs and policies whose meaning has changed are listed', async () => {
  await stored('by-role', { 'read-acl': 'reader' });
  expect(await doubtful(/by-role/)).toMatchObject([
    { cause: expect.stringContaining('only users of its own project'), isWarning: true },
  ]);
  const Condition = { StringNotEquals: { 'aws:RequestedRegion': 'far' } };
  const Statement = { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Condition };
  const policy = { Statement: { ...Statement, Resource: 'arn:aws:s3:::by-key/*' } };
  await stored('by-key', { 's3-policy': JSON.stringify(policy) });
  expect((await send(world, { path: '/by-key/key', anonymous: true })).status).toBe(403);
  expect(await doubtful(/by-key/)).toMatchObject([
    { cause: expect.stringContaining('aws:requestedregion, which is not evaluated') },
  ]);
});

test('a stored Deny of nobody, and a foreign rule whose author is unknown, are listed', async () => {
  const Statement = { Effect: 'Deny', Principal: { AWS: 'gallery' }, Action: 's3:GetObject' };
  await stored('offsite', {
    versioning: 'enabled',
    's3-policy': JSON.stringify({
      Statement: { ...Statement, Resource: 'arn:aws:s3:::offsite/*' },
    }),
    's3-replication': `<Role>r</Role><Rule><Status>Enabled</Status><Prefix></Prefix>
      <Destination><Bucket>arn:aws:s3:far::copy</Bucket></Destination></Rule>`,
  });
  expect(await doubtful(/offsite/)).toMatchObject([
    { cause: expect.stringContaining('may write to arn:aws:s3:far::copy') },
    { cause: expect.stringContaining('"gallery" matches nobody') },
  ]);
});
