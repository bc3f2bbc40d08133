/** One cloud grows to three members on the loopback. The tests run in order. */
// @covers membership/members membership/record server/member failover
// @slow

import * as fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withCode, withMessage } from '#common/testing/failures';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { loadMap } from '#membership/cluster-map';
import { NbdClient, withNbd } from '../../bench/nbd-client.ts';
import { TestCloud } from '../support/cloud.ts';
import { overwrite, raceForLock, type Send } from '../support/key-races.ts';
import { LoopbackMember } from '../support/loopback-member.ts';
import type { S3Keys } from '../support/s3-client.ts';
import { amazonS3, readObject } from './amazon-sdk.ts';
import { CredentialMaker, password as userPassword } from './credential-kinds.ts';
import { bytesOf, md5, mib } from './test-data.ts';

let cloud: TestCloud;
let a: LoopbackMember;
let b: LoopbackMember;
let c: LoopbackMember;
let written = 0;
let revokedKeys: S3Keys;
/** Written while the third member is down. */
const missed = bytesOf(mib);
const missedObject = { Bucket: 'papers', Key: 'missed' };

beforeAll(async () => {
  const settings = 'cloud: {partPower: 4, memberTimeoutMs: 60000}\nreplicator: {settleMs: 50}';
  cloud = await TestCloud.start('members', settings, ['--only', 'storage']);
  a = new LoopbackMember(cloud);
  [b, c] = [await a.sibling('b'), await a.sibling('c')];
});

afterAll(async () => {
  await Promise.all([a, b, c].map((member) => member.kill()));
  await cloud.remove();
});

function logIn(member: LoopbackMember): Promise<Response> {
  const { username: name, password, project } = cloud.info.admin;
  const domain = { id: 'default' };
  const identity = { methods: ['password'], password: { user: { name, password, domain } } };
  return fetch(member.url('identity', '/v3/auth/tokens'), {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ auth: { identity, scope: { project: { name: project, domain } } } }),
  });
}

test('two machines join at once, and no request to the first fails', async () => {
  const { s3 } = cloud.info;
  await a.s3(s3, { method: 'PUT', path: '/papers' });
  const statuses = new Set<number>();
  let isJoining = true;
  const repeat = async (request: () => Promise<{ status: number }>) => {
    for (; isJoining; await sleep(100)) statuses.add((await request()).status);
  };
  const put = (at: number) => a.s3(s3, { method: 'PUT', path: `/papers/${at}`, body: `${at}` });
  const load = Promise.all([repeat(() => put(written++)), repeat(() => logIn(a))]);
  const { token } = await a.call('member-invite');
  await Promise.all([b.join(token), c.join(token)]).finally(() => {
    isJoining = false;
  });
  await load;
  expect([...statuses].sort()).toEqual([200, 201]);
  expect(new Set((await b.call('node-list')).map(({ name }) => name)).size).toBe(3);
  const ring = loadMap(c.folder)?.ring;
  for (let partition = 0; partition < (ring?.partitionCount ?? 1); partition++)
    expect(new Set(ring?.primaries(partition).map(({ zone }) => zone)).size).toBe(3);
  await expect((await a.sibling('d')).join(token)).rejects.toThrow(withMessage('used up'));
});

test('a member serves the APIs and the dashboard, and its catalog names it', async () => {
  const catalog = await (await logIn(b)).text();
  expect(catalog).toContain(b.url('identity', '/object-store'));
  expect(catalog).not.toContain(a.url('identity'));
  expect((await fetch(c.url('dashboard', '/session'))).headers.has('content-security-policy')).toBe(
    true,
  );
  expect(c.read('openrc')).toContain(c.url('identity'));
});

test('any member finds the reason why another refused a request', async () => {
  const refused = await fetch(`${b.url('s3')}/papers`, { method: 'HEAD' });
  const id = refused.headers.get('x-amz-request-id') ?? '';
  expect(await until(() => c.call('refusal-show', { id }))).toMatchObject({
    machine: expect.any(String),
    caller: 'an anonymous caller',
    action: 's3:ListBucket',
  });
  await expect(a.call('refusal-show', { id: 'none' })).rejects.toThrow(
    withCode('refusal-missing', /replaced it$/),
  );
  const logged = await c.pileus('requests', '--id', id, '--json');
  expect(logged).toMatch(new RegExp(`"id":"${id}".*"status":403.*"machine":"[^"]`));
  expect(await a.pileus('requests', '--refused', '--since', '1h')).toContain(id);
  expect(await b.pileus('logs', 'refusals', '--grep', id)).toContain('s3:ListBucket');
  expect((await a.call('request-stats')).silent).toEqual([]);
  const question = { container: 'papers', user: 'admin', action: 's3:GetObject' };
  expect((await c.call('access-show', question)).allowed).toBe(true);
});

test('all members refuse a suspended key of either kind at once, and its sessions', async () => {
  const own = await a.call('user-key-create', { name: 'admin' });
  const { s3: ofIam } = await a.call('user-iam-create', { name: 'app', container: 'papers' });
  for (const keys of [own, ofIam ?? expect.unreachable()]) {
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    const body = 'Action=GetSessionToken&Version=2011-06-15';
    const issued = String((await b.s3(keys, { method: 'POST', path: '/', headers, body })).body);
    const field = (name: string) => new RegExp(`<${name}>([^<]+)`).exec(issued)?.[1] ?? '';
    const session = { access_key: field('AccessKeyId'), secret_key: field('SecretAccessKey') };
    const read = { method: 'GET', path: '/papers/0' };
    const inSession = { ...read, headers: { 'x-amz-security-token': field('SessionToken') } };
    const statuses = async () => {
      const answers = [a, b, c].flatMap((one) => [one.s3(keys, read), one.s3(session, inSession)]);
      return [...new Set((await Promise.all(answers)).map(({ status }) => status))];
    };
    expect(await statuses()).toEqual([200]);
    await c.call('user-key-suspend', { key: keys.access_key });
    expect(await statuses()).toEqual([403]);
    await b.call('user-key-resume', { key: keys.access_key });
    expect(await statuses()).toEqual([200]);
  }
  const unknown = a.call('user-key-suspend', { key: 'none' });
  await expect(unknown).rejects.toThrow(withCode('key-missing'));
});

test("a disabled user's open NBD connections end on all members within 2 s", async () => {
  const fields = { name: 'kvm', project: 'kvm', password: userPassword, role: 'member' };
  const { id: userId, project_id: projectId } = await a.call('user-create', fields);
  const maker = new CredentialMaker(cloud.info, { userId, projectId });
  const login = await maker.logIn({ userId, projectId });
  const uris: string[] = [];
  for (const member of [a, b, c]) {
    const path = `/volume/v3/volumes/${await maker.volume(login)}/exports`;
    const { uri } = (await maker.must(login, 'POST', path, { export: {} })).export.connection;
    uris.push(uri.replace(/:\d+\//, `:${new URL(member.url('nbd')).port}/`));
  }
  const disks = await Promise.all(uris.map((uri) => NbdClient.connect(uri)));
  const block = bytesOf(512);
  for (const disk of disks) await disk.write(0, block);
  await b.call('user-disable', { name: userId });
  await sleep(2_000);
  for (const disk of disks)
    await expect(disk.write(0, block)).rejects.toThrow(/closed|ECONNRESET|EPIPE/);
  for (const uri of uris) await expect(NbdClient.connect(uri)).rejects.toThrow('was refused');
  await c.call('user-enable', { name: userId });
  for (const uri of uris)
    expect(md5(await until(() => withNbd(uri, (disk) => disk.read(0, 512))))).toBe(md5(block));
});

test('a command sends its file to the controller, and the created key reaches all members', async () => {
  const file = b.folder.path('..', 'disk.raw');
  fs.writeFileSync(file, Buffer.alloc(1024 * 1024, 7));
  expect((await b.call('volume-create', { name: 'disk', file, encrypt: 'later' })).size).toBe(
    1024 * 1024,
  );
  expect(c.read('secrets/volume-key-later')).toMatch(/^[0-9a-f]{64}/);
});

test('a member that is not the controller backs up a volume to a folder of its own', async () => {
  const folder = b.folder.path('..', 'backups');
  await b.call('volume-backup', { volume: 'disk', folder, passphrase: 'some words' });
  expect(await b.call('volume-backup-verify', { folder })).toEqual([
    { backup: expect.any(String), readBytes: mib, comparedBytes: mib },
  ]);
});

test('concurrent writers of one key through all members get exact answers', async () => {
  const send: Send = (client, call) => ([a, b, c][client % 3] ?? a).s3(cloud.info.s3, call);
  await send(0, { method: 'PUT', path: '/races' });
  const put = (client: number, body: string) =>
    send(client, { method: 'PUT', path: '/races/key', body });
  expect(await overwrite(put, { clients: 6, count: 60 })).toEqual({ 200: 60 });
  for (let race = 0; race < 20; race++)
    expect(await raceForLock(send, `/races/lock${race}`, 3)).toEqual([200, 412, 412]);
});

test('concurrent uploads through all members stay within a quota', async () => {
  const { url, token } = await cloud.session();
  const headers = { 'x-auth-token': token, 'x-container-meta-quota-bytes': '3000' };
  expect((await fetch(`${url}/limited`, { method: 'PUT', headers })).status).toBe(201);
  const put = async (member: LoopbackMember, at: number) => {
    const request = { method: 'PUT', path: `/limited/${at}`, body: bytesOf(1_000) };
    return (await member.s3(cloud.info.s3, request)).status;
  };
  const statuses = await Promise.all([a, b, c, a, b, c, a, b, c].map(put));
  expect(new Set(statuses)).toEqual(new Set([200, 403]));
  expect(statuses.filter((status) => status === 200).length).toBeLessThanOrEqual(3);
});

test('with one member killed, objects and volumes are written, and a key is revoked', async () => {
  const user = { project: 'p', name: 'u', password: 'a long password', role: 'member', s3: true };
  const { id, s3: keys = cloud.info.s3 } = await b.call('user-create', user);
  revokedKeys = keys;
  expect((await c.s3(keys, { method: 'GET', path: '/' })).status).toBe(200);
  const { token } = await cloud.session();
  const { uri, addresses } = await a.call('volume-export', { volume: 'disk' });
  expect(new Set(addresses).size).toBe(3);
  expect(addresses).toContain(new URL(uri).host);
  await withNbd(uri, async (disk) => {
    await disk.write(0, missed.subarray(0, 4096));
    await c.kill();
    await disk.write(4096, missed.subarray(4096));
    await disk.flush();
    expect(md5(await disk.read(0, mib))).toBe(md5(missed));
  });
  await amazonS3(b.url('s3'), cloud.info.s3).putObject({ ...missedObject, Body: missed });
  const deletion = { method: 'DELETE', headers: { 'x-auth-token': token } };
  expect((await fetch(b.url('identity', `/v3/users/${id}`), deletion)).status).toBe(204);
});

test('without the controller, the member that was down refuses the revoked key and serves all objects', async () => {
  await a.kill();
  const health = async () => (await fetch(b.url('admin', '/health'))).status;
  await until(async () => expect(await health()).toBe(503));
  await c.pileus('up');
  expect((await c.s3(revokedKeys, { method: 'GET', path: '/' })).status).toBe(403);
  await until(async () => expect(await health()).toBe(200));
  for (let at = 0; at < written; at++)
    expect(`${(await c.s3(cloud.info.s3, { method: 'GET', path: `/papers/${at}` })).body}`).toBe(
      `${at}`,
    );
  const served = await readObject(amazonS3(c.url('s3'), cloud.info.s3), missedObject);
  expect(md5(served)).toBe(md5(missed));
  const headers = { 'x-auth-user': 'admin:admin', 'x-auth-key': cloud.info.admin.password };
  expect((await fetch(b.url('swift', '/auth/v1.0'), { headers })).status).toBe(200);
});
