/** Notification rules, targets and event documents, over HTTP. */

import * as http from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { type S3TestServer, startS3TestServer } from '../testing/s3-test-server.ts';
import { type Call, send, texts } from '../testing/signed-client.ts';
import { parseTarget } from './targets/definition.ts';

interface Delivery {
  readonly path: string | undefined;
  readonly authorization: string | undefined;
  readonly Records: readonly [
    { eventName: string; s3: { bucket: { name: string }; object: { versionId?: string } } },
  ];
}

let world: S3TestServer;
const deliveries: Delivery[] = [];
const hook = http.createServer(async (request, response) => {
  const { url: path, headers } = request;
  if (path === '/down') return void response.writeHead(503).end();
  const document = (await json(request)) as Pick<Delivery, 'Records'>;
  deliveries.push({ path, authorization: headers.authorization, ...document });
  response.end();
});

beforeAll(async () => {
  await new Promise<void>((resolve) => hook.listen(0, '127.0.0.1', resolve));
  const host = `127.0.0.1:${(hook.address() as AddressInfo).port}`;
  const targets = [
    `basic=http://app:p%40ss@${host}/basic#projects=red+blue`,
    `PRIMARY=http://${host}/minio?a=b#token=a+b/c==&format=minio&projects=*`,
    `scheme=http://${host}/scheme#token=Splunk%20abc&projects=blue`,
    `down=http://${host}/down#projects=blue`,
    `ofAdmin=http://${host}/admin`,
    `ofRed=http://${host}/red#projects=red`,
  ];
  world = await startS3TestServer({
    s3: { notificationTargets: targets.join(', '), notificationsMax: 20 },
  });
});
afterAll(async () => {
  await world.close();
  hook.close();
});

const call = (method: string, path: string, more: Partial<Call> = {}) =>
  send(world, { method, path, ...more });

const rule = (arn: string, ...events: string[]) =>
  `<QueueConfiguration><Queue>${arn}</Queue>${events.map((event) => `<Event>s3:${event}</Event>`).join('')}</QueueConfiguration>`;

async function subscribe(bucket: string, rules: string) {
  await call('PUT', `/${bucket}`);
  const body = `<NotificationConfiguration>${rules}</NotificationConfiguration>`;
  return await call('PUT', `/${bucket}?notification`, { body });
}

const heard = (bucket: string, count: number) =>
  until(
    async () => deliveries.filter(({ Records }) => Records[0].s3.bucket.name === bucket),
    ({ length }) => length >= count,
  );
const namesOf = (all: readonly Delivery[]) => all.map(({ Records }) => Records[0].eventName).sort();
const tagging = '<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>';

test('webhooks get the credentials of their URL or their token, in the header only', async () => {
  const names = ['basic', 'PRIMARY', 'scheme'];
  await subscribe('signed', names.map((name) => rule(name, 'ObjectCreated:*')).join(''));
  await call('PUT', '/signed/a');
  const seen = (await heard('signed', 3)).map(({ path, authorization }) => [path, authorization]);
  expect(Object.fromEntries(seen)).toEqual({
    '/basic': `Basic ${btoa('app:p@ss')}`,
    '/minio?a=b': 'Bearer a+b/c==',
    '/scheme': 'Splunk abc',
  });
});

test.each([
  ['https://app:secret@host/?a=b', 'expected a URL'],
  ['hook=http://host/#secret', 'has an unknown option'],
  ['hook=http://host/#format=secret', 'unknown format'],
  ['hook=http://host/#timeout=secret', 'invalid timeout'],
  ['hook=http://app:secret@host/#token=secret', 'cannot have a token'],
  ['hook=http://host/#token=secret%0Aline', 'invalid token'],
])('the target %s is refused without its secret', (setting, cause) => {
  expect(() => parseTarget(setting)).toThrow(withCode('bad-input', cause));
  expect(() => parseTarget(setting)).not.toThrow('secret');
});

test("the default rule of `mc event add` gets events in MinIO's format", async () => {
  const events = ['ObjectCreated:*', 'ObjectRemoved:*', 'ObjectAccessed:*'];
  const added = rule('arn:minio:sqs::PRIMARY:webhook', ...events);
  expect((await subscribe('media', added)).status).toBe(200);
  const shown = await call('GET', '/media?notification');
  expect(texts(shown, 'Event')).toEqual(events.map((event) => `s3:${event}`));
  const again = added.replace('<Queue>', `<Id>${texts(shown, 'Id')}</Id><Queue>`) + added;
  expect((await subscribe('media', again)).text).toContain('overlapping prefixes');
  const headers = { 'content-type': 'image/png', 'x-amz-meta-taken-by': 'me' };
  const put = await call('PUT', '/media/a/b%20c', { body: '1', headers });
  expect((await heard('media', 1))[0]).toMatchObject({
    EventName: 's3:ObjectCreated:Put',
    Key: 'media/a/b c',
    Records: [
      {
        eventSource: 'minio:s3',
        responseElements: { 'x-amz-id-2': put.headers['x-amz-id-2'] },
        s3: { object: { key: 'a%2Fb+c', size: 1, userMetadata: { 'X-Amz-Meta-Taken-By': 'me' } } },
      },
    ],
  });
  await call('PUT', '/media/a/b%20c?tagging', { body: tagging });
  for (const method of ['GET', 'HEAD', 'DELETE']) await call(method, '/media/a/b%20c');
  expect(namesOf(await heard('media', 5))).toEqual([
    's3:ObjectAccessed:Get',
    's3:ObjectAccessed:Head',
    's3:ObjectCreated:Put',
    's3:ObjectCreated:PutTagging',
    's3:ObjectRemoved:Delete',
  ]);
  // Release 0.3 must be able to parse the stored rule.
  const { system } = await world.objects.containers.open('AUTH_blue', 'media');
  expect(system['s3-notification']).not.toContain('<Event>s3:ObjectAccessed');
});

test.each([
  [rule('arn:aws:sqs:::ofAdmin', 'ObjectCreated:*'), 'ofAdmin names no target of this project'],
  [rule('arn:aws:sqs:::ofRed', 'ObjectCreated:*'), 'ofRed names no target of this project'],
  [rule('arn:minio:sqs::nobody:webhook', 'ObjectCreated:*'), 'nobody:webhook names no target'],
  [rule('basic', 'Replication:*'), 'not supported for notifications: s3:Replication:*'],
  [rule('basic', 'ObjectCreated:PutTagging'), 'format=minio'],
])('a rule that would never fire is refused: %#', async (rules, cause) => {
  expect((await subscribe('refused', rules)).text).toContain(cause);
});

test('events name the version, and removing a delete marker is a deletion', async () => {
  await subscribe('history', rule('basic', 'ObjectRemoved:*', 'ObjectTagging:*', 'ObjectAcl:Put'));
  const body = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  await call('PUT', '/history?versioning', { body });
  const version = (await call('PUT', '/history/a')).headers['x-amz-version-id'];
  await call('PUT', '/history/a?tagging', { body: tagging });
  await call('PUT', '/history/a?acl', { headers: { 'x-amz-acl': 'private' } });
  const marker = (await call('DELETE', '/history/a')).headers['x-amz-version-id'];
  const victim = `<Delete><Object><Key>a</Key><VersionId>${marker}</VersionId></Object></Delete>`;
  await call('POST', '/history?delete', { body: victim });
  const records = (await heard('history', 4)).map(({ Records }) => Records[0]);
  const versions = records.map(({ eventName, s3 }) => [eventName, s3.object.versionId]);
  expect(Object.fromEntries(versions)).toEqual({
    'ObjectTagging:Put': version,
    'ObjectAcl:Put': version,
    'ObjectRemoved:DeleteMarkerCreated': marker,
    'ObjectRemoved:Delete': marker,
  });
});

const swift = (method: string, path: string) =>
  fetch(`${world.swift}/AUTH_blue/${path}`, { method, headers: { 'x-auth-token': 'token-blue' } });

test('uploads and deletions through Swift are notified', async () => {
  await subscribe('both', rule('basic', 'ObjectCreated:*', 'ObjectRemoved:*'));
  for (const method of ['PUT', 'DELETE']) await swift(method, 'both/a');
  expect(namesOf(await heard('both', 2))).toEqual(['ObjectCreated:Put', 'ObjectRemoved:Delete']);
});

test('at the bound, a write gets 503 and stores nothing', async () => {
  await subscribe('stuck', rule('down', 'ObjectCreated:*'));
  for (let count = 0; count < 20; count++) await call('PUT', `/stuck/${count}`);
  const refused = await call('PUT', '/stuck/more');
  expect([refused.code, refused.text]).toEqual([
    'SlowDown',
    expect.stringContaining('target down'),
  ]);
  expect((await swift('PUT', 'stuck/more')).status).toBe(503);
  expect((await call('HEAD', '/stuck/more')).status).toBe(404);
});
