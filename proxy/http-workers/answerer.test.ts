/** Requests that go through a worker: its HTTP server and the dialect at two ends of a channel, as in two threads. */
import { createHash } from 'node:crypto';
import { connect } from 'node:net';
import { MessageChannel } from 'node:worker_threads';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { defaultsOf, LentBuffers, seededRandom, silentLogger, systemClock } from '#common';
import type { Handler } from '../exchange.ts';
import { type ListeningServer, listenHttp } from '../http-server.ts';
import { proxySettings } from '../settings.ts';
import { exchangeRaw } from '../testing/raw-http.ts';
import { Answerer } from './answerer.ts';
import { Forwarder } from './forwarder.ts';

const { port1, port2 } = new MessageChannel();
let handler: Handler;
let answerer: Answerer;
let server: ListeningServer;
let origin: string;

beforeAll(async () => {
  const dialect = {
    handler: (exchange: Parameters<Handler>[0]) => handler(exchange),
    refuse: async (status: number, reason: string) => ({
      status,
      headers: {},
      body: `no: ${reason}`,
    }),
  };
  const dialects = new Map([['d', dialect]]);
  answerer = new Answerer({ port: port1, dialects, clock: systemClock, log: silentLogger });
  const forwarder = new Forwarder(port2);
  server = await listenHttp(
    {
      clock: systemClock,
      random: seededRandom(1),
      settings: defaultsOf(proxySettings),
      log: silentLogger,
      handler: forwarder.handler('d'),
      refuse: forwarder.refuser('d'),
    },
    { host: '127.0.0.1', port: 0 },
  );
  origin = `http://127.0.0.1:${server.port}`;
});

afterAll(async () => {
  await server.close();
  answerer.close();
  port1.close();
});

/** Until the connection closes, however long that takes. */
const ask = (pieces: readonly string[]) => exchangeRaw(server.port, pieces, { silenceMs: 120_000 });

const sized = (bytes: number) => Buffer.alloc(bytes, 'abcdefghijk');

test('what was asked arrives as it was sent, and so does the answer', async () => {
  handler = async ({ method, url, rawHeaders, body, peer, secure }) => {
    const sent = (await body.whole(100)).toString();
    const facts = { method, url, sent, peer: peer?.remoteAddress, secure };
    return {
      status: 202,
      headers: { 'X-Was': rawHeaders.indexOf('X-One') },
      body: JSON.stringify(facts),
    };
  };
  const lines = [
    'POST //a%2F?b HTTP/1.1',
    'Host: x',
    'X-One: 1',
    'Content-Length: 3',
    'Connection: close',
  ];
  const answer = await ask([`${lines.join('\r\n')}\r\n\r\nxyz`]);
  expect(answer).toMatch(/^HTTP\/1.1 202 .*X-Was: 2\r\n/s);
  const [, json = ''] = answer.split('\r\n\r\n');
  const facts = { method: 'POST', url: '//a%2F?b', sent: 'xyz', peer: '127.0.0.1', secure: false };
  expect(JSON.parse(json)).toEqual(facts);
  expect(await ask(['rubbish\r\n\r\n'])).toContain('no: Bad Request');
});

test('large bodies go both ways, with their sum, and lent memory comes back', async () => {
  const buffers = new LentBuffers(8 * 1024 * 1024);
  const sums: string[] = [];
  handler = async ({ body }) => {
    const sum = createHash('md5');
    for await (const chunk of body) sum.update(chunk);
    sums.push(sum.digest('hex'), body.md5?.() ?? '');
    return {
      status: 200,
      headers: { 'Content-Length': 3_000_000 },
      body: (async function* () {
        for (const letter of 'abc') {
          const memory = buffers.take(1_000_000).fill(letter);
          yield buffers.lend(memory, 0, 1_000_000);
        }
      })(),
    };
  };
  const bytes = sized(2_000_000);
  const response = await fetch(origin, { method: 'PUT', body: bytes });
  const letters = Buffer.from(await response.arrayBuffer());
  expect([letters.length, ...new Set(letters)]).toEqual([3_000_000, 97, 98, 99]);
  const expected = createHash('md5').update(bytes).digest('hex');
  expect(sums).toEqual([expected, expected]);
  await expect.poll(() => buffers.unusedBytes, { timeout: 200_000 }).toBeGreaterThan(0);
});

test('a body that is not wanted is not asked for', async () => {
  handler = async () => ({ status: 403, headers: {} });
  const head = 'PUT / HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 10\r\n\r\n';
  expect(await ask([head])).toMatch(/^HTTP\/1.1 403/);
  handler = async ({ body }) => ({ status: 200, headers: {}, body: await body.whole(10) });
  const answer = await ask([head.replace('Host', 'Connection: close\r\nHost'), '0123456789']);
  expect(answer).toMatch(/^HTTP\/1.1 100 .*HTTP\/1.1 200 .*0123456789$/s);
});

test('the rest of a refused body does not hold up the next request', async () => {
  handler = async ({ method, body }) => {
    // What is sent unasked is on its way by then.
    if (method === 'PUT') await body[Symbol.asyncIterator]().next();
    return { status: method === 'PUT' ? 403 : 200, headers: {} };
  };
  const put = 'PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 250000\r\n\r\n';
  const get = 'GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n';
  const answer = await ask([put, sized(250_000).toString(), get]);
  expect(answer.match(/HTTP\/1.1 \d+/g)).toEqual(['HTTP/1.1 403', 'HTTP/1.1 200']);
});

test('a client that leaves ends the reading of its object, and of its body', async () => {
  const { promise: ended, resolve: end } = Promise.withResolvers<string>();
  handler = async () => ({
    status: 200,
    headers: { 'Content-Length': 1e12 },
    body: (async function* () {
      try {
        for (;;) yield sized(1_000_000);
      } finally {
        end('ended');
      }
    })(),
  });
  const controller = new AbortController();
  await fetch(origin, { signal: controller.signal });
  controller.abort();
  expect(await ended).toBe('ended');
  const { promise: outcome, resolve: tell } = Promise.withResolvers<unknown>();
  handler = async ({ body }) => {
    await body.whole(100).catch(tell);
    return { status: 200, headers: {} };
  };
  connect(server.port, '127.0.0.1')
    .end('PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\n1234')
    .resume();
  expect(await outcome).toMatchObject({ code: 'body-aborted', kind: 'closed' });
});

test('what breaks on our side is cut, never short', async () => {
  handler = async () => ({
    status: 200,
    headers: { 'Content-Length': 10 },
    body: (async function* () {
      yield Buffer.from('12345');
      throw new Error('storage gone');
    })(),
  });
  await expect(fetch(origin).then((response) => response.text())).rejects.toThrow();
  handler = async () => {
    throw new Error('a bug');
  };
  await expect(fetch(origin)).rejects.toThrow();
});
