/** Access control of the admin port. */

import { once } from 'node:events';
import { type AddressInfo, connect } from 'node:net';
import { expect, test } from 'vitest';
import {
  createMetrics,
  Gauge,
  type Net,
  ServerTls,
  systemClock,
  systemNet,
  systemRandom,
  TrustedProxies,
  VirtualClock,
} from '#common';
import { connectWith, request } from '#common/testing/http';
import { createCa, issueCertificate } from '#wire';
import { adminRoutes, listenAdmin } from './admin-listener.ts';

test('requests for metrics from other machines need the token', async () => {
  const app = adminRoutes({
    clock: new VirtualClock(),
    metrics: createMetrics(),
    metricsToken: 'sesame',
    status: () => Promise.reject(new Error('not asked')),
  });
  const ask = async (remoteAddress: string, token?: string) => {
    const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
    return (await app.inject({ url: '/metrics', remoteAddress, headers })).statusCode;
  };
  expect(
    await Promise.all(['127.0.0.1', '::1', '::ffff:127.0.0.1'].map((from) => ask(from))),
  ).toEqual([200, 200, 200]);
  expect(await ask('192.0.2.7')).toBe(401);
  expect(await ask('192.0.2.7', 'another')).toBe(401);
  expect(await ask('192.0.2.7', 'sesame')).toBe(200);
  await app.close();
});

const problems = ['volume merger has missed a snapshot', 'the backup to s3://vault has failed'];
const degraded = { healthy: false, degraded: true, problems };
const ofStranger = { ...degraded, problems: ['see `pileus status`'] };
const parts = () => ({
  clock: systemClock,
  metrics: createMetrics(),
  metricsToken: 'sesame',
  status: async () => degraded as never,
});

test('without the token, metrics have no name that a tenant chose, also on loopback', async () => {
  const given = parts();
  const gauge = (name: string, labels: Record<string, string>) =>
    new Gauge({ name, help: name, labelNames: Object.keys(labels), registers: [given.metrics] });
  const problem = gauge('pileus_problem', { kind: '', subject: '' });
  problem.set({ kind: 'snapshot-schedule', subject: 'merger' }, 1);
  problem.set({ kind: 'device', subject: 'd2' }, 1);
  const bytes = gauge('pileus_bucket_bytes', { project: '', bucket: '' });
  for (const bucket of ['merger', 'a",node="merger\\\n']) bytes.set({ project: 'p1', bucket }, 5);
  gauge('pileus_future', { owner: '' }).set({ owner: 'merger' }, 1);
  const app = adminRoutes(given);
  const ask = async (headers = {}) => (await app.inject({ url: '/metrics', headers })).body;
  expect(await ask({ authorization: 'Bearer sesame' })).toBe(await given.metrics.metrics());
  for (const page of [await ask(), await ask({ authorization: 'Bearer wrong' })]) {
    expect(page).not.toContain('merger');
    expect(page).toContain('pileus_problem{kind="device",subject="d2"} 1');
    const series = page.match(/^pileus_bucket_bytes\{project="p1",bucket="hidden-\w+"\} 5$/gm);
    expect(new Set(series).size).toBe(2);
  }
  await app.close();
});

test('health gives another machine the problems only with the token', async () => {
  const app = adminRoutes(parts());
  const ask = async (remoteAddress: string, headers = {}) =>
    (await app.inject({ url: '/health', remoteAddress, headers })).json();
  expect(await ask('127.0.0.1')).toEqual(degraded);
  expect(await ask('192.0.2.7')).toEqual(ofStranger);
  expect(await ask('192.0.2.7', { authorization: 'Bearer sesame' })).toEqual(degraded);
  await app.close();
});

test('with TLS, probes work in plain HTTP, and nothing else leaves the machine in it', async () => {
  const system = { clock: systemClock, random: systemRandom };
  const authority = await createCa({ cluster: 'admin', ...system });
  const hosts = ['127.0.0.1'];
  const pair = await issueCertificate({ authority, name: 'x', hosts, ...system, validDays: 1 });
  let port = 0;
  const net: Net = {
    ...systemNet,
    listen: async (server, address) => {
      await systemNet.listen(server, address);
      ({ port } = server.address() as AddressInfo);
    },
  };
  // As a trusted proxy, the test can speak for another machine.
  const ranges = [{ address: '127.0.0.1', bits: 32 }];
  const listener = await listenAdmin({ host: '127.0.0.1', port }, net, {
    ...parts(),
    tls: new ServerTls({ key: pair.key, cert: pair.certificate }),
    proxies: new TrustedProxies({ ranges, header: 'x-forwarded', tlsPorts: [] }),
  });
  const silent = connect(port, '127.0.0.1').resume();
  const dispatcher = connectWith({ ca: authority.certificate });
  const ask = async (scheme: string, path: string, from = '192.0.2.7') => {
    const headers = { authorization: 'Bearer sesame', 'x-forwarded-for': from };
    const answer = await request(`${scheme}://127.0.0.1:${port}${path}`, { dispatcher, headers });
    return [answer.statusCode, await answer.body.text()];
  };
  expect(await ask('http', '/health')).toEqual([200, JSON.stringify(ofStranger)]);
  expect(await ask('https', '/health')).toEqual([200, JSON.stringify(degraded)]);
  expect(await ask('http', '/metrics')).toEqual([403, expect.stringContaining('https://')]);
  expect((await ask('https', '/metrics'))[0]).toBe(200);
  expect((await ask('http', '/metrics', '127.0.0.1'))[0]).toBe(200);
  await Promise.all([once(silent, 'close'), listener.close()]);
});

test('a member that cannot serve fails its health check with the reason', async () => {
  let reason: string | undefined;
  const app = adminRoutes({
    clock: new VirtualClock(),
    metrics: createMetrics(),
    metricsToken: 'sesame',
    status: () => Promise.reject(new Error('not asked')),
    member: () => ({ whyNotServing: () => reason, whyNotJoined: () => 'it is being refilled' }),
  });
  const ask = async () => {
    const answer = await app.inject({ url: '/health/serving' });
    return [answer.statusCode, answer.json()];
  };
  expect(await ask()).toEqual([200, { serving: true }]);
  const joined = await app.inject({ url: '/health/joined' });
  expect([joined.statusCode, joined.json().reason]).toEqual([503, 'it is being refilled']);
  reason = 'it is stopping';
  expect(await ask()).toEqual([503, { serving: false, reason }]);
  for (const url of ['/health/serving', '/health/joined']) {
    const remote = await app.inject({ url, remoteAddress: '192.0.2.7' });
    expect([remote.statusCode, remote.json().reason]).toEqual([503, 'see `pileus status`']);
  }
  expect((await app.inject({ url: '/health/live' })).statusCode).toBe(200);
  await app.close();
});
