/** Object Lock applies to both S3 and Swift. */

import { afterAll, beforeAll, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { fetch } from '#common/testing/http';
import { updateNamed } from '../../../objects/testing/update-named.ts';
import { type S3TestServer, startS3TestServer } from '../testing/s3-test-server.ts';
import { type Call, send, texts } from '../testing/signed-client.ts';
import { lockHeaders, untilSeconds } from './object-lock.ts';

let world: S3TestServer;
beforeAll(async () => {
  world = await startS3TestServer();
});
afterAll(() => world.close());

const s3 = (method: string, path: string, more: Partial<Call> = {}) =>
  send(world, { method, path, ...more });
async function swift(
  method: string,
  path: string,
  { headers = {}, body, project = 'blue' }: SwiftCall = {},
): Promise<number> {
  const token: Record<string, string> =
    project === '' ? {} : { 'x-auth-token': `token-${project}` };
  const answer = await fetch(`${world.swift}/AUTH_blue${path}`, {
    method,
    headers: { ...token, ...headers },
    ...(body === undefined ? {} : { body }),
  });
  await answer.arrayBuffer();
  return answer.status;
}
interface SwiftCall {
  readonly headers?: Record<string, string>;
  readonly body?: string;
  readonly project?: string;
}

const later = () => new Date(Date.now() + 86_400_000).toISOString();
const lock = () => ({
  'x-amz-object-lock-mode': 'COMPLIANCE',
  'x-amz-object-lock-retain-until-date': later(),
});

test('versioning of a bucket with object lock is not suspended by Swift', async () => {
  await s3('PUT', '/locked', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } });
  const off = { headers: { 'x-versions-enabled': 'false' } };
  expect(await swift('POST', '/locked', off)).toBe(409);
  expect(await swift('PUT', '/locked', off)).toBe(409);
  const put = await s3('PUT', '/locked/o', { body: 'kept', headers: lock() });
  expect(await swift('PUT', '/locked/o', { body: 'new' })).toBe(201);
  const version = put.headers['x-amz-version-id'];
  expect((await s3('GET', `/locked/o?versionId=${version}`)).text).toBe('kept');
  await s3('PUT', '/free');
  expect(await swift('POST', '/free', { headers: { 'x-versions-enabled': 'true' } })).toBe(204);
  expect(await swift('POST', '/free', off)).toBe(204);
});

test('a locked null version is not replaced where versioning was suspended before', async () => {
  await s3('PUT', '/was', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } });
  await updateNamed(world.objects, 'AUTH_blue', 'was', ({ system }) => ({
    system: { ...system, versioning: 'suspended' },
    isAdopted: true,
  }));
  expect((await s3('PUT', '/was/o', { body: 'kept', headers: lock() })).status).toBe(200);
  expect((await s3('PUT', '/was/o', { body: 'new' })).status).toBe(403);
  expect(await swift('PUT', '/was/o', { body: 'new' })).toBe(403);
  expect((await s3('DELETE', '/was/o')).status).toBe(403);
  expect((await s3('GET', '/was/o')).text).toBe('kept');
});

test("Swift uploads get the bucket's default retention", async () => {
  await s3('PUT', '/default', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } });
  const body = `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>
    <DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>`;
  expect((await s3('PUT', '/default?object-lock', { body })).status).toBe(200);
  expect(await swift('PUT', '/default/o', { body: 'x' })).toBe(201);
  const head = await s3('HEAD', '/default/o');
  expect(head.headers['x-amz-object-lock-mode']).toBe('COMPLIANCE');
  const version = head.headers['x-amz-version-id'];
  expect((await s3('DELETE', `/default/o?versionId=${version}`)).status).toBe(403);
});

test('changing governance mode to compliance requires the bypass permission', async () => {
  await s3('PUT', '/governed', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } });
  const until = later();
  const headers = { ...lock(), 'x-amz-object-lock-mode': 'GOVERNANCE' };
  await s3('PUT', '/governed/o', { body: 'x', headers });
  const body = (mode: string) =>
    `<Retention><Mode>${mode}</Mode><RetainUntilDate>${until.replace(/^\d+/, '2199')}</RetainUntilDate></Retention>`;
  const retain = (mode: string, more: Record<string, string> = {}) =>
    s3('PUT', '/governed/o?retention', { body: body(mode), headers: more });
  expect((await retain('GOVERNANCE')).status).toBe(200);
  expect((await retain('COMPLIANCE')).code).toBe('AccessDenied');
  const bypass = { 'x-amz-bypass-governance-retention': 'true' };
  expect((await retain('COMPLIANCE', bypass)).status).toBe(200);
  expect((await retain('GOVERNANCE', bypass)).code).toBe('AccessDenied');
});

test('a Swift POST does not turn a locked version into a manifest', async () => {
  await s3('PUT', '/posted', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } });
  const put = await s3('PUT', '/posted/ledger', { body: 'balance 100', headers: lock() });
  await s3('PUT', '/posted/other', { body: 'balance 0' });
  const headers = { 'x-object-manifest': 'posted/other' };
  expect(await swift('POST', '/posted/ledger', { headers })).toBe(403);
  const read = await s3('GET', `/posted/ledger?versionId=${put.headers['x-amz-version-id']}`);
  expect(read.text).toBe('balance 100');
  expect(read.headers['x-amz-object-lock-mode']).toBe('COMPLIANCE');
});

const configuration = (inner = '') =>
  `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>${inner}</ObjectLockConfiguration>`;

test('only a bucket that keeps all versions can get Object Lock', async () => {
  const enable = async (versioning: string) => {
    const body = `<VersioningConfiguration>${versioning}</VersioningConfiguration>`;
    await s3('PUT', '/late?versioning', { body });
    return (await s3('PUT', '/late?object-lock', { body: configuration() })).code;
  };
  await s3('PUT', '/late');
  await s3('PUT', '/late/o', { body: 'x' });
  for (const headers of [lock(), { 'x-amz-object-lock-legal-hold': 'ON' }])
    expect((await s3('PUT', '/late/o', { body: 'x', headers })).code).toBe('InvalidRequest');
  expect((await s3('GET', '/late/o?retention')).code).toBe('InvalidRequest');
  expect(await enable('<Status>Suspended</Status>')).toBe('InvalidBucketState');
  const enabled = '<Status>Enabled</Status>';
  expect(await enable(`${enabled}<ExcludeFolders>true</ExcludeFolders>`)).toBe(
    'InvalidBucketState',
  );
  expect(await enable(enabled)).toBeUndefined();
  expect((await s3('GET', '/late?object-lock')).text).not.toContain('Rule');
});

test('a default retention has one period, from a day to a century', async () => {
  await s3('PUT', '/periods', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } });
  for (const [period, code] of [
    ['', 'MalformedXML'],
    ['<Days>1</Days><Years>1</Years>', 'MalformedXML'],
    ['<Days>0</Days>', 'InvalidRetentionPeriod'],
    ['<Years>101</Years>', 'InvalidRetentionPeriod'],
    ['<Years>100</Years>', undefined],
  ]) {
    const rule = `<Rule><DefaultRetention><Mode>GOVERNANCE</Mode>${period}</DefaultRetention></Rule>`;
    expect((await s3('PUT', '/periods?object-lock', { body: configuration(rule) })).code).toBe(
      code,
    );
  }
});

test('a write with an incomplete or malformed lock is refused, and names the header', async () => {
  await s3('PUT', '/headers', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } });
  const [mode = '', until = ''] = Object.keys(lock());
  const hold = 'x-amz-object-lock-legal-hold';
  for (const [headers, name] of [
    [{ [mode]: 'COMPLIANCE' }, until],
    [{ [until]: later() }, mode],
    [{ ...lock(), [mode]: 'compliance' }, mode],
    [{ ...lock(), [until]: '2199-01-01' }, until],
    [{ ...lock(), [until]: '2001-01-01T00:00:00Z' }, until],
    [{ [hold]: 'on' }, hold],
  ] as const)
    expect(texts(await s3('PUT', '/headers/o', { headers }), 'ArgumentName')).toEqual([name]);
  for (const state of ['ON', 'OFF']) {
    await s3('PUT', '/headers/o', { headers: { [hold]: state } });
    expect((await s3('HEAD', '/headers/o')).headers[hold]).toBe(state);
  }
});

test('a retention must end after now, and only complete fields become headers', () => {
  const date = '2030-01-01T00:00:00Z';
  expect(() => untilSeconds(date, Date.parse(date))).toThrow(withCode('s3-invalid-argument'));
  expect(lockHeaders({ 'lock-mode': 'COMPLIANCE' })).toStrictEqual({});
  expect(lockHeaders({ 'lock-until': '1' })).toStrictEqual({});
});
