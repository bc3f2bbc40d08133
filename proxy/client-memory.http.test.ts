/** Stalled transfers of one project stay within the budget, and another project is served. */

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { MemoryBudget, VirtualClock } from '#common';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { redKey, type S3TestServer, startS3TestServer } from './s3/testing/s3-test-server.ts';
import { type Call, send, signCall } from './s3/testing/signed-client.ts';

const mib = 2 ** 20;
const body = Buffer.alloc(300_000, 'x');
let world: S3TestServer;
let memory: MemoryBudget;
let clock: VirtualClock;
let sockets: Socket[];

beforeEach(async () => {
  [clock, sockets] = [new VirtualClock(), []];
  // 6 MiB for transfers, 8 waiters, and 170 connections.
  memory = new MemoryBudget({ clock, bytes: 16 * mib });
  world = await startS3TestServer({ memoryBudget: memory });
  await send(world, { method: 'PUT', path: '/blue' });
  await send(world, { method: 'PUT', path: '/red', key: redKey });
});
afterEach(async () => {
  for (const socket of sockets) socket.destroy();
  await world.close();
});

function open(): Socket {
  // The server may reset a connection that it refuses.
  const socket = connect(world.port, '127.0.0.1').on('error', () => socket.destroy());
  sockets.push(socket);
  return socket;
}

/** Sends only the head, and adds the response's status to `statuses`. */
function stallUpload(statuses: string[], call: Call = { path: '/blue/a' }): void {
  const { method = 'PUT' } = call;
  const unsigned = { 'content-length': `${8 * mib}`, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
  const signed = { ...call, method, headers: { ...unsigned, ...call.headers } };
  const { headers = {} } = signCall(world, signed);
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  open()
    .once('data', (data) => statuses.push(data.toString('latin1', 9, 12)))
    .write(`${method} ${call.path} HTTP/1.1\r\n${lines.join('')}\r\n`);
}

test('uploads that do not fit wait and then get 503, beside a project that is served', async () => {
  const { transfers } = memory;
  const statuses: string[] = [];
  for (let count = 1; count <= 14; count++) {
    stallUpload(statuses);
    await until(() => transfers.inUse / mib + transfers.waiting + statuses.length === count);
  }
  expect([transfers.inUse / mib, transfers.waiting, statuses]).toEqual([4, 8, ['503', '503']]);
  const red = { key: redKey, method: 'PUT' };
  expect((await send(world, { ...red, path: '/red/a', body })).status).toBe(200);
  const read = await send(world, { key: redKey, path: '/red/a' });
  expect(read.body.equals(body)).toBe(true);
  await clock.advance(20_000);
  await until(() => statuses.length === 10);
  expect(new Set(statuses)).toEqual(new Set(['503']));
  for (const socket of sockets) socket.destroy();
  await until(() => transfers.inUse + memory.spare.inUse === 0);
});

test("the anonymous clients of one bucket leave memory to another bucket's", async () => {
  const shared = { method: 'PUT', headers: { 'x-amz-acl': 'public-read-write' } };
  for (const path of ['/busy', '/quiet']) await send(world, { ...shared, path });
  const { transfers } = memory;
  for (let count = 1; count <= 5; count++) {
    stallUpload([], { path: '/busy/a', anonymous: true });
    await until(() => transfers.inUse / mib + transfers.waiting === count);
  }
  const { status } = await send(world, { method: 'PUT', path: '/quiet/a', anonymous: true, body });
  expect([status, transfers.waiting]).toEqual([200, 1]);
  expect(memory.connections.busy.heldBy('AUTH_blue/busy')).toBeGreaterThan(0);
});

test("stalled forms get one address's share, whichever buckets they name", async () => {
  const statuses: string[] = [];
  const headers = { 'content-type': 'multipart/form-data; boundary=x', expect: '100-continue' };
  for (const [bucket, count] of [18, 3, 2, 1].entries()) {
    const path = `/private-${bucket}`;
    await send(world, { method: 'PUT', path });
    for (let at = 0; at < count; at++) {
      stallUpload(statuses, { method: 'POST', path, headers, anonymous: true });
      await new Promise((resolve) => sockets.at(-1)?.once('data', resolve));
    }
  }
  expect(statuses.filter((status) => status === '100').length).toBe(18);
  expect([memory.transfers.inUse / mib, memory.connections.busy.inUse]).toEqual([4.5, 0]);
});

test('idle connections make room for a request', async () => {
  for (let count = 0; count < 180; count++)
    await new Promise((resolve) => open().resume().once('connect', resolve));
  expect((await send(world, { path: '/blue' })).status).toBe(200);
  await until(() => sockets.filter(({ closed }) => closed).length > 10);
  expect(sockets.at(-1)?.closed).toBe(false);
});

test.each([
  { who: 'one project', call: { path: '/blue/a' }, answers: ['100', '503'] },
  // The oldest connections are closed instead.
  { who: 'strangers', call: { method: 'POST', path: '/', anonymous: true }, answers: ['100'] },
])('the stalled small requests of $who leave connections to others', async ({ call, answers }) => {
  const statuses: string[] = [];
  const headers = { 'content-length': '9', expect: '100-continue' };
  for (let count = 1; count <= 180; count++) {
    stallUpload(statuses, { ...call, headers });
    await new Promise((resolve) => sockets.at(-1)?.once('data', resolve).once('close', resolve));
  }
  expect([statuses.length, [...new Set(statuses)]]).toEqual([180, answers]);
  expect((await send(world, { path: '/minio/health/live', anonymous: true })).status).toBe(200);
  expect((await send(world, { path: '/red', key: redKey })).status).toBe(200);
  const form = 'Action=AssumeRoleWithWebIdentity&Version=2011-06-15';
  const head = `Content-Type: application/x-www-form-urlencoded\r\nContent-Length: ${form.length}`;
  const login = open();
  login.write(`POST / HTTP/1.1\r\nHost: 127.0.0.1\r\n${head}\r\n\r\n${form}`);
  expect(String(await once(login, 'data'))).toMatch(/^HTTP\/1.1 400/);
  login.write(`POST / HTTP/1.1\r\nHost: 127.0.0.1\r\n${head}\r\nExpect: 100-continue\r\n\r\n`);
  expect(String(await once(login, 'data'))).toMatch(/^HTTP\/1.1 100/);
  login.write(form);
  expect(String(await once(login, 'data'))).toMatch(/^HTTP\/1.1 400/);
  for (const socket of sockets) socket.destroy();
  await until(() => memory.connections.busy.inUse === 0);
});

test('a large answer stays reserved while its client does not read', async () => {
  const rule = (_: unknown, id: number) =>
    `<Rule><ID>${id}</ID><Status>Disabled</Status><Prefix>${'"'.repeat(1000)}</Prefix><Expiration><Days>1</Days></Expiration></Rule>`;
  const rules = `<LifecycleConfiguration>${Array.from({ length: 100 }, rule).join('')}</LifecycleConfiguration>`;
  const path = '/blue?lifecycle';
  expect((await send(world, { method: 'PUT', path, body: rules })).status).toBe(200);
  const { headers = {} } = signCall(world, { path });
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  const { transfers } = memory;
  // The kernel takes the answers of the first connections whole.
  while (transfers.waiting === 0) {
    const socket = open();
    socket.write(`GET ${path} HTTP/1.1\r\n${lines.join('')}\r\n`);
    await until(() => socket.read(0) === null && socket.readableLength + transfers.waiting > 0);
  }
  expect(transfers.inUse).toBeGreaterThan(3 * mib);
  expect((await send(world, { path: '/blue' })).status).toBe(200);
  for (const socket of sockets) socket.destroy();
  await until(() => transfers.inUse + transfers.waiting === 0);
});

test('a bulk deletion that no grant could allow is refused before its body', async () => {
  const Statement = [
    { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::blue/*' },
  ];
  const policy = JSON.stringify({ Statement });
  await send(world, { method: 'PUT', path: '/blue?policy', body: policy });
  const statuses: string[] = [];
  stallUpload(statuses, { method: 'POST', path: '/blue?delete', anonymous: true });
  await until(() => statuses.length === 1);
  expect(statuses).toEqual(['403']);
});

test('both APIs limit the content type, which listings repeat', async () => {
  const statuses: number[] = [];
  for (const url of [`${world.endpoint}/blue/a`, `${world.swift}/AUTH_blue/blue/a`])
    for (const bytes of [1024, 1025]) {
      const headers = { 'x-auth-token': 'token-blue', 'content-type': 'a/'.padEnd(bytes, 'b') };
      statuses.push((await fetch(url, { method: 'PUT', headers, body: 'x' })).status);
    }
  expect(statuses).toEqual([200, 400, 201, 400]);
});
