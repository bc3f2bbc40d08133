/** ACME against Debian's Pebble, including an unresponsive or busy CA. */
// @needs pebble

import { X509Certificate } from 'node:crypto';
import { truncateSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { type Pebble, startPebble } from '../support/pebble.ts';

const minuteMs = 60_000;
let ca: Pebble;
beforeAll(async () => {
  ca = await startPebble();
});
beforeEach(() => void Object.assign(ca, { faults: {}, paths: [], orders: [], aheadMs: 0 }));
afterAll(() => ca.close());

const leftMs = (pem: string) => new X509Certificate(pem).validToDate.getTime() - Date.now();

test('a certificate is ordered, stored, and renewed before it expires', async () => {
  const first = await ca.client('renewed').find();
  expect(new X509Certificate(first.certificate).subjectAltName).toBe('DNS:localhost');
  expect(first.certificate.match(/BEGIN CERTIFICATE/g)?.length).toBeGreaterThan(1);
  expect(await ca.client('renewed').find()).toEqual(first);
  ca.aheadMs = leftMs(first.certificate) * 0.9;
  const running = ca.client('renewed');
  expect(await running.find()).not.toEqual(first);
  // By this clock the new certificate is also due for renewal.
  await running.find();
  expect(ca.orders).toHaveLength(2);
});

test('a change of the ACME directory, as from staging, causes a new order', async () => {
  await ca.client('moved', { acmeDirectory: `${ca.settings.acmeDirectory}?staging` }).find();
  await ca.client('moved').find();
  await ca.client('moved').find();
  expect(ca.orders).toHaveLength(2);
});

test('a failed validation is explained, and tried five times in the first hour', async () => {
  const start = () => ca.client('unreachable', { acmePort: ca.port + 5 }).find();
  await expect(start()).rejects.toMatchObject({ code: 'acme-refused' });
  for (; ca.aheadMs < 55 * minuteMs; ca.aheadMs += minuteMs)
    await expect(start()).rejects.toThrow(/localhost.*connect.*Next attempt at/);
  expect(ca.orders).toHaveLength(5);
  await ca.client('unreachable').find();
  expect(() => ca.client('x', { acmeNames: '' })).toThrow('127.0.0.1 is an IP address');
});

test.each(['seconds', 'date'])(
  'Retry-After as %s holds across restarts and expiry',
  async (form) => {
    const first = await ca.client(form).find();
    ca.aheadMs = leftMs(first.certificate) - 60 * minuteMs;
    const later =
      form === 'date' ? new Date(Date.now() + ca.aheadMs + 180 * minuteMs).toUTCString() : '10800';
    ca.faults['/order-plz'] = (response) => response.writeHead(429, { 'retry-after': later }).end();
    expect(await ca.client(form).find()).toEqual(first);
    Object.assign(ca, { faults: {}, paths: [] });
    ca.aheadMs += 170 * minuteMs;
    await expect(ca.client(form).find()).rejects.toThrow('try again later');
    expect(ca.paths).toEqual([]);
    ca.aheadMs += 11 * minuteMs;
    expect(await ca.client(form).find()).not.toEqual(first);
  },
);

test('a rejected nonce is replaced without a new order', async () => {
  let rejections = 3;
  ca.faults['/order-plz'] = (response) => {
    if (--rejections === 0) delete ca.faults['/order-plz'];
    response.writeHead(400).end('{"type":"urn:ietf:params:acme:error:badNonce"}');
  };
  await ca.client('nonce').find();
  expect([ca.orders.length, rejections]).toEqual([1, 0]);
});

test('one 503 at each step causes no new order', async () => {
  for (const step of [
    '/dir',
    '/nonce',
    '/sign-me-up',
    '/order-plz',
    '/authZ',
    '/chalZ',
    '/my-order',
    '/finalize',
    '/certZ',
  ])
    ca.faults[step] = (response) => {
      delete ca.faults[step];
      response.writeHead(503, { 'retry-after': '1' }).end();
    };
  await ca.client('busy').find();
  expect([ca.orders.length, ca.faults]).toEqual([1, {}]);
});

test.each([
  ['/certZ', 1],
  ['/finalize', 2],
])(
  'after a stop while the CA is silent at %s, the certificate takes %i orders',
  async (step, orders) => {
    const stopped = ca.client(step);
    ca.faults[step] = () => stopped.close();
    await expect(stopped.find()).rejects.toMatchObject({ code: 'acme-unreachable' });
    Object.assign(ca, { faults: {}, aheadMs: 3 * minuteMs });
    expect(await ca.client(step).find()).toEqual(ca.client(step).stored());
    expect(ca.orders).toHaveLength(orders);
  },
);

test('an unresponsive CA and an ACME version 1 CA get specific errors', async () => {
  ca.faults['/dir'] = () => undefined;
  await expect(ca.client('silent', {}, 200).find()).rejects.toThrow('no response within 0.2 s');
  ca.faults['/dir'] = (response) => response.end('{"new-reg":"/reg","new-cert":"/cert"}');
  await expect(ca.client('old').find()).rejects.toThrow('is not ACME version 2');
});

test('renewal information is polled as the CA asks, and a window in the past renews at once', async () => {
  const first = await ca.client('revoked').find();
  const at = (path: string) => new URL(path, ca.settings.acmeDirectory);
  const directory = {
    newNonce: at('/nonce-plz'),
    newAccount: at('/sign-me-up'),
    newOrder: at('/order-plz'),
    renewalInfo: at('/ari'),
  };
  let startMs = Date.now() + 1_000 * minuteMs;
  ca.faults['/dir'] = (response) => response.end(JSON.stringify(directory));
  ca.faults['/ari/'] = (response) => {
    const suggestedWindow = { start: new Date(startMs), end: new Date(startMs + minuteMs) };
    response.writeHead(200, { 'retry-after': '3600' }).end(JSON.stringify({ suggestedWindow }));
  };
  const running = ca.client('revoked');
  expect(await running.find()).toEqual(first);
  startMs = 0;
  expect(await running.find()).toEqual(first);
  ca.aheadMs = 61 * minuteMs;
  expect(await running.find()).not.toEqual(first);
  expect(ca.paths).toContain(`/ari/${ca.orders[1]?.replaces}`);
});

test('a damaged certificate file is replaced', async () => {
  await ca.client('damaged').find();
  truncateSync(`${ca.scratch}/damaged/secrets/acme.pem`, 100);
  expect(ca.client('damaged').stored()).toBeUndefined();
  expect(await ca.client('damaged').find()).toEqual(ca.client('damaged').stored());
});
