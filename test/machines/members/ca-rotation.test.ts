/** A removed member is locked out, and the CA is replaced under load. The tests run in order. */
// @covers membership/members
// @needs root namespaces procps nftables

import * as fs from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from 'vitest';
import { assert, systemClock as clock, systemRandom as random } from '#common';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import type { CloudInfo } from '#core/control/calls/call-results';
import { alpn } from '#membership/cluster-port';
import { dataFolder } from '#membership/folder/data-folder';
import { addressOf } from '#membership/ports';
import { loadRecord } from '#membership/record/cluster-record';
import { findPair } from '#membership/tls/certificates';
import { call } from '#server/operator/client';
import {
  type CertificateAndKey,
  certificatesIn,
  lastingFingerprint,
  replaceCertificate,
} from '#wire';
import { launcher } from '../../support/cloud.ts';
import { lightCloud } from '../../support/light-clouds.ts';
import { shellOf } from '../../support/machines/machine-shell.ts';
import { TestMachines } from '../../support/machines/test-machines.ts';
import { followAdvice } from '../../support/printed-advice.ts';
import { type S3Call, S3Client } from '../../support/s3-client.ts';

let machines: TestMachines;
let info: CloudInfo;
let removal = '';
let rotation = '';
const m = (at: number) => machines.get(`m${at}`);
const folder = (at: number) => dataFolder(m(at).data);
const [removed, shelf] = [4, 5];
const settled = () => until(async () => (await m(1).status()).healthy);
const allConnected = () =>
  until(async () => (await call(folder(1), 'node-list')).every(({ joined }) => joined));

const startShelf = () =>
  m(shelf).sh(
    `setsid ${launcher} run storage --config ${join(m(shelf).data, 'node.yaml')} >/dev/null 2>&1 &`,
  );

function pairOf(at: number, name: string): CertificateAndKey {
  const pair = findPair(folder(at), name);
  assert(pair !== undefined, `m${at} has ${name}.pem`);
  return pair;
}

function s3(at: number, request: S3Call, keys = info.s3) {
  const client = new S3Client(`http://${m(at).address}:8081`, keys);
  return client.send(request).finally(() => client.close());
}

const secret = (at: number, name: string) =>
  fs.readFileSync(folder(at).path('secrets', name), 'utf8').trim();

/** Sends a GET to one of the cloud's endpoints at that member. */
async function get(at: number, endpoint: string, headers: Record<string, string>) {
  const url = new URL(endpoint);
  url.hostname = m(at).address;
  const response = await fetch(url, { headers });
  await response.arrayBuffer();
  return response;
}

const logIn = (at: number, password: string) =>
  get(at, info.endpoints.swift_auth_v1, { 'x-auth-user': 'admin:admin', 'x-auth-key': password });

/** Returns a function that gives the statuses of a new token and STS session on each member. */
async function startSessions(): Promise<() => Promise<number[]>> {
  const { headers } = await logIn(1, info.admin.password);
  const token = { 'x-auth-token': headers.get('x-auth-token') ?? '' };
  const { body } = await s3(1, {
    method: 'POST',
    path: '/',
    headers: { 'content-type': 'application/x-www-form-urlencoded' },
    body: 'Version=2011-06-15&Action=GetSessionToken',
  });
  const text = (name: string) => new RegExp(`<${name}>(.*?)<`).exec(String(body))?.[1] ?? '';
  const keys = { access_key: text('AccessKeyId'), secret_key: text('SecretAccessKey') };
  const session = { 'x-amz-security-token': text('SessionToken') };
  return async () => {
    const responses = [1, 2, 3].flatMap((at) => [
      get(at, `${headers.get('x-storage-url')}?format=json`, token),
      s3(at, { method: 'GET', path: '/', headers: session }, keys),
    ]);
    return (await Promise.all(responses)).map(({ status }) => status);
  };
}

/** Both listeners answer a client that they admit, and close without a word otherwise. */
function admits(at: number, port: 'storage' | 'hosts', pair: CertificateAndKey): Promise<boolean> {
  const socket = connect({
    ...addressOf({ host: m(at).address, portBase: 8080 }, port),
    cert: pair.certificate,
    key: pair.key,
    rejectUnauthorized: false,
    ALPNProtocols: [port === 'storage' ? 'pileus-wire/1' : alpn.member],
  });
  socket.write(port === 'storage' ? '' : 'calls\n');
  return new Promise<boolean>((resolve) => {
    socket.once('data', () => resolve(true));
    socket.on('error', () => resolve(false)).once('close', () => resolve(false));
  }).finally(() => socket.destroy());
}

beforeAll(async () => {
  machines = await TestMachines.start('ca', { count: 5 });
  m(1).writeSettings(lightCloud);
  const up = ['up', '--json', '--only', 'storage', '--host', m(1).address, ...m(1).deviceOptions];
  info = JSON.parse(await m(1).pileus(up));
  await s3(1, { method: 'PUT', path: '/papers' });
});
beforeEach(() => onTestFailed(() => console.log(`Logs: ${machines.keepLogs()}`)));
afterAll(() => machines.remove());

test('a single machine replaces its CA', async () => {
  const before = pairOf(1, 'authority').key;
  const held = await m(1).pileus(['ca', 'rotate', '--hold-before', 'issue']);
  expect(certificatesIn(fs.readFileSync(folder(1).path('ca.pem'), 'utf8'))).toHaveLength(2);
  const printed = await followAdvice('resume-ca-rotation', held, shellOf(machines, m(1)));
  expect(printed).toContain('The old CA');
  expect(pairOf(1, 'authority').key).not.toBe(before);
});

test("the devices' listeners refuse the certificates of a removed member", async () => {
  const node = await call(folder(1), 'node-add', { name: 'shelf', zone: 9 });
  await m(shelf).pileus(['join', node.token]);
  await startShelf();
  const { token } = await call(folder(1), 'member-invite', { machines: 3 });
  await Promise.all([2, 3, removed].map((at) => machines.join(m(at), ` join ${token}`)));
  await settled();
  expect(await admits(2, 'storage', pairOf(removed, 'controller'))).toBe(true);
  // Only the certificates that a member has listed in the cluster record are revoked.
  const own = lastingFingerprint(pairOf(removed, 'member').certificate);
  await until(() => JSON.stringify(loadRecord(folder(1)).committed.value.values).includes(own));
  await m(removed).powerOff();
  await until(async () => (await call(folder(1), 'node-list')).some(({ joined }) => !joined));
  removal = await m(1).pileus(['node', 'remove', `m${removed}`, '--keep-secrets']);
  for (const at of [1, 2, 3, shelf])
    for (const name of ['controller', 'member', 'nbd'])
      await until(async () => !(await admits(at, 'storage', pairOf(removed, name))));
});

test('a rotation fails no request, and ends the use of the old key', async () => {
  const signer = { authority: pairOf(removed, 'authority'), clock, random };
  const signed = await replaceCertificate(pairOf(3, 'member').certificate, signer);
  const admissions = (pair: CertificateAndKey) =>
    Promise.all([
      ...[1, 2].map((at) => admits(at, 'hosts', pair)),
      ...[1, 2, shelf].map((at) => admits(at, 'storage', pair)),
    ]);
  expect(await admissions(signed)).toEqual(Array(5).fill(true));
  const oldSessions = await startSessions();
  expect(await oldSessions()).toEqual(Array(6).fill(200));
  let isLoading = true;
  const failures: string[] = [];
  const load = [1, 2, 3].map(async (at) => {
    for (let n = 0; isLoading; n++) {
      const [path, body] = [`/papers/${at}-${n}`, random.bytes(50_000)];
      const put = await s3(at, { method: 'PUT', path, body });
      const got = await s3((at % 3) + 1, { method: 'GET', path });
      if (put.status !== 200 || !got.body.equals(body))
        failures.push(`${path}: ${put.status} ${got.status}`);
      await clock.sleep(50);
    }
  });
  rotation = await followAdvice('rotate-ca', removal, shellOf(machines, m(2))).finally(() => {
    isLoading = false;
  });
  await Promise.all(load);
  expect(rotation).toContain('users must log in again');
  expect(failures).toEqual([]);
  expect(await admissions(signed)).toEqual(Array(5).fill(false));
  expect(await admissions(pairOf(3, 'member'))).toEqual(Array(5).fill(true));
  await until(async () => (await oldSessions()).join() === '401,400,401,400,401,400');
  expect(await (await startSessions())()).toEqual(Array(6).fill(200));
});

test("the printed commands replace the administrator's credentials and the metrics token", async () => {
  const old = info;
  for (const command of ['user rotate-admin', 'ca rotate-metrics-token']) {
    expect(rotation).toContain(`pileus ${command}`);
    await m(2).pileus(command.split(' '));
  }
  info = await call(folder(1), 'info', {});
  const list = { method: 'GET', path: '/papers' };
  for (const at of [1, 2, 3]) {
    const scrape = async (token: string) =>
      (await get(at, info.endpoints.metrics, { authorization: `Bearer ${token}` })).status;
    await until(async () => (await scrape(secret(removed, 'metrics-token'))) === 401);
    expect(await scrape(secret(2, 'metrics-token'))).toBe(200);
    expect((await s3(at, list, old.s3)).status).toBe(403);
    expect((await s3(at, list)).status).toBe(200);
    const openrc = folder(at).path('openrc');
    await until(async () => fs.readFileSync(openrc, 'utf8').includes(info.s3.secret_key));
  }
  expect((await logIn(3, old.admin.password)).status).toBe(401);
  expect((await logIn(3, info.admin.password)).status).toBe(200);
});

test('machines that miss a rotation are named, and come back with their data', async () => {
  await settled();
  for (const at of [3, shelf]) await m(at).powerOff();
  await call(folder(1), 'ca-rotate', {});
  const blocked = await until(
    async () => JSON.stringify(await m(1).status()),
    (text) => text.includes('--without shelf --without m3'),
  );
  const printed = await followAdvice('rotate-ca-without', blocked, shellOf(machines, m(1)));
  for (const [at, name] of [[3, 'm3'] as const, [shelf, 'shelf'] as const]) {
    const line = printed.split('\n').find((one) => one.startsWith(`${name} missed`)) ?? '';
    const values = { FOLDER: folder(1).path(`for-${name}`) };
    await followAdvice('catch-up-ca', line, shellOf(machines, m(1)), { values });
    await m(at).powerOn();
    fs.cpSync(values.FOLDER, folder(at).path('secrets'), { recursive: true });
    await (at === shelf ? startShelf() : m(at).pileus(['up']));
  }
  await allConnected();
  await until(async () => pairOf(3, 'authority').key === pairOf(1, 'authority').key);
  await until(async () => (await s3(3, { method: 'GET', path: '/papers/1-0' })).status === 200);
});

test('the removal of a member ends its key of the CA and its credentials', async () => {
  await settled();
  const old = info;
  const signer = { authority: pairOf(3, 'authority'), clock, random };
  const signed = await replaceCertificate(pairOf(2, 'member').certificate, signer);
  expect(await admits(1, 'storage', signed)).toBe(true);
  await m(3).powerOff();
  await until(async () => (await call(folder(1), 'node-list')).some(({ joined }) => !joined));
  expect(await m(2).pileus(['node', 'remove', 'm3'])).toContain('a new password and S3 key');
  info = await call(folder(1), 'info', {});
  const list = { method: 'GET', path: '/papers' };
  for (const at of [1, 2]) {
    expect(await admits(at, 'storage', signed)).toBe(false);
    expect(await admits(at, 'hosts', signed)).toBe(false);
    expect((await s3(at, list, old.s3)).status).toBe(403);
    expect((await logIn(at, old.admin.password)).status).toBe(401);
    expect((await s3(at, list)).status).toBe(200);
    expect(secret(at, 'metrics-token')).not.toBe(secret(3, 'metrics-token'));
  }
});
