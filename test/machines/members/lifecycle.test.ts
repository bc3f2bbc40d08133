/** Interrupted joins, faults, replacement and removal of members. The tests run in order. */
// @covers membership/members
// @needs root namespaces procps nftables

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from 'vitest';
import { assert, systemClock as clock, systemRandom as random, sumOf } from '#common';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import type { CloudInfo } from '#core/control/calls/call-results';
import { dataFolder } from '#membership/folder/data-folder';
import { findPair, isRenewalDue } from '#membership/tls/certificates';
import { call } from '#server/operator/client';
import { renewCertificate } from '#wire';
import { launcher } from '../../support/cloud.ts';
import { TestMachines } from '../../support/machines/test-machines.ts';
import { type S3Call, S3Client } from '../../support/s3-client.ts';

let machines: TestMachines;
let info: CloudInfo;
let cookie = '';
const bodies = Array.from({ length: 20 }, (_, at) => random.bytes(1 + at * 5_000));
const m = (number: number) => machines.get(`m${number}`);
const folder = (number: number) => dataFolder(m(number).data);
const invite = async (at: number) => ` join ${(await call(folder(at), 'member-invite')).token}`;
const settled = (at: number) =>
  until(
    () => m(at).status(),
    ({ healthy, ring }) => healthy && ring.state === 'done',
  );

/** The steps of a join are milliseconds apart, so `until` would notice one too late. */
async function creationOf(path: string): Promise<void> {
  if (fs.existsSync(path)) return;
  await new Promise<void>((resolve) =>
    fs.watchFile(path, { interval: 5 }, () => fs.existsSync(path) && resolve()),
  );
  fs.unwatchFile(path);
}

function s3(at: number, request: S3Call) {
  const client = new S3Client(`http://${m(at).address}:8081`, info.s3);
  return client.send(request).finally(() => client.close());
}

async function expectObjects(at: number): Promise<void> {
  for (const [key, body] of bodies.entries())
    expect((await s3(at, { method: 'GET', path: `/papers/${key}` })).body.equals(body)).toBe(true);
}

function session(at: number, init: RequestInit = {}): Promise<Response> {
  const headers = { cookie, 'x-pileus-dashboard': 'active', 'content-type': 'application/json' };
  return fetch(`http://${m(at).address}:8083/session`, { ...init, headers });
}

beforeAll(async () => {
  machines = await TestMachines.start('members', { count: 4 });
  m(1).writeSettings({ cloud: { partPower: 6 } });
  const up = ['up', '--json', '--only', 'storage', '--host', m(1).address, ...m(1).deviceOptions];
  info = JSON.parse(await m(1).pileus(up));
  await s3(1, { method: 'PUT', path: '/papers' });
  for (const [key, body] of bodies.entries())
    await s3(1, { method: 'PUT', path: `/papers/${key}`, body });
});
beforeEach(() => onTestFailed(() => console.log(`Logs: ${machines.keepLogs()}`)));
afterAll(() => machines.remove());

test('a join that loses power at each of its steps can be repeated with the same token', async () => {
  const invitation = await invite(1);
  for (const path of ['member-id', 'secrets/salt', 'pileus.json', 'state/identity.version']) {
    const joining = Promise.allSettled([machines.join(m(2), invitation)]);
    await creationOf(folder(2).path(path));
    await m(2).powerOff();
    await joining;
    await m(2).powerOn();
  }
  await Promise.all([2, 3].map((at) => machines.join(m(at), invitation)));
  expect((await settled(3)).devices).toHaveLength(6);
  await expectObjects(2);
});

test('a member that is cut off one way stops serving, and the others continue', async () => {
  const health = async (at: number) =>
    (await fetch(`http://${m(at).address}:8089/health/serving`)).status;
  await m(3).cut('inbound', [m(1), m(2)]);
  await until(async () => expect(await health(3)).toBe(503));
  expect([await health(1), await health(2)]).toEqual([200, 200]);
  await call(folder(2), 'user-create', {
    project: 'p',
    name: 'u',
    password: 'a long one',
    role: 'member',
  });
  await m(3).heal();
  await until(
    () => health(3),
    (status) => status === 200,
  );
});

test('an edit on any member reaches the others', async () => {
  fs.writeFileSync(folder(3).path('policy.yaml'), '{}\n');
  await until(async () => fs.existsSync(folder(2).path('policy.yaml')), Boolean);
});

test('a storage node renews its certificate', async () => {
  const { token } = await call(folder(2), 'node-add', { name: 'shelf', zone: 9, region: 2 });
  await m(4).pileus(['join', token]);
  const [ca, own] = [findPair(folder(1), 'authority'), findPair(folder(4), 'shelf')];
  assert(ca !== undefined && own !== undefined, 'both have certificates');
  const path = folder(4).path('secrets', 'shelf.pem');
  fs.writeFileSync(
    path,
    await renewCertificate(own.certificate, { authority: ca, clock, random, validDays: 9 }),
  );
  await m(4).sh(
    `setsid ${launcher} run storage --config ${join(m(4).data, 'node.yaml')} >/dev/null 2>&1 &`,
  );
  await until(
    async () => isRenewalDue(fs.readFileSync(path, 'utf8'), clock),
    (due) => !due,
  );
  const plan = await call(folder(3), 'ring-plan', { weights: {}, remove: [] });
  const share = sumOf(plan.devices.map((one) => (one.region === 2 ? one.share_after : 0)));
  expect(share, 'the new region gets a replica of each partition').toBeCloseTo(1 / 3, 6);
  expect(plan.replicas_moved).toBeLessThanOrEqual(1.2 * plan.partitions);
});

test('the controller is lost with its disks: tokens, sessions and the storage node follow its successor', async () => {
  const { username: user, password } = info.admin;
  const loggedIn = await session(3, {
    method: 'POST',
    body: JSON.stringify({ username: user, password }),
  });
  expect(loggedIn.ok).toBe(true);
  cookie = loggedIn.headers.get('set-cookie')?.split(';')[0] ?? '';
  const { token } = await call(folder(1), 'member-invite', { host: m(3).address });
  await m(1).powerOff();
  m(1).wipe();
  await until(
    () => m(3).status(),
    ({ machines }) => machines.some(({ name, state }) => name === 'm1' && state === 'down'),
  );
  const held = session(3);
  await expectObjects(3);
  expect(await (await held).text()).toContain(user);
  await until(
    () => call(folder(3), 'node-list'),
    (nodes) => nodes.some(({ name, joined }) => name === 'shelf' && joined),
  );
  await m(1).powerOn();
  await expect(machines.join(m(1), ` join ${token}`)).rejects.toThrow('node remove m1');
  await m(3).pileus(['node', 'remove', 'm1', '--keep-secrets']);
  await machines.join(m(1), ` join ${token}`);
  expect((await settled(1)).devices.map(({ name }) => name)).not.toContain('d1');
  await expectObjects(1);
});

test('a member adds a disk, and then removes itself', async () => {
  const { device } = await call(folder(3), 'ring-add-device');
  expect((await m(2).status()).devices.find(({ name }) => name === device)).toMatchObject({
    node: 'm3',
    state: 'ok',
  });
  await expect(m(3).pileus(['node', 'remove', 'm3'])).rejects.toThrow('the loss of a machine');
  await m(3).pileus(['node', 'remove', 'm3', '--force', '--keep-secrets']);
  await m(3).powerOff();
  await settled(2);
  await expectObjects(1);
  await expect(m(3).boot()).rejects.toThrow('removed from its cluster');
});
