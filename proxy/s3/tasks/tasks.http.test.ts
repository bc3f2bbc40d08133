/** Tasks over many objects, through the S3 listener's own pipeline. */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { Failure, seededRandom, systemClock } from '#common';
import { withCode } from '#common/testing/failures';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { parseObjectTask } from '#objects';
import type { Tables } from '#quorum';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import { objectTaskAdmin, type TaskOrder } from '../../admin/object-tasks.ts';
import type { Ended } from '../../exchange.ts';
import type { RequestRecorder } from '../../request-log/recorder.ts';
import {
  type S3TestServer,
  startS3TestServer,
  testAuthenticator,
} from '../testing/s3-test-server.ts';
import { type Call, send, texts } from '../testing/signed-client.ts';

let world: S3TestServer;
let admin: ReturnType<typeof objectTaskAdmin>;
let hasUser = true;
const logged: Ended[] = [];
/** Runs before each conditional write of a row, which it can delay. */
let beforeUpdate: ((key: string) => Promise<unknown> | undefined) | undefined;

beforeAll(async () => {
  const { tables, blobs } = createMemoryCluster(seededRandom(1), systemClock);
  const update: Tables['update'] = async (ref, ...rest) => {
    await beforeUpdate?.(ref.sort);
    return await tables.update(ref, ...rest);
  };
  const watched = new Proxy(tables, {
    get: (own, name) => (name === 'update' ? update : Reflect.get(own, name).bind(own)),
  });
  const requests = { add: (_: string, ended: Ended) => void logged.push(ended) };
  world = await startS3TestServer({
    store: { tables: watched, blobs },
    requests: requests as RequestRecorder,
    authenticator: {
      findUser: async (_, project) =>
        hasUser ? await testAuthenticator.validateToken(`token-${project}`) : undefined,
    },
  });
  admin = objectTaskAdmin(world.objects, testAuthenticator);
});
afterAll(() => world.close());
beforeEach(() => {
  [hasUser, beforeUpdate] = [true, undefined];
});

const requester = { token: 'token-blue', address: '192.0.2.7', isSecure: true, headers: {} };
const call = (method: string, path: string, more: Partial<Call> = {}) =>
  send(world, { method, path, ...more });
const keysIn = async (bucket: string) => texts(await call('GET', `/${bucket}`), 'Key');
const textAt = async (path: string) => (await call('GET', path)).text;
const tagged = (value: string) =>
  `<Tagging><TagSet><Tag><Key>k</Key><Value>${value}</Value></Tag></TagSet></Tagging>`;
const large = 'large '.repeat(20_000);

async function put(path: string, body = '', headers: Record<string, string> = {}) {
  const answer = await call('PUT', path, { body, headers });
  expect([answer.status, answer.text]).toEqual([200, '']);
}

async function bucketWith(bucket: string, keys: readonly string[], headers = {}) {
  await put(`/${bucket}`, '', headers);
  for (const key of keys) await put(`/${bucket}/${key}`, key);
}

const start = (container: string, order: TaskOrder) =>
  admin.start({ account: 'AUTH_blue', container }, { requester, ...order });
const ended = ({ id }: { id: string }) =>
  until(async () => {
    const task = (await admin.list(undefined)).find((one) => one.id === id);
    expect(task?.state).toMatch(/done|stopped|failed/);
    return task;
  });
const run = async (bucket: string, order: TaskOrder) => await ended(await start(bucket, order));
const folder = [{ key: 'a/', isFolder: true }];
const moving = (bucket: string, to = 'b/', action: 'copy' | 'move' = 'move'): TaskOrder => ({
  action,
  selection: folder,
  target: { bucket, from: 'a/', to },
});
const deny = (bucket: string, Action: string, keys: string, more = {}) =>
  call('PUT', `/${bucket}?policy`, {
    body: JSON.stringify({
      Statement: [
        {
          Effect: 'Deny',
          Principal: '*',
          Action,
          Resource: `arn:aws:s3:::${bucket}/${keys}`,
          ...more,
        },
      ],
    }),
  });

/** Runs `act` once, just before the task writes or deletes this key. */
function before(key: string, act: () => Promise<unknown>): void {
  beforeUpdate = (sort) => {
    if (sort !== key) return undefined;
    beforeUpdate = undefined;
    return act();
  };
}

async function swift(method: string, path: string, body?: string, headers = {}) {
  const answer = await fetch(`${world.swift}/AUTH_blue${path}`, {
    method,
    headers: { 'X-Auth-Token': 'token-blue', ...headers },
    ...(body !== undefined && { body }),
  });
  expect(answer.status).toBeLessThan(300);
  return await answer.text();
}

test('a move keeps the content, ETag, metadata, tags, parts and encryption', async () => {
  await bucketWith('kinds', ['a/']);
  const key = Buffer.alloc(32, 1);
  const own = 'x-amz-server-side-encryption-customer';
  const customer = {
    [`${own}-algorithm`]: 'AES256',
    [`${own}-key`]: key.toString('base64'),
    [`${own}-key-md5`]: createHash('md5').update(key).digest('base64'),
  };
  const fields = { 'x-amz-meta-team': 'x', 'x-amz-tagging': 'k=v', 'cache-control': 'no-cache' };
  await put('/kinds/a/small', 'small', fields);
  await put('/kinds/a/large', large, fields);
  await put('/kinds/a/sealed', large, { 'x-amz-server-side-encryption': 'AES256' });
  await put('/kinds/a/customer', large, customer);
  const [id] = texts(await call('POST', '/kinds/a/parts?uploads'), 'UploadId');
  const upload = `/kinds/a/parts?uploadId=${id}`;
  const { etag } = (await call('PUT', `${upload}&partNumber=1`, { body: large })).headers;
  const part = `<Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part>`;
  await call('POST', upload, {
    body: `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`,
  });
  const names = ['customer', 'large', 'parts', 'sealed', 'small'];
  const read = (at: string) =>
    Promise.all(
      names.map(async (name) => {
        const more = name === 'customer' ? { headers: customer } : {};
        const { status, text, headers } = await call('GET', `/kinds/${at}/${name}`, more);
        const lasting = Object.entries(headers).filter(([one]) => !/date|modified|-id/.test(one));
        return { status, text, headers: Object.fromEntries(lasting) };
      }),
    );
  const original = await read('a');
  logged.length = 0;
  expect(await run('kinds', moving('kinds'))).toMatchObject({ state: 'done', total: 6, done: 6 });
  const requests = logged.map(({ trace, exchange }) =>
    [trace.caller?.identity?.userName, exchange.peer?.remoteAddress, trace.operation].join(' '),
  );
  for (const operation of ['CopyObject', 'DeleteObject'])
    expect(requests.filter((one) => one === `blue 192.0.2.7 ${operation}`)).toHaveLength(6);
  expect(await keysIn('kinds')).toEqual(['', ...names].map((name) => `b/${name}`));
  expect(await read('b')).toEqual(original);
  expect(original.map(({ status }) => status)).toEqual(names.map(() => 200));
});

test('a taken key or a place inside the source changes nothing', async () => {
  await bucketWith('taken', ['a/', 'a/1', 'a/2', 'b/2']);
  await expect(start('taken', moving('taken', 'a/sub/'))).rejects.toThrow(
    withCode('target-in-source'),
  );
  expect(await run('taken', moving('taken'))).toMatchObject({
    ...{ state: 'failed', error: { code: 'TargetExists' } },
    problems: [{ key: 'b/2' }],
  });
  const missing = await run('taken', { action: 'delete', selection: [{ key: 'a' }] });
  expect(missing?.error?.code).toBe('NoSuchKey');
  expect(await keysIn('taken')).toEqual(['a/', 'a/1', 'a/2', 'b/2']);
});

test('a folder that moves up takes each object once', async () => {
  await bucketWith('upward', ['a/a/z', 'a/b']);
  await put('/upward/a/');
  expect(await run('upward', moving('upward', ''))).toMatchObject({ done: 3, left: 0 });
  expect(await keysIn('upward')).toEqual(['a/z', 'b']);
});

test("a client's write to a source or a target is kept", async () => {
  await bucketWith('raced', ['a/1']);
  before('a/1', () => put('/raced/a/1', 'new'));
  expect((await run('raced', moving('raced')))?.problems[0]?.code).toBe('SourceChanged');
  expect([await textAt('/raced/a/1'), await textAt('/raced/b/1')]).toEqual(['new', 'a/1']);
  before('c/1', () => put('/raced/c/1', 'other'));
  expect((await run('raced', moving('raced', 'c/')))?.problems[0]?.code).toBe('TargetExists');
  expect([await textAt('/raced/a/1'), await textAt('/raced/c/1')]).toEqual(['new', 'other']);
});

test('a move recognizes an earlier copy, and renews it if the tags have changed', async () => {
  await bucketWith('again', ['a/1', 'a/2']);
  for (const _ of [1, 2])
    expect(await run('again', moving('again', 'b/', 'copy'))).toMatchObject({ done: 2, left: 0 });
  await put('/again/a/2?tagging', tagged('v'));
  expect(await run('again', moving('again'))).toMatchObject({ done: 2, left: 0 });
  expect(await keysIn('again')).toEqual(['b/1', 'b/2']);
  expect(await textAt('/again/b/2?tagging')).toContain('<Key>k</Key>');
});

test('tags that are set between the copy and the deletion move too', async () => {
  await bucketWith('late-tags', ['a/1']);
  before('b/1', () => put('/late-tags/a/1?tagging', tagged('late')));
  expect(await run('late-tags', moving('late-tags'))).toMatchObject({ done: 1, left: 0 });
  expect(await keysIn('late-tags')).toEqual(['b/1']);
  expect(await textAt('/late-tags/b/1?tagging')).toContain('late');
});

test('a move onto an earlier copy keeps the ACL, which that copy lacks', async () => {
  await put('/copied');
  await put('/copied/a/1', 'one', { 'x-amz-acl': 'public-read' });
  await run('copied', moving('copied', 'b/', 'copy'));
  expect(await textAt('/copied/b/1?acl')).not.toContain('AllUsers');
  expect(await run('copied', moving('copied'))).toMatchObject({ done: 1 });
  expect(await textAt('/copied/b/1?acl')).toContain('AllUsers');
});

test('an earlier copy that a client has edited is neither replaced nor taken for its source', async () => {
  await bucketWith('edited', ['a/1', 'a/2']);
  await run('edited', moving('edited', 'b/', 'copy'));
  await put('/edited/a/1?tagging', tagged('source'));
  await put('/edited/b/1?tagging', tagged('copy'));
  await swift('POST', '/edited/b/2', undefined, { 'X-Delete-After': '1000' });
  await run('edited', moving('edited', 'b/', 'copy'));
  expect(await textAt('/edited/b/1?tagging')).toContain('copy');
  expect(await run('edited', moving('edited'))).toMatchObject({ state: 'failed', left: 2 });
  expect(await keysIn('edited')).toEqual(['a/1', 'a/2', 'b/1', 'b/2']);
});

test.each([
  ['gone', async () => (hasUser = false)],
  ['denied', () => deny('half-denied', 's3:DeleteObject', '*')],
])('a move that has begun ends in one place although its user is %s', async (name, revoke) => {
  const bucket = `half-${name}`;
  await bucketWith(bucket, ['a/1', 'a/2']);
  // The page ends between the copy of one object and its deletion, as it would by a crash.
  const outage = new Failure('unreachable', 'no-quorum', 'The devices do not answer');
  const interrupted = new Set<string>();
  beforeUpdate = async (key) => {
    if (!['a/1', 'b/2'].includes(key) || interrupted.has(key)) return;
    interrupted.add(key);
    await revoke();
    throw outage;
  };
  const { id } = await start(bucket, moving(bucket));
  await until(async () => (await admin.list(undefined)).some((one) => one.id === id && one.error));
  // The request joins the task, and ends its pause.
  await start(bucket, moving(bucket));
  expect(await ended({ id })).toMatchObject({ done: 1 });
  expect(await keysIn(bucket)).toEqual(['a/2', 'b/1']);
});

test('a policy against public ACLs also refuses a public object that moves', async () => {
  await bucketWith('closed', ['a/2']);
  await put('/closed/a/1', 'one', { 'x-amz-acl': 'public-read' });
  const Condition = { StringEquals: { 's3:x-amz-acl': 'public-read' } };
  await deny('closed', 's3:PutObject', 'b/*', { Condition });
  expect((await run('closed', moving('closed')))?.problems[0]?.code).toBe('AccessDenied');
  expect(await keysIn('closed')).toEqual(['a/1', 'b/2']);
});

test('a stopped move leaves each object in one place, and an equal request joins it', async () => {
  const names = Array.from({ length: 520 }, (_, at) => `${1000 + at}`);
  await put('/stopped');
  const container = await world.objects.containers.open('AUTH_blue', 'stopped');
  for (const name of names)
    await world.objects.objects.put({ container, name: `a/${name}`, body: Buffer.from(name) });
  const joined = Promise.withResolvers<string>();
  before('a/1000', async () => {
    const { id, started_at } = await start('stopped', moving('stopped'));
    await admin.stop(requester, id);
    joined.resolve(started_at);
  });
  const task = await run('stopped', moving('stopped'));
  expect(task).toMatchObject({ state: 'stopped', started_at: await joined.promise, total: 520 });
  const keys = await keysIn('stopped');
  expect(keys.map((key) => key.slice(2)).sort()).toEqual(names);
  expect(keys.filter((key) => key.startsWith('b/'))).toHaveLength(task?.done ?? -1);
  await run('stopped', moving('stopped'));
  expect(await keysIn('stopped')).toEqual(names.map((name) => `b/${name}`));
});

test("the user's present rights apply to each object, and the operator's to all", async () => {
  await bucketWith('rights', ['a/1', 'a/2']);
  await deny('rights', 's3:DeleteObject', 'a/2');
  expect(await run('rights', moving('rights'))).toMatchObject({
    problems: [{ key: 'a/2', code: 'AccessDenied' }],
  });
  expect(await keysIn('rights')).toEqual(['a/2', 'b/1']);
  for (const [action, keys] of [
    ['s3:GetObject', 'a/*'],
    ['s3:PutObject', 'b/*'],
  ] as const) {
    await deny('rights', action, keys);
    expect(await run('rights', moving('rights', 'b/', 'copy'))).toMatchObject({ done: 0, left: 1 });
  }
  hasUser = false;
  expect((await run('rights', moving('rights')))?.error?.code).toBe('RequesterGone');
  const path = { account: 'AUTH_blue', container: 'rights' };
  const { id } = await admin.start(path, moving('rights'));
  expect(await ended({ id })).toMatchObject({ done: 1, user_id: null });
  await expect(admin.stop(requester, id)).rejects.toThrow(withCode('task-missing'));
  expect(await admin.list({ ...requester, token: 'token-red' })).toEqual([]);
});

test('a quota limits a copy, and not a rename', async () => {
  await bucketWith('quota', ['a/1']);
  await swift('POST', '/quota', undefined, { 'X-Container-Meta-Quota-Bytes': '3' });
  const copy = await run('quota', moving('quota', 'b/', 'copy'));
  expect(copy?.problems[0]?.code).toBe('QuotaExceeded');
  expect(await run('quota', moving('quota'))).toMatchObject({ done: 1 });
});

test('a locked object moves with its lock, and its version stays', async () => {
  await bucketWith('locked', [], { 'x-amz-bucket-object-lock-enabled': 'true' });
  await put('/unlocked');
  const md5 = createHash('md5').update(large).digest('base64');
  await put('/locked/a/1', large, { 'x-amz-object-lock-legal-hold': 'ON', 'content-md5': md5 });
  expect((await run('locked', moving('unlocked')))?.problems[0]?.code).toBe('ObjectLocked');
  await run('locked', moving('locked'));
  const { text, headers } = await call('GET', '/locked/b/1');
  expect([text, headers['x-amz-object-lock-legal-hold']]).toEqual([large, 'ON']);
  expect(await keysIn('locked')).toEqual(['b/1']);
  const purge = await run('locked', { action: 'delete-bucket', selection: [] });
  expect(purge?.problems.map(({ key }) => key).sort()).toEqual(['a/1', 'b/1']);
});

test("a copy gets the destination's default encryption", async () => {
  await bucketWith('clear', ['a/1']);
  await put('/sealed');
  const rule = '<SSEAlgorithm>AES256</SSEAlgorithm>';
  await put(
    '/sealed?encryption',
    `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>${rule}</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>`,
  );
  await run('clear', moving('sealed'));
  const { text, headers } = await call('GET', '/sealed/b/1');
  expect([text, headers['x-amz-server-side-encryption']]).toEqual(['a/1', 'AES256']);
});

test("Swift's large objects and symlinks stay readable, and a copy is independent", async () => {
  await bucketWith('swift', ['a/seg/1', 'a/seg/2', 'outside']);
  const manifest = (...keys: string[]) =>
    JSON.stringify(keys.map((key) => ({ path: `/swift/${key}` })));
  await swift('PUT', '/swift/a/slo?multipart-manifest=put', manifest('a/seg/1', 'outside'));
  await swift('PUT', '/swift/a/dlo', '', { 'X-Object-Manifest': 'swift/a/seg/' });
  await swift('PUT', '/swift/a/link', '', { 'X-Symlink-Target': 'swift/a/seg/2' });
  const read = (at: string) =>
    Promise.all(['slo', 'dlo', 'link'].map((name) => swift('GET', `/swift/${at}/${name}`)));
  const original = await read('a');
  await run('swift', moving('swift', 'c/', 'copy'));
  await run('swift', moving('swift'));
  expect(await read('b')).toEqual(original);
  await run('swift', { action: 'delete', selection: [{ key: 'b/', isFolder: true }] });
  expect(await read('c')).toEqual(original);
  expect((await keysIn('swift')).filter((key) => !key.startsWith('c/'))).toEqual([]);
});

test('a bucket is deleted with its versions and uploads', async () => {
  await bucketWith('doomed', ['null']);
  const enabled = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  await put('/doomed?versioning', enabled);
  await put('/doomed/null', 'second');
  await call('DELETE', '/doomed/null');
  await call('POST', '/doomed/open?uploads');
  expect(await run('doomed', { action: 'delete-bucket', selection: [] })).toMatchObject({
    ...{ state: 'done', done: 4 },
  });
  expect((await call('HEAD', '/doomed')).status).toBe(404);
});

test('the stored task of version 1 is read whole', () => {
  const path = new URL('../../../objects/tasks/golden/object-task-1.json', import.meta.url);
  const text = readFileSync(path, 'utf8');
  expect(parseObjectTask(text)).toEqual(JSON.parse(text));
});
