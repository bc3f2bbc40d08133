import { createHash } from 'node:crypto';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { connect, type Socket } from 'node:net';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import Type from 'typebox';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { withCode } from '#common/testing/failures';
import { request } from '#common/testing/http';
import { until } from '#common/testing/until';
import type { ApiBounds } from './bounds.ts';
import { type Caller, routesFor } from './routes.ts';
import type { ApiServer } from './server.ts';
import { startTestServer } from './testing/service.ts';

const stored = Buffer.from('0123456789'.repeat(100));
let opened = 0;
/** How far the sender got ahead of a stalled reader. */
let produced = 0;
let ended = false;

const route = routesFor<Caller>();
const routes = [
  route({
    method: 'PUT',
    path: '/file',
    policy: 'any-token',
    body: 'stream',
    mediaTypes: ['application/octet-stream'],
    bodyBytesMax: 64 * 1024 * 1024,
    handle: async (request) => {
      const hash = createHash('sha256');
      let size = 0;
      for await (const chunk of request.body) {
        hash.update(chunk);
        size += chunk.length;
      }
      return { status: 201, body: { size, sha256: hash.digest('hex') } };
    },
  }),
  route({
    method: 'GET',
    path: '/file',
    policy: 'public',
    handle: () => ({
      headers: {
        'Content-Type': 'application/octet-stream',
        'Content-Length': String(stored.length),
      },
      stream: () => {
        opened++;
        return Readable.from([stored]);
      },
    }),
  }),
  route({
    method: 'GET',
    path: '/endless',
    policy: 'public',
    handle: () => ({
      headers: { 'Content-Type': 'application/octet-stream' },
      stream: async function* () {
        try {
          for (;;) {
            produced++;
            yield Buffer.alloc(65_536);
          }
        } finally {
          ended = true;
        }
      },
    }),
  }),
  route({
    method: 'GET',
    path: '/broken',
    policy: 'public',
    handle: () => ({
      headers: { 'Content-Type': 'application/octet-stream' },
      stream: async function* () {
        yield Buffer.alloc(65_536);
        throw new Error('The rest cannot be read');
      },
    }),
  }),
  route({
    method: 'PATCH',
    path: '/patch',
    policy: 'public',
    body: Type.Array(Type.Object({ op: Type.String() })),
    mediaTypes: ['application/openstack-images-v2.1-json-patch'],
    handle: (request) => ({ body: request.body }),
  }),
  route({
    method: 'POST',
    path: '/json',
    policy: 'public',
    body: Type.Object({}),
    handle: (request) => ({ body: request.body }),
  }),
];

let server: ApiServer | undefined;
afterEach(() => server?.close());

async function start(bounds: Partial<ApiBounds> = {}): Promise<string> {
  server = await startTestServer({ routes }, { bounds });
  return server.url;
}

async function send(url: string, options: Parameters<typeof request>[1] = {}) {
  const response = await request(url, options);
  const text = await response.body.text();
  return { status: response.statusCode, headers: response.headers, text };
}
const put = (url: string, body: Buffer | Readable, headers = {}) =>
  send(`${url}/file`, {
    method: 'PUT',
    body,
    headers: { 'x-auth-token': 'good', 'content-type': 'application/octet-stream', ...headers },
  });

describe('streamed bodies', () => {
  it('passes bytes to the handler as they arrive, chunked or with a length', async () => {
    const url = await start();
    const body = Buffer.alloc(9_000_000, 'pileus');
    const sha256 = createHash('sha256').update(body).digest('hex');
    const answers = await Promise.all([
      put(url, body),
      put(url, Readable.from([body.subarray(0, 5), body.subarray(5)])),
    ]);
    for (const answer of answers)
      expect([answer.status, JSON.parse(answer.text)]).toEqual([201, { size: 9_000_000, sha256 }]);
    expect((await put(url, Buffer.alloc(0))).status).toBe(201);
  });

  it('rejects a missing token, a wrong type or an excessive length before reading', async () => {
    const url = await start();
    const body = Buffer.alloc(1_000_000);
    expect((await put(url, body, { 'x-auth-token': 'bad' })).status).toBe(401);
    const typed = await put(url, body, { 'content-type': 'application/json' });
    expect([typed.status, typed.text]).toEqual([
      415,
      '{"status":415,"message":"Unsupported content type: application/json; expected application/octet-stream."}',
    ]);
    expect((await put(url, Buffer.alloc(65 * 1024 * 1024))).status).toBe(413);
  });

  it('returns busy when there are too many streams, and still serves other requests', async () => {
    const url = await start({ streamsMax: 1 });
    let release: (() => void) | undefined;
    const slow = put(
      url,
      Readable.from(
        (async function* () {
          yield Buffer.alloc(10);
          await new Promise<void>((resolve) => {
            release = resolve;
          });
        })(),
      ),
    );
    await until(() => release !== undefined);
    await until(async () => expect((await put(url, Buffer.alloc(1))).status).toBe(503));
    expect((await send(`${url}/file`)).status).toBe(200);
    release?.();
    expect((await slow).status).toBe(201);
  });

  it('closes an idle connection, and one whose JSON body arrives too slowly', async () => {
    const url = await start({ streamIdleMs: 100, requestTimeoutMs: 200 });
    const port = Number(new URL(url).port);
    const closed = (head: string) =>
      new Promise<string>((resolve) => {
        const socket = connect(port, '127.0.0.1', () => socket.write(head));
        socket.on('error', () => socket.destroy());
        socket.on('close', () => resolve('closed'));
      });
    const common = 'Host: x\r\nContent-Length: 100\r\n';
    const stream = `PUT /file HTTP/1.1\r\nX-Auth-Token: good\r\nContent-Type: application/octet-stream\r\n${common}\r\n12`;
    const json = `POST /json HTTP/1.1\r\nContent-Type: application/json\r\n${common}\r\n{`;
    expect(await Promise.all([closed(stream), closed(json)])).toEqual(['closed', 'closed']);
  });

  it('limits idle time while a body arrives, and not while the handler works on it', async () => {
    let socket: Socket | undefined;
    const started = (message: unknown) => {
      ({ socket } = message as { socket: Socket });
    };
    subscribe('http.server.request.start', started);
    onTestFinished(() => void unsubscribe('http.server.request.start', started));
    const reports = route({
      method: 'PUT',
      path: '/file',
      policy: 'any-token',
      body: 'stream',
      bodyBytesMax: 100,
      handle: async ({ body }) => {
        const before = socket?.timeout;
        await buffer(body);
        return { body: { before, after: socket?.timeout } };
      },
    });
    server = await startTestServer({ routes: [reports] }, { bounds: { streamIdleMs: 500_000 } });
    const { text } = await put(server.url, Buffer.alloc(10));
    expect(JSON.parse(text)).toEqual({ before: 500_000, after: 0 });
  });

  it('sends no faster than the client reads, and stops when it disconnects', async () => {
    const url = await start();
    const response = await request(`${url}/endless`);
    const isStill = async () => {
      const before = produced;
      await sleep(100);
      return produced === before;
    };
    await until(async () => expect(await isStill()).toBe(true));
    response.body.destroy();
    await until(() => expect(ended).toBe(true));
  });

  it('closes the connection when a response fails midway, so it cannot look complete', async () => {
    const response = await request(`${await start()}/broken`);
    expect(response.statusCode).toBe(200);
    await expect(response.body.arrayBuffer()).rejects.toThrow(withCode('UND_ERR_SOCKET'));
  });

  it('accepts JSON Patch only on routes that declare it', async () => {
    const url = await start();
    const type = 'application/openstack-images-v2.1-json-patch';
    const body = '[{"op":"add"}]';
    const patch = (path: string, method: 'PATCH' | 'POST') =>
      send(`${url}${path}`, { method, body, headers: { 'content-type': type } });
    expect((await patch('/patch', 'PATCH')).text).toBe(body);
    expect((await patch('/json', 'POST')).status).toBe(400);
  });
});

describe('downloads', () => {
  it('opens the body for GET, but not for HEAD', async () => {
    const url = await start();
    expect((await send(`${url}/file`, {})).text).toBe(stored.toString());
    opened = 0;
    const head = await send(`${url}/file`, { method: 'HEAD' });
    expect([head.status, head.headers['content-length'], opened]).toEqual([200, '1000', 0]);
  });
});
