/**
 * Sixteen clients write one key through three members with default settings, at last while a member
 * is killed every few seconds. Prints how many requests were left without a definite answer.
 */
// @covers quorum/owners quorum/rows storage-node/accept-history.ts

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { TestCloud } from '../../support/cloud.ts';
import {
  overwrite,
  raceForLock,
  raiseCounter,
  type Send,
  together,
} from '../../support/key-races.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';
import { S3Client } from '../../support/s3-client.ts';

const clients = 16;
const load = { clients, count: 10_000 };
const versioning = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';

let cloud: TestCloud;
let members: LoopbackMember[];
let s3: S3Client[];
const memberOf = (client: number) => members[client % 3] ?? expect.unreachable();
const send: Send = (client, call) => (s3[client % 3] ?? expect.unreachable()).send(call);
const isWhole = async (member: LoopbackMember) => {
  const { healthy, ring } = await member.call('status');
  return healthy && ring.state === 'done';
};

beforeAll(async () => {
  cloud = await TestCloud.start('writers', '', ['--only', 'storage']);
  const first = new LoopbackMember(cloud);
  members = [first, await first.sibling('b'), await first.sibling('c')];
  const { token } = await first.call('member-invite');
  await Promise.all(members.slice(1).map((member) => member.join(token)));
  await until(() => isWhole(first));
  s3 = members.map((member) => new S3Client(member.url('s3'), cloud.info.s3, { pooled: true }));
  for (const path of ['/plain', '/versioned']) await send(0, { method: 'PUT', path });
  await send(0, { method: 'PUT', path: '/versioned?versioning', body: versioning });
});

afterAll(async () => {
  for (const client of s3) client.close();
  await Promise.all(members.map((member) => member.kill()));
  await cloud.remove();
});

test('no Swift PUT fails', async () => {
  const { username: name, password, project } = cloud.info.admin;
  const domain = { id: 'default' };
  const identity = { methods: ['password'], password: { user: { name, password, domain } } };
  const login = await fetch(memberOf(0).url('identity', '/v3/auth/tokens'), {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ auth: { identity, scope: { project: { name: project, domain } } } }),
  });
  const { token } = (await login.json()) as { token: { project: { id: string } } };
  const path = `/v1/AUTH_${token.project.id}/plain/swift`;
  const headers = { 'x-auth-token': login.headers.get('x-subject-token') ?? '' };
  const put = (client: number, body: string) =>
    fetch(memberOf(client).url('swift', path), { method: 'PUT', headers, body });
  expect(await overwrite(put, load)).toEqual({ 201: load.count });
});

describe.each(['plain', 'versioned'])('in a %s bucket', (bucket) => {
  test('no PUT fails', async () => {
    const put = (client: number, body: string) =>
      send(client, { method: 'PUT', path: `/${bucket}/key`, body });
    expect(await overwrite(put, load)).toEqual({ 200: load.count });
  });

  test('each of 1,000 races for a lock has one winner, whose object is stored', async () => {
    for (let race = 0; race < 1000; race++)
      expect(await raceForLock(send, `/${bucket}/lock${race}`, 6)).toEqual([
        ...[200, 412, 412, 412, 412, 412],
      ]);
  });

  /** Raises a counter until `isOver`. Returns its value, and the clients' answers by status. */
  async function count(name: string, isOver: (answers: number) => boolean) {
    const path = `/${bucket}/${name}`;
    await send(0, { method: 'PUT', path, body: '0' });
    const answers: Record<string, number> = {};
    let total = 0;
    await together(clients, async (client) => {
      while (!isOver(total)) {
        let isPutSent = false;
        const status = await raiseCounter((call) => {
          isPutSent = call.method === 'PUT';
          return send(client, call);
        }, path).catch(() => (isPutSent ? 'none' : undefined));
        if (status === undefined) await sleep(100);
        else answers[status] = (answers[status] ?? 0) + 1;
        total += 1;
      }
    });
    return { answers, value: Number((await send(0, { method: 'GET', path })).body) };
  }

  test('a counter equals the number of its successful PUTs', async () => {
    const { answers, value } = await count('counter', (total) => total >= 5000);
    expect(answers).toEqual({ 200: value, 412: expect.any(Number) });
  });

  test('while members are killed, it differs only by requests without an answer', async () => {
    let isOver = false;
    const killing = (async () => {
      for (let kill = 0; kill < 6; kill++) {
        await sleep(2000);
        await memberOf(kill).kill();
        await sleep(2000);
        await memberOf(kill).pileus('up');
        await until(async () => (await memberOf(kill).call('status')).healthy);
      }
    })().finally(() => {
      isOver = true;
    });
    const [{ answers, value }] = await Promise.all([count('killed', () => isOver), killing]);
    console.log(`${bucket}: the counter is ${value}, after ${JSON.stringify(answers)}`);
    const { 200: done = 0, 412: _, 503: failed = 0, none = 0, ...others } = answers;
    expect(others).toEqual({});
    expect(value).toBeGreaterThanOrEqual(done);
    expect(value).toBeLessThanOrEqual(done + failed + none);
  });
});
