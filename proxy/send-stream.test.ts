import { once } from 'node:events';
import * as http from 'node:http';
import * as https from 'node:https';
import type { AddressInfo } from 'node:net';
import * as net from 'node:net';
import { Readable, Writable } from 'node:stream';
import * as tls from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { seededRandom, systemClock, VirtualClock } from '#common';
import { findAcknowledgedBytes } from '#common/system/acknowledged-bytes';
import { until } from '#common/testing/until';
import { createCa, issueCertificate } from '#wire';
import { sendStream } from './send-stream.ts';

const [host, idleMs] = ['127.0.0.1', 60_000];

/** The one chunk is so large that the stream never drains. */
function send(to: Writable) {
  const clock = new VirtualClock();
  const body = Readable.from([Buffer.alloc(32 * 2 ** 20)]);
  return { clock, failure: sendStream({ to, clock, idleMs }, body).catch((error) => error) };
}

async function request(isTls: boolean) {
  const parts = { clock: systemClock, random: seededRandom(1) };
  const authority = await createCa({ ...parts, cluster: 'test' });
  const pair = await issueCertificate({ ...parts, authority, name: 'server', hosts: [host] });
  const server = isTls
    ? https.createServer({ key: pair.key, cert: pair.certificate })
    : http.createServer();
  await once(server.listen(0, host), 'listening');
  const { port } = server.address() as AddressInfo;
  const ca = authority.certificate;
  const client = isTls ? tls.connect({ host, port, ca }) : net.connect(port, host);
  onTestFinished(() => {
    client.destroy();
    server.close();
  });
  client.write('GET / HTTP/1.1\r\nHost: x\r\n\r\n');
  const [{ socket }, response] = await once(server, 'request');
  return { client, socket, response };
}

test.each([
  ['socket', false],
  ['response', true],
] as const)('a slow client of a %s (TLS: %s) is cut only when it stalls', async (to, isTls) => {
  const connection = await request(isTls);
  const { client, socket } = connection;
  const { clock, failure } = send(connection[to]);
  for (let pause = 0; pause < 3; pause++) {
    await clock.advance(0.9 * idleMs);
    expect(socket.destroyed).toBe(false);
    const before = findAcknowledgedBytes(socket);
    await until(() => {
      client.read(client.readableLength);
      expect(findAcknowledgedBytes(socket)).not.toBe(before);
    });
  }
  // The client's kernel goes on until its buffer is full.
  await clock.advance(100 * idleMs);
  expect(socket.destroyed).toBe(true);
  expect(await failure).toMatchObject({ code: 'client-slow' });
});

test('a stream without acknowledgements must drain within the limit', async () => {
  const to = new Writable({ write() {} });
  const { clock, failure } = send(to);
  await clock.advance(idleMs - 1);
  expect(to.destroyed).toBe(false);
  await clock.advance(1);
  expect(await failure).toMatchObject({ code: 'client-slow' });
});
