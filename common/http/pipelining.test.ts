import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { connect, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { inConnectionOrder, pipelinedMax } from './pipelining.ts';

async function connectTo(listener: RequestListener): Promise<Socket> {
  const server = createServer(inConnectionOrder(listener)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  const address = server.address();
  const port = typeof address === 'object' && address !== null ? address.port : 0;
  return connect(port, '127.0.0.1').resume();
}

const get = (path: string, more = '') => `GET ${path} HTTP/1.1\r\nHost: x\r\n${more}\r\n`;

test("pipelined requests run in order, and none runs after the connection's last response", async () => {
  const seen: string[] = [];
  const socket = await connectTo(({ url }, response) => {
    seen.push(`begin ${url}`);
    if (url === '/b') response.setHeader('Connection', 'close');
    setImmediate(() => {
      seen.push(`end ${url}`);
      response.end();
    });
  });
  socket.write(get('/a') + get('/b') + get('/c'));
  await once(socket, 'close');
  expect(seen).toEqual(['begin /a', 'end /a', 'begin /b', 'end /b']);
});

test('the maximum number of pipelined requests is served', async () => {
  let answered = 0;
  const socket = await connectTo((_, response) => response.end(String(++answered)));
  socket.write(get('/').repeat(pipelinedMax) + get('/', 'Connection: close\r\n'));
  await once(socket, 'close');
  expect(answered).toBe(pipelinedMax + 1);
});

test('exceeding the pipelining limit closes the connection', async () => {
  let begun = 0;
  const socket = await connectTo(() => void begun++);
  socket.write(get('/').repeat(pipelinedMax + 2));
  await new Promise((resolve) => socket.on('error', resolve).on('close', resolve));
  expect(begun).toBe(1);
});
