import { once } from 'node:events';
import { connect } from 'node:net';
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { defaultsOf, seededRandom, silentLogger, systemClock, unlimitedMemory } from '#common';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import type { Handler } from './exchange.ts';
import { listenHttp } from './http-server.ts';
import { compose } from './pipeline.ts';
import { proxySettings } from './settings.ts';
import { exchangeRaw, responses } from './testing/raw-http.ts';

const address = { host: '127.0.0.1', port: 0 };

function listen(handler: Handler, changes: { closeMs?: number; sendIdleMs?: number } = {}) {
  const settings = { ...defaultsOf(proxySettings), ...changes };
  const random = seededRandom(1);
  return listenHttp(
    {
      clock: systemClock,
      random,
      log: silentLogger,
      memoryBudget: unlimitedMemory,
      settings,
      handler,
    },
    address,
  );
}

test('closing lets requests in flight finish', async () => {
  let started: (() => void) | undefined;
  const running = new Promise<void>((resolve) => {
    started = resolve;
  });
  const closing = Promise.withResolvers<void>();
  const handler: Handler = async () => {
    started?.();
    await closing.promise;
    return { status: 200, headers: {}, body: 'done' };
  };
  const server = await listen(handler, { closeMs: 600_000 });
  const answer = fetch(`http://127.0.0.1:${server.port}/`).then((response) => response.text());
  await running;
  const closed = server.close();
  await systemClock.sleep(20);
  closing.resolve();
  await closed;
  expect(await answer).toBe('done');
  await expect(fetch(`http://127.0.0.1:${server.port}/`)).rejects.toThrow(TypeError);
});

test.each([
  ['a whole body', 'GET / HTTP/1.1', 'done'],
  ['a stream of unknown length', 'GET / HTTP/1.1', undefined],
  ['a request whose body is unread', 'PUT / HTTP/1.1\r\nContent-Length: 9', 'done'],
])('the last response of a connection says so, for %s', async (_, head, text) => {
  const closed = Promise.withResolvers<void>();
  const server = await listen(async () => {
    closed.resolve(server.close());
    return { status: 200, headers: {}, body: text ?? Readable.from([Buffer.from('done')]) };
  });
  const steps = [`${head}\r\nHost: a\r\n\r\n`, responses(1)];
  expect(await exchangeRaw(server.port, steps)).toMatch(/^connection: close\r$/im);
  await closed.promise;
});

test('closing aborts requests that do not finish in time', async () => {
  const arrived = Promise.withResolvers<void>();
  const server = await listen(() => new Promise(() => arrived.resolve()), { closeMs: 100 });
  const answer = fetch(`http://127.0.0.1:${server.port}/`).then(
    () => 'answered',
    () => 'cut',
  );
  await arrived.promise;
  await server.close();
  expect(await answer).toBe('cut');
});

test('an address in use is reported', async () => {
  const server = await listen(async () => ({ status: 200, headers: {} }));
  const settings = defaultsOf(proxySettings);
  const shared = {
    clock: systemClock,
    random: seededRandom(1),
    log: silentLogger,
    memoryBudget: unlimitedMemory,
    settings,
  };
  const handler: Handler = async () => ({ status: 200, headers: {} });
  await expect(
    listenHttp({ ...shared, handler }, { host: '127.0.0.1', port: server.port }),
  ).rejects.toMatchObject({ code: 'address-in-use' });
  await server.close();
});

test('a response body that fails aborts the connection', async () => {
  const server = await listen(async () => ({
    status: 200,
    headers: { 'Content-Length': 10 },
    body: (async function* () {
      yield Buffer.from('12345');
      throw new Error('storage gone');
    })(),
  }));
  const read = async () => await (await fetch(`http://127.0.0.1:${server.port}/`)).text();
  await expect(read()).rejects.toThrow(TypeError);
  await server.close();
});

test('a client that disconnects or stalls cancels the read of its object', async () => {
  let ended = 0;
  const server = await listen(
    async () => ({
      status: 200,
      headers: { 'Content-Length': 1e12 },
      body: (async function* () {
        try {
          for (;;) yield Buffer.alloc(1_000_000);
        } finally {
          ended += 1;
        }
      })(),
    }),
    { sendIdleMs: 200 },
  );
  const controller = new AbortController();
  await fetch(`http://127.0.0.1:${server.port}/`, { signal: controller.signal });
  controller.abort();
  await until(() => expect(ended).toBe(1));
  // Reads only the first bytes.
  await fetch(`http://127.0.0.1:${server.port}/`);
  await until(() => expect(ended).toBe(2));
  await server.close();
});

test('a disconnect before the body is read is detected', async () => {
  const { promise: outcome, resolve: tell } = Promise.withResolvers<unknown>();
  const server = await listen(async ({ body, peer }) => {
    const hasLeft = () => peer !== undefined && Reflect.get(peer, 'destroyed');
    await until(async () => expect(await hasLeft()).toBe(true));
    await body.whole(100).catch(tell);
    return { status: 200, headers: {} };
  });
  const socket = connect(server.port, '127.0.0.1');
  socket.end('PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\n1234');
  socket.resume();
  expect(await outcome).toMatchObject({ code: 'body-aborted' });
  await server.close();
});

test('the URL arrives as it was sent', async () => {
  const seen: string[] = [];
  const server = await listen(async (exchange) => {
    seen.push(`${exchange.method} ${exchange.url}`);
    return { status: 204, headers: {} };
  });
  for (const line of ['GET /a//../b%2Fc?x=%zz', 'COPY /%', 'GET http://other/v1/a'])
    await exchangeRaw(server.port, [`${line} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n`]);
  expect(seen).toEqual(['GET /a//../b%2Fc?x=%zz', 'COPY /%', 'GET /v1/a']);
  await server.close();
});

test.each([
  ['a length', 'Content-Length: 3\r\n\r\nnew'],
  ['chunks', 'Transfer-Encoding: chunked\r\n\r\n3\r\nnew\r\n0\r\n\r\n'],
  ['Expect', 'Expect: 100-continue\r\nContent-Length: 3\r\n\r\nnew'],
])('pipelined requests see the writes of earlier ones: PUT with %s', async (_, rest) => {
  let stored = 'old';
  const seen: string[] = [];
  const server = await listen(async ({ method, body }) => {
    seen.push(stored);
    if (method === 'PUT') {
      const sent = String(await body.whole(10));
      await systemClock.sleep(10);
      stored += ` ${sent}`;
    }
    return { status: 204, headers: {} };
  });
  const put = `PUT / HTTP/1.1\r\nHost: x\r\n${rest}`;
  const socket = connect(server.port, '127.0.0.1').resume();
  socket.write(`${put}${put}GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n`);
  await once(socket, 'close');
  expect(seen).toEqual(['old', 'old new', 'old new new']);
  await server.close();
});

test('stages run in their listed order', async () => {
  const order: string[] = [];
  const stage = (name: string) => async (exchange: Parameters<Handler>[0], next: Handler) => {
    order.push(name);
    return await next(exchange);
  };
  const handler = compose([stage('a'), stage('b')], async () => ({ status: 200, headers: {} }));
  const server = await listen(handler);
  await fetch(`http://127.0.0.1:${server.port}/`);
  expect(order).toEqual(['a', 'b']);
  await server.close();
});
