/** SFTP over a real socket, with the client of ssh2, which sends exactly what it is told. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { promisify } from 'node:util';
import ssh2, { type AnyAuthMethod, type ConnectConfig, type SFTPWrapper } from 'ssh2';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { type Clock, seededRandom, systemClock, systemNet } from '#common';
import { accessKeyOfSshKey, parseSshKey } from '#common/crypto/ssh-keys';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import type { AccessKey } from '../authenticator.ts';
import { createIamUser, policyOf } from '../s3/testing/iam-client.ts';
import {
  blueKey,
  blueReader,
  redKey,
  type S3TestServer,
  startS3TestServer,
  testAuthenticator,
} from '../s3/testing/s3-test-server.ts';
import { type Call, send } from '../s3/testing/signed-client.ts';
import { memoryRequestLog } from '../testing/request-log.ts';
import { loginMsMax } from './connection.ts';
import { recheckMs } from './grant.ts';
import { loginsMax, type SftpServer } from './listener.ts';
import { statuses } from './refusal.ts';
import { sweepMs } from './serve-channel.ts';

const newKey = () => ssh2.utils.generateKeyPairSync('ecdsa', { bits: 256 });
const [hostKey, userKey] = [newKey(), newKey()];
const data = seededRandom(3).bytes(300_000);

let world: S3TestServer;
let server: SftpServer;
let requests: ReturnType<typeof memoryRequestLog>;
/** Replaces the test authenticator's answer. */
let keys: Map<string, AccessKey | undefined>;
let skippedMs: number;
let timers: Set<{ readonly delayMs: number; readonly run: () => void }>;

beforeEach(async () => {
  [keys, timers, requests, skippedMs] = [new Map(), new Set(), memoryRequestLog(), 0];
  const after: Clock['after'] = (delayMs, run) => {
    const [entry, timer] = [{ delayMs, run }, systemClock.after(delayMs, run)];
    timers.add(entry);
    return { cancel: () => void (timers.delete(entry) && timer.cancel()) };
  };
  world = await startS3TestServer({
    clock: Object.create(systemClock, {
      after: { value: after },
      monotonicMs: { value: () => systemClock.monotonicMs() + skippedMs },
    }),
    requests: requests.recorder,
    proxy: { authCacheMs: 0, objectBytesMax: 200_000 },
    authenticator: {
      s3Secret: (key) => (keys.has(key) ? keys.get(key) : testAuthenticator.s3Secret(key)),
    },
  });
  server = await world.listenSftp(systemNet, { host: '127.0.0.1', port: 0 }, () => hostKey.private);
  await s3('PUT', '/box');
});
afterEach(async () => {
  await server.close();
  await world.close();
});

const s3 = (method: string, path: string, more: Partial<Call> = {}) =>
  send(world, { method, path, ...more });
const fire = (ms: number) => {
  for (const { delayMs, run } of [...timers]) if (delayMs === ms) run();
};
const passwordOf = ({ accessKey = '', secret = '' } = {}) => ({
  username: accessKey,
  password: secret,
});
const status = (name: keyof typeof statuses) => expect.objectContaining({ code: statuses[name] });

async function logIn(login: ConnectConfig = passwordOf(blueKey)) {
  const client = new ssh2.Client();
  const closed = new Promise<void>((resolve) => client.once('close', resolve));
  onTestFinished(() => void client.destroy());
  const ready = once(client, 'ready');
  client.on('error', () => client.destroy());
  client.connect({ host: '127.0.0.1', port: server.port, ...login }).setNoDelay(true);
  await ready;
  const sftp = await promisify(client.sftp.bind(client))();
  const ask = <T = void>(name: keyof SFTPWrapper & string, ...args: unknown[]): Promise<T> =>
    promisify(Reflect.get(Object(sftp), name)).call(sftp, ...args);
  const write = (handle: Buffer, from: number, to: number) =>
    ask('write', handle, data, from, to - from, from);
  const names = async (path: string) =>
    (await ask<{ filename: string }[]>('readdir', path)).map(({ filename }) => filename).sort();
  const put = async (path: string, text: string) => {
    const handle = await ask<Buffer>('open', path, 'w');
    await ask('write', handle, Buffer.from(text), 0, text.length, 0);
    await ask('close', handle);
  };
  return { client, closed, ask, write, names, put };
}

test('reordered writes appear whole at the close, and reads may come in any order', async () => {
  const { ask, write } = await logIn();
  const handle = await ask<Buffer>('open', '/box/file', 'w');
  const order = [1, 0, 2, 5, 4, 3, 6, 9, 7, 8];
  await Promise.all(order.map((at) => write(handle, at * 30_000, (at + 1) * 30_000)));
  expect((await s3('HEAD', '/box/file')).status).toBe(404);
  expect(await ask('stat', '/box/file')).toMatchObject({ size: data.length });
  await ask('close', handle);
  expect((await s3('GET', '/box/file')).body.equals(data)).toBe(true);
  const [reading, copy] = [
    await ask<Buffer>('open', 'box/x/../file', 'r'),
    Buffer.alloc(data.length),
  ];
  for (const at of [9, ...order])
    await ask('read', reading, copy, at * 30_000, 30_000, at * 30_000);
  expect(copy.equals(data)).toBe(true);
  await ask('close', reading);
  const logged = (await requests.find()).filter(({ api }) => api === 'sftp');
  expect(logged).toMatchObject([
    { action: 'Login', key: blueKey.accessKey },
    { action: 'ListObjectsV2' },
    { action: 'PutObject', object: 'file', status: 200 },
    { action: 'GetObject', status: 200 },
  ]);
});

test('a file that is replaced while it is open is not mixed with its successor', async () => {
  const { ask, put } = await logIn();
  await s3('PUT', '/box/file', { body: data.subarray(0, 100_000) });
  const handle = await ask<Buffer>('open', '/box/file', 'r');
  await ask('read', handle, Buffer.alloc(10), 0, 10, 0);
  await put('/box/file', 'x'.repeat(20_000));
  skippedMs = 700_000;
  fire(sweepMs);
  await expect(ask('read', handle, Buffer.alloc(10), 0, 10, 10)).rejects.toThrow(status('failure'));
});

test('a lost connection, a hole and a change in place keep the previous file', async () => {
  await s3('PUT', '/box/file', { body: 'previous' });
  const { ask, write, client } = await logIn();
  const unsupported = status('unsupported');
  for (const flags of ['a', 'r+'])
    await expect(ask('open', '/box/file', flags)).rejects.toThrow(unsupported);
  await expect(ask('open', '/box/file', 'wx')).rejects.toThrow(status('failure'));
  await expect(ask('setstat', '/box/file', { size: 3 })).rejects.toThrow(unsupported);
  const { WRITE, CREAT, TRUNC } = ssh2.utils.sftp.OPEN_MODE;
  const change = async (flags: number, ...ranges: [number, number][]) => {
    const handle = await ask<Buffer>('open', '/box/file', WRITE | CREAT | flags);
    await Promise.allSettled(ranges.map(([from, to]) => write(handle, from, to)));
    await ask('close', handle);
  };
  await change(0);
  await expect(change(0, [0, 3])).rejects.toThrow(unsupported);
  await expect(change(0, [8, 20])).rejects.toThrow(unsupported);
  await expect(change(TRUNC, [0, 10], [20, 30])).rejects.toThrow(unsupported);
  await expect(change(TRUNC, [0, 10], [5, 30])).rejects.toThrow(unsupported);
  await write(await ask<Buffer>('open', '/box/file', 'w'), 0, 200_000);
  client.destroy();
  await server.close();
  expect((await s3('GET', '/box/file')).text).toBe('previous');
});

test('folders are made, listed, renamed and removed', async () => {
  const { ask, names, put } = await logIn();
  for (const path of ['/new', '/box/a +%', '/box/a +%/empty']) await ask('mkdir', path);
  await expect(ask('mkdir', '/box/a +%')).rejects.toThrow(status('failure'));
  await expect(put('/box/a +%', 'x')).rejects.toThrow(status('failure'));
  await put('/box/a +%/<ü>\n.part', 'text');
  await ask('setstat', '/box/a +%/<ü>\n.part', { mode: 0o600, atime: 1, mtime: 1 });
  await ask('rename', '/box/a +%/<ü>\n.part', '/box/a +%/<ü>\n');
  await expect(ask('rename', '/box/a +%', '/box/a +%/inside')).rejects.toThrow(status('failure'));
  await ask('rename', '/box/a +%', '/new/b');
  await s3('PUT', '/new/b//hidden', { body: 'x' });
  expect(await Promise.all(['.', '/box', '/new/b'].map(names))).toEqual([
    ['box', 'new'],
    [],
    ['<ü>\n', 'empty'],
  ]);
  expect(await ask('realpath', 'new/b/../../..')).toBe('/');
  await expect(ask('rmdir', '/new/b')).rejects.toThrow(status('failure'));
  await expect(ask('unlink', '/new/b/empty')).rejects.toThrow(status('failure'));
  await ask('rmdir', '/new/b/empty');
  await ask('rmdir', '/box');
  for (const path of ['/box', '/new/b/empty'])
    for (const what of ['stat', 'readdir', 'unlink'] as const)
      await expect(ask(what, path)).rejects.toThrow(status('missing'));
});

test('only posix-rename replaces a file, and not where a policy forbids overwriting', async () => {
  const { ask, put, names } = await logIn();
  for (const name of ['a', 'b', 'c']) await put(`/box/${name}`, name);
  await expect(ask('rename', '/box/a', '/box/b')).rejects.toThrow(status('failure'));
  await ask('ext_openssh_rename', '/box/a', '/box/b');
  const once = { Null: { 's3:if-none-match': 'true' } };
  const rule = {
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:PutObject',
    Resource: 'arn:aws:s3:::box/*',
  };
  expect(
    (await s3('PUT', '/box?policy', { body: policyOf({ ...rule, Condition: once }) })).code,
  ).toBeUndefined();
  await expect(ask('ext_openssh_rename', '/box/c', '/box/b')).rejects.toThrow(status('denied'));
  expect([await names('/box'), (await s3('GET', '/box/b')).text]).toEqual([['b', 'c'], 'a']);
});

test.each([
  ['rename', 'a', 'b'],
  ['rename', 'a', 'a'],
  ['ext_openssh_rename', 'a', 'old'],
] as const)('of two clients that %s a file to %s and %s, one succeeds', async (how, ...targets) => {
  const clients = await Promise.all([logIn(), logIn()]);
  const [{ put, names }] = clients;
  for (const name of ['job', 'old']) await put(`/box/${name}`, name);
  // Both clients have found the file before either changes anything.
  const { objects } = world.objects;
  const [update, both] = [objects.update.bind(objects), Promise.withResolvers<void>()];
  const spy = vi.spyOn(objects, 'update').mockImplementation(async (...args) => {
    if (spy.mock.calls.length === 2) both.resolve();
    return await both.promise.then(() => update(...args));
  });
  const results = await Promise.allSettled(
    clients.map(({ ask }, at) => ask(how, '/box/job', `/box/${targets[at]}`)),
  );
  const winners = targets.filter((_, at) => results[at]?.status === 'fulfilled');
  expect(winners).toHaveLength(1);
  expect(await names('/box')).toEqual([...new Set([...winners, 'old'])]);
  expect((await s3('GET', '/box/old')).text).toBe(winners[0] === 'old' ? 'job' : 'old');
  await clients[0].ask('rename', `/box/${winners[0]}`, '/box/done');
});

test('a folder rename that failed halfway can be repeated, but merges no other folder', async () => {
  const { ask, put, names } = await logIn();
  for (const name of ['from/a', 'from/b', 'from/c', 'other/d']) await put(`/box/${name}`, name);
  const rule = { Effect: 'Deny', Principal: '*', Action: 's3:DeleteObject' };
  await s3('PUT', '/box?policy', { body: policyOf({ ...rule, Resource: 'arn:aws:s3:::box/*/b' }) });
  await expect(ask('rename', '/box/from', '/box/to')).rejects.toThrow(status('denied'));
  expect(await names('/box/to')).toEqual(['a']);
  await s3('DELETE', '/box?policy');
  await expect(ask('rename', '/box/from', '/box/other')).rejects.toThrow(status('failure'));
  await ask('rename', '/box/from', '/box/to');
  expect(await names('/box')).toEqual(['other', 'to']);
  expect(await names('/box/to')).toEqual(['a', 'b', 'c']);
});

test('roles, projects, policies and quotas apply as in S3', async () => {
  await s3('PUT', '/other');
  await s3('PUT', '/box/home/file', { body: 'text' });
  const denied = status('denied');
  for (const key of [blueReader, redKey]) {
    const { ask, put } = await logIn(passwordOf(key));
    await expect(put('/box/new', 'x')).rejects.toThrow(denied);
    await expect(ask('rename', '/box/home/file', '/box/new')).rejects.toThrow(denied);
    await expect(ask('unlink', '/box/home/file')).rejects.toThrow(denied);
  }
  const Resource = ['arn:aws:s3:::box', 'arn:aws:s3:::box/*'];
  const { key } = await createIamUser(world, 'partner', {
    Effect: 'Allow',
    Action: 's3:*',
    Resource,
  });
  const { ask, put, names } = await logIn(passwordOf(key));
  expect(await names('/')).toEqual(['box']);
  await expect(ask('stat', '/other')).rejects.toThrow(denied);
  await expect(ask('rename', '/box/home/file', '/other/file')).rejects.toThrow(denied);
  await world.objects.accounts.update('AUTH_blue', () => ({ system: { 'quota-bytes': '10' } }));
  await expect(put('/box/large', 'x'.repeat(20))).rejects.toThrow(status('failure'));
  expect(await names('/box')).toEqual(['home']);
});

test('a new policy applies to open files', async () => {
  await s3('PUT', '/box/file', { body: 'previous' });
  const { ask, write } = await logIn();
  const [reading, writing] = await Promise.all(
    ['r', 'w'].map((flags) => ask<Buffer>('open', '/box/file', flags)),
  );
  const read = () => {
    skippedMs += recheckMs;
    return ask('read', reading, Buffer.alloc(1), 0, 1, 0);
  };
  await Promise.all([read(), write(writing as Buffer, 0, 10)]);
  const Action = ['s3:GetObject', 's3:PutObject'];
  const rule = { Effect: 'Deny', Principal: '*', Action, Resource: 'arn:aws:s3:::box/*' };
  await s3('PUT', '/box?policy', { body: policyOf(rule) });
  await expect(read()).rejects.toThrow(status('denied'));
  await expect(ask('close', writing)).rejects.toThrow(status('denied'));
  await s3('DELETE', '/box?policy');
  expect((await s3('GET', '/box/file')).text).toBe('previous');
});

test('buffers take spare memory and return it, and a session works without any', async () => {
  const { spare } = world.objects.internals.context.memoryBudget;
  const { ask, names, client } = await logIn();
  const transfer = async () => {
    const writing = await ask<Buffer>('open', '/box/file', 'w');
    const offsets = [0, 1, 2, 3, 4, 5].map((at) => at * data.length);
    await Promise.all(offsets.map((at) => ask('write', writing, data, 0, data.length, at)));
    await ask('close', writing);
    const [reading, copy] = [await ask<Buffer>('open', '/box/file', 'r'), Buffer.alloc(100)];
    for (const at of offsets.toReversed()) {
      await ask('read', reading, copy, 0, 100, at);
      expect(copy.equals(data.subarray(0, 100))).toBe(true);
    }
    await ask('opendir', '/box');
    expect(await names('/box')).toEqual(['file']);
  };
  const refusing = vi.spyOn(spare, 'tryTake').mockReturnValue(false);
  onTestFinished(() => refusing.mockRestore());
  await transfer();
  refusing.mockRestore();
  await transfer();
  expect(spare.heldBy('AUTH_blue')).toBeGreaterThanOrEqual(6 * 1024 ** 2);
  client.destroy();
  await until(() => spare.heldBy('AUTH_blue') === 0);
});

test('an SSH key needs its user and its private key, and ends its open upload when it stops', async () => {
  const accessKey = accessKeyOfSshKey((await parseSshKey(userKey.public)).digest, 'blue');
  await expect(parseSshKey(userKey.private)).rejects.toThrow(withCode('bad-ssh-key'));
  keys.set(accessKey, await testAuthenticator.s3Secret(blueKey.accessKey));
  // It has the user's public key, and signs with another.
  const forged = Object.assign(Object.create(ssh2.utils.parseKey(userKey.private)), {
    sign: (bytes: Buffer) => Reflect.apply(Reflect.get(hostParsed, 'sign'), hostParsed, [bytes]),
  });
  const forgery: AnyAuthMethod = { type: 'publickey', username: 'blue', key: forged };
  const offers = [forgery];
  const onlyOnce = () => offers.pop() ?? false;
  const hostParsed = ssh2.utils.parseKey(hostKey.private);
  for (const login of [
    { username: 'red', privateKey: userKey.private },
    { username: 'blue', privateKey: hostKey.private },
    { username: 'blue', authHandler: onlyOnce },
    passwordOf({ ...blueKey, secret: 'wrong' }),
  ] satisfies ConnectConfig[])
    await expect(logIn(login)).rejects.toMatchObject({ level: 'client-authentication' });
  await until(async () => (await requests.find()).filter((one) => one.status === 403).length === 4);
  const { ask, write, closed } = await logIn({ username: 'blue', privateKey: userKey.private });
  const handle = await ask<Buffer>('open', '/box/file', 'w');
  await write(handle, 0, 10);
  keys.set(accessKey, undefined);
  await expect(ask('close', handle)).rejects.toThrow(status('denied'));
  fire(recheckMs);
  await closed;
  expect((await s3('HEAD', '/box/file')).status).toBe(404);
});

test('connections that do not log in make room for others, and are closed in time', async () => {
  const sockets = Array.from({ length: loginsMax }, () => connect(server.port, '127.0.0.1'));
  await Promise.all(sockets.map((socket) => once(socket.resume(), 'data')));
  const { names } = await logIn();
  await until(() => sockets.filter(({ destroyed }) => destroyed).length === 1);
  fire(loginMsMax);
  await until(() => sockets.every(({ destroyed }) => destroyed));
  expect(await names('/')).toEqual(['box']);
});
