import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import * as net from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { serverForGuests } from './metadata.ts';

test('a guest that half-closes its connection still gets a delayed response', async () => {
  const server = serverForGuests(async (request, response) => {
    await sleep(50);
    response.end(`told ${await text(request)}`);
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const guest = net.connect({ port, host: '127.0.0.1', allowHalfOpen: true });
  guest.end('PUT / HTTP/1.0\r\nContent-Length: 2\r\n\r\nme');
  expect(await text(guest)).toMatch(/^HTTP\/1.1 200 OK\r\n[\s\S]*told me$/);
  server.close();
});

test('a guest that opens all the connections it can leaves some for another guest', async () => {
  const server = serverForGuests((_request, response) => response.end('told'));
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const greedy = Array.from({ length: 256 }, () =>
    net.connect({ port, host: '127.0.0.1' }).resume(),
  );
  await until(() => expect(greedy.filter(({ destroyed }) => destroyed).length).toBe(64));
  const other = net.connect({ port, host: '127.0.0.1', localAddress: '127.0.0.2' });
  other.write('GET / HTTP/1.0\r\n\r\n');
  expect(await text(other)).toMatch(/told$/);
  for (const socket of greedy) socket.destroy();
  server.close();
});
