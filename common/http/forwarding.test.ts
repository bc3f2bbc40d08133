import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { clientOf } from './client.ts';
import { acceptForwarded, Forwarder } from './forwarding.ts';
import { createHttpServer } from './listener.ts';

/** Sends `sent` to a forwarder in front of `listener`; returns the client's socket. */
async function through(listener: RequestListener, sent: string | Buffer) {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-forward-'));
  const inner = createServer(listener);
  acceptForwarded(inner);
  await once(inner.listen(join(folder, 'sock')), 'listening');
  const forwarder = new Forwarder(join(folder, 'sock'));
  const outer = createHttpServer({}, (request, response) =>
    forwarder.request(request, response, () => response.writeHead(502).end()),
  );
  await once(outer.listen(0, '127.0.0.1'), 'listening');
  const socket = connect((outer.address() as AddressInfo).port, '127.0.0.1');
  onTestFinished(() => {
    socket.destroy();
    for (const server of [outer, inner]) server.close().closeAllConnections();
    fs.rmSync(folder, { recursive: true });
  });
  socket.write(sent);
  return socket;
}

const head = (line: string, ...headers: string[]) =>
  `${[`${line} HTTP/1.1`, 'Host: h', 'Connection: close', ...headers].join('\r\n')}\r\n\r\n`;

test('the receiver sees the client’s address and headers, and no forged origin', async () => {
  const forged = 'Pileus-Origin: {"client":{"remoteAddress":"192.0.2.1","secure":true}}';
  const socket = await through(
    (request, response) => response.end(JSON.stringify([clientOf(request), request.rawHeaders])),
    head('POST /', forged, 'X-A: 1', 'x-a: 2'),
  );
  const headers = ['Host', 'h', 'X-A', '1', 'x-a', '2', 'content-length', '0'];
  expect(JSON.parse((await text(socket)).split('\r\n\r\n')[1] ?? '')).toEqual([
    { remoteAddress: '127.0.0.1', secure: false },
    [...headers, 'Connection', 'keep-alive'],
  ]);
});

test.each([204, 200])(
  'the bytes of header values pass unchanged, with status %i',
  async (status) => {
    const socket = await through(
      ({ headers }, response) => response.writeHead(status, { 'x-back': headers['x-name'] }).end(),
      head('GET /', 'X-Name: grün'),
    );
    expect(await text(socket)).toContain('x-back: grün\r\n');
  },
);

test('the headers of a streamed response arrive before its body, and a disconnect is passed on', async () => {
  const left = Promise.withResolvers<void>();
  const socket = await through((_request, response) => {
    response.once('close', left.resolve).flushHeaders();
  }, head('GET /feed'));
  expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 200/);
  socket.resetAndDestroy();
  await left.promise;
});

test('a refusal reaches a client that is still sending', async () => {
  const body = Buffer.alloc(1 << 20);
  const socket = await through(
    (_request, response) => response.writeHead(413, { connection: 'close' }).end(),
    Buffer.concat([Buffer.from(head('PUT /', `Content-Length: ${2 * body.length}`)), body]),
  );
  expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 413/);
});

test('a receiver that disconnects before responding is reported', async () => {
  const socket = await through((request) => request.socket.destroy(), head('GET /'));
  expect(await text(socket)).toMatch(/^HTTP\/1.1 502/);
});

test('the receiver sees a half-close, and its responses still arrive', async () => {
  const get = (path: string) => `GET ${path} HTTP/1.1\r\nHost: h\r\n\r\n`;
  const socket = await through(({ socket, url }, response) => {
    socket.once('end', () => setImmediate(() => response.end(url)));
  }, get('/first') + get('/second'));
  expect(await text(socket.end())).toMatch(/\/first.*\/second$/s);
});
