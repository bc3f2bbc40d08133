import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import {
  redKey,
  type S3TestServer,
  startS3TestServer,
  type TestKey,
} from '../testing/s3-test-server.ts';
import { type Call, send, texts } from '../testing/signed-client.ts';

let world: S3TestServer;
beforeAll(async () => {
  world = await startS3TestServer();
});
afterAll(() => world.close());

const ask = (method: string, path: string, more: Partial<Call> = {}) =>
  send(world, { method, path, ...more });
const versioning = (status: string) =>
  `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;
const statusOf = async (path: string) =>
  (await ask('HEAD', path)).headers['x-amz-replication-status'];
const versionsOf = async (bucket: string) =>
  texts(await ask('GET', `/${bucket}?versions`), 'VersionId');

async function buckets(names: readonly string[], key?: TestKey): Promise<void> {
  for (const name of names) {
    await ask('PUT', `/${name}`, { key });
    await ask('PUT', `/${name}?versioning`, { key, body: versioning('Enabled') });
  }
}

function rule(
  to: string,
  { priority = 1, filter = '', markers = 'Enabled', more = '', destination = '' } = {},
) {
  return `<Rule><Priority>${priority}</Priority><Status>Enabled</Status><Filter>${filter}</Filter>${more}
    <DeleteMarkerReplication><Status>${markers}</Status></DeleteMarkerReplication>
    <Destination><Bucket>arn:aws:s3:::${to}</Bucket>${destination}</Destination></Rule>`;
}

const configure = (bucket: string, rules: string) =>
  ask('PUT', `/${bucket}?replication`, {
    body: `<ReplicationConfiguration><Role>r</Role>${rules}</ReplicationConfiguration>`,
  });

test('replicates new versions, tags and markers under their IDs, and older versions on request', async () => {
  await buckets(['from', 'into']);
  await ask('PUT', '/from/k', { body: 'existing' });
  await new Promise((resolve) => setTimeout(resolve, 3));
  expect((await configure('from', rule('into'))).status).toBe(200);
  expect(await statusOf('/from/k')).toBeUndefined();
  const body = Buffer.alloc(100_000, 7);
  await ask('PUT', '/from/k', { body, headers: { 'x-amz-server-side-encryption': 'AES256' } });
  await until(async () => expect(await statusOf('/from/k')).toBe('COMPLETED'));
  expect(await statusOf('/into/k')).toBe('REPLICA');
  expect((await ask('GET', '/into/k')).body.equals(body)).toBe(true);
  await ask('PUT', '/from/k?tagging', {
    body: '<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>',
  });
  await until(async () =>
    expect(texts(await ask('GET', '/into/k?tagging'), 'Value')).toEqual(['b']),
  );
  await ask('DELETE', '/from/k');
  const all = await versionsOf('from');
  await until(async () => expect(await versionsOf('into')).toEqual(all.slice(0, 2)));

  const more = '<ExistingObjectReplication><Status>Enabled</Status></ExistingObjectReplication>';
  await configure('from', rule('into', { more }));
  await until(async () => expect(await versionsOf('into')).toEqual(all));
  expect((await ask('GET', `/into/k?versionId=${all[2]}`)).text).toBe('existing');
  expect((await ask('GET', '/into/k')).status).toBe(404);
  expect((await ask('PUT', '/from?versioning', { body: versioning('Suspended') })).code).toBe(
    'InvalidBucketState',
  );
  expect((await ask('DELETE', '/from?replication')).status).toBe(204);
  expect((await ask('GET', '/from?replication')).code).toBe(
    'ReplicationConfigurationNotFoundError',
  );
});

test('filters select, the higher priority decides, and replicas are not replicated again', async () => {
  await buckets(['east', 'west']);
  const tagged = '<And><Prefix>t/</Prefix><Tag><Key>a</Key><Value>b</Value></Tag></And>';
  await configure('west', rule('east'));
  await configure(
    'east',
    rule('west', { filter: '<Prefix>p/</Prefix>' }) +
      rule('west', { priority: 2, filter: '<Prefix>p/kept</Prefix>', markers: 'Disabled' }) +
      rule('west', { priority: 3, filter: tagged, markers: 'Disabled' }),
  );
  for (const name of ['other', 't/no', 'p/kept', 'p/gone'])
    await ask('PUT', `/east/${name}`, { body: name });
  for (const name of ['p/kept', 'p/gone']) await ask('DELETE', `/east/${name}`);
  await ask('PUT', '/east/t/yes', { body: 'x', headers: { 'x-amz-tagging': 'a=b' } });
  await until(async () => expect(await versionsOf('west')).toHaveLength(4));
  expect(texts(await ask('GET', '/west'), 'Key')).toEqual(['p/kept', 't/yes']);
  await until(async () => expect(await statusOf('/east/t/yes')).toBe('COMPLETED'));
  expect(await versionsOf('east')).toHaveLength(7);
});

test("another project's bucket takes replicas only while its policy allows them", async () => {
  await buckets(['ours']);
  await buckets(['theirs'], redKey);
  const rules = rule('theirs', { destination: '<Account>red</Account>' });
  const statement = {
    Effect: 'Allow',
    Principal: { AWS: 'arn:aws:iam::blue:root' },
    Action: 's3:Replicate*',
    Resource: 'arn:aws:s3:::theirs/*',
  };
  const allow = () =>
    ask('PUT', '/theirs?policy', {
      key: redKey,
      body: JSON.stringify({ Version: '2012-10-17', Statement: [statement] }),
    });
  expect((await configure('ours', rules)).code).toBe('AccessDenied');
  await allow();
  expect((await configure('ours', rule('theirs'))).text).toContain('Destination.Account');
  expect((await configure('ours', rules)).status).toBe(200);
  await ask('DELETE', '/theirs?policy', { key: redKey });
  await ask('PUT', '/ours/k', { body: 'x' });
  await until(async () => expect(await statusOf('/ours/k')).toBe('FAILED'));
  expect((await ask('GET', '/theirs/k', { key: redKey })).status).toBe(404);
  await allow();
  await until(async () => expect(await statusOf('/ours/k')).toBe('COMPLETED'));
  expect((await ask('GET', '/theirs/k', { key: redKey })).text).toBe('x');
});

test.each([
  ['must exist', rule('nowhere')],
  ['must have versioning', rule('unversioned')],
  ['same as the source', rule('source')],
  ['duplicate priority', rule('target') + rule('target', { markers: 'Disabled' })],
  ['Tag filter', rule('target', { filter: '<Tag><Key>a</Key></Tag>' })],
  ['only one of', rule('target', { filter: '<Prefix/><Tag><Key>a</Key></Tag>' })],
  ['Invalid bucket ARN', rule('../x')],
  ['may not replicate', rule('target').replace(':::', ':unnamed::')],
  [
    'not implemented',
    rule('target', { destination: '<Metrics><Status>Enabled</Status></Metrics>' }),
  ],
  ['has no Rule', ''],
])('refuses a configuration with "%s"', async (message, rules) => {
  await buckets(['source', 'target']);
  await ask('PUT', '/unversioned');
  expect((await configure('source', rules)).text).toContain(message);
  expect((await ask('GET', '/source?replication')).status).toBe(404);
});

const policyOf = (statement: object) =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Principal: { AWS: 'arn:aws:iam::blue:root' }, ...statement }],
  });

test.each([
  ['guarded', { Action: 's3:*', Resource: 'arn:aws:s3:::guarded/secret/*' }],
  ['guarded', { Action: 's3:GetObject', Resource: 'arn:aws:s3:::guarded/s?cret/a.txt' }],
  ['guarded', { Action: 's3:GetObject*', NotResource: 'arn:aws:s3:::guarded/public/*' }],
  [
    'guarded',
    {
      Action: 's3:GetObject',
      Resource: 'arn:aws:s3:::guarded/s*',
      Condition: { StringEquals: { 's3:ExistingObjectTag/class': 'secret' } },
    },
  ],
  ['mirror', { Action: 's3:ReplicateObject', Resource: 'arn:aws:s3:::mirror/secret/*' }],
])('refuses a prefix that overlaps a Deny in %s: %j', async (bucket, statement) => {
  await buckets(['guarded', 'mirror']);
  await ask('PUT', `/${bucket}?policy`, { body: policyOf({ Effect: 'Deny', ...statement }) });
  const statuses: number[] = [];
  for (const prefix of ['', 'sec', 'secret/a', 'public/']) {
    const filter = `<Prefix>${prefix}</Prefix>`;
    statuses.push((await configure('guarded', rule('mirror', { filter }))).status);
  }
  await ask('DELETE', `/${bucket}?policy`);
  expect(statuses).toEqual([403, 403, 403, 200]);
});

test("locks need the destination's permission, and its legal hold is never released", async () => {
  const headers = { 'x-amz-bucket-object-lock-enabled': 'true' };
  await ask('PUT', '/locked', { headers });
  await ask('PUT', '/vault', { headers, key: redKey });
  const allow = (...actions: string[]) =>
    ask('PUT', '/vault?policy', {
      key: redKey,
      body: policyOf({ Effect: 'Allow', Action: actions, Resource: 'arn:aws:s3:::vault/*' }),
    });
  const hold = async (path: string, status: string, key?: TestKey) => {
    const body = `<LegalHold><Status>${status}</Status></LegalHold>`;
    expect((await ask('PUT', `${path}?legal-hold`, { key, body })).status).toBe(200);
  };
  const lockOf = async (name: string, part: string) =>
    (await ask('HEAD', `/vault/${name}`, { key: redKey })).headers[`x-amz-object-lock-${part}`];
  const allAre = async (status: string) => {
    for (const name of ['held', 'retained'])
      await until(async () => expect(await statusOf(`/locked/${name}`)).toBe(status));
  };
  await allow('s3:Replicate*');
  await configure('locked', rule('vault', { destination: '<Account>red</Account>' }));
  for (const name of ['held', 'retained']) await ask('PUT', `/locked/${name}`, { body: 'x' });
  await allAre('COMPLETED');

  await hold('/vault/retained', 'ON', redKey);
  await hold('/locked/retained', 'OFF');
  await hold('/locked/held', 'ON');
  await ask('PUT', '/locked/retained?retention', {
    body: '<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>2099-01-01T00:00:00Z</RetainUntilDate></Retention>',
  });
  await allAre('FAILED');
  expect(await lockOf('retained', 'mode')).toBeUndefined();
  expect(await lockOf('held', 'legal-hold')).toBeUndefined();

  await allow('s3:Replicate*', 's3:PutObjectRetention', 's3:PutObjectLegalHold');
  await allAre('COMPLETED');
  expect(await lockOf('retained', 'mode')).toBe('COMPLIANCE');
  expect(await lockOf('retained', 'legal-hold')).toBe('ON');
  expect(await lockOf('held', 'legal-hold')).toBe('ON');
});

test('rules that a bucket had before it became internal replicate nothing', async () => {
  await buckets(['inner', 'plain', 'outer']);
  const { containers, objects } = world.objects;
  const open = (name: string) => containers.open('AUTH_blue', name);
  for (const name of ['inner', 'plain']) await configure(name, rule('outer'));
  await containers.makeInternal(await open('inner'));
  for (const name of ['inner', 'plain'])
    await objects.put({ container: await open(name), name, body: Buffer.from('x'), isOwner: true });
  await until(async () => expect(await statusOf('/plain/plain')).toBe('COMPLETED'));
  expect(texts(await ask('GET', '/outer'), 'Key')).toEqual(['plain']);
});
