/** Malformed, malicious and slow requests get the right error, and store nothing partial. */

import * as net from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { exchangeRaw, responses, statusOf } from '../testing/raw-http.ts';
import { startSwiftServer, type TestSwiftServer } from '../testing/swift-server.ts';

let door: TestSwiftServer;

beforeAll(async () => {
  door = await startSwiftServer({
    blobDeleteDelayMs: 0,
    requestsInFlightMax: 8,
    objectBytesMax: 10_000_000,
  });
  await fetch(`${door.origin}/v1/AUTH_id-demo/c`, {
    method: 'PUT',
    headers: { 'X-Auth-Token': 'token-alice' },
  });
});
afterAll(() => door.close());

const token = 'Host: x\r\nX-Auth-Token: token-alice\r\n';
const head = (method: string, path: string, more = '', connection = 'close') =>
  `${method} ${path} HTTP/1.1\r\n${token}Connection: ${connection}\r\n${more}\r\n`;
const hangUp = () => true;
const object = '/v1/AUTH_id-demo/c/o';

/** The server ends each of these connections. */
async function send(...pieces: (string | Buffer)[]): Promise<string> {
  return await exchangeRaw(door.port, pieces);
}

async function expectNothing({ origin, cluster } = door): Promise<void> {
  const headers = { 'X-Auth-Token': 'token-alice' };
  const object404 = await fetch(`${origin}${object}`, { headers });
  expect(object404.status).toBe(404);
  const listing = await fetch(`${origin}/v1/AUTH_id-demo/c`, { headers });
  expect(listing.status).toBe(204);
  await until(() => expect(cluster.stored.size).toBe(0));
}

test('paths with NUL, bad UTF-8 or no account are refused', async () => {
  for (const path of ['/v1/AUTH_id-demo/c/%00', '/v1/AUTH_id-demo/c/%ff', '/v1/AUTH%c3%28/c/o']) {
    const answer = await send(head('GET', path));
    expect(statusOf(answer), path).toBe(412);
    expect(answer).toContain('Invalid UTF8 or contains NULL');
  }
  for (const path of ['/v1/AUTH_id-demo//o', '/v1//c', '/v1', '/v1/'])
    expect(statusOf(await send(head('GET', path))), path).toBe(412);
  expect(statusOf(await send(head('GET', '/v1/AUTH_id-demo/c?prefix=%ff')))).toBe(400);
  expect(statusOf(await send(head('GET', '/v2/AUTH_id-demo/c')))).toBe(404);
  expect(statusOf(await send(head('GET', '/v1/AUTH_id-demo/c/..%2f..%2fetc')))).toBe(404);
  expect(statusOf(await send('GARBAGE\r\n\r\n'))).toBe(400);
  expect(statusOf(await send(head('BREW', object)))).toBe(405);
});

test('headers beyond their bounds are refused', async () => {
  const many = Array.from({ length: 100_000 }, (_, n) => `X-H-${n}: v\r\n`).join('');
  expect(statusOf(await send(head('GET', object, many)))).toBe(431);
  const some = Array.from({ length: 300 }, (_, n) => `X-H-${n}: v\r\n`).join('');
  expect(statusOf(await send(head('GET', object, some)))).toBe(400);
  expect(statusOf(await send(head('GET', object, `X-Long: ${'v'.repeat(40_000)}\r\n`)))).toBe(431);
  const value = `X-Object-Meta-Long: ${'v'.repeat(9_000)}\r\nContent-Length: 0\r\n`;
  expect(statusOf(await send(head('PUT', object, value)))).toBe(400);
  const bad = 'X-Container-Meta-Bad: \xff\xfe\r\nContent-Length: 0\r\n';
  const container = '/v1/AUTH_id-demo/c';
  expect(statusOf(await send(Buffer.from(head('POST', container, bad), 'latin1')))).toBe(400);
});

test('metadata of an object comes back byte by byte, UTF-8 or not', async () => {
  const value = 'caf\xc3\xa9 \xff \xed\xb2\x80 half a letter: \xc3';
  const put = `X-Object-Meta-Odd: ${value}\r\nContent-Length: 0\r\n`;
  const path = `${object}-odd`;
  expect(statusOf(await send(Buffer.from(head('PUT', path, put), 'latin1')))).toBe(201);
  expect(await send(head('HEAD', path))).toContain(`X-Object-Meta-Odd: ${value}\r\n`);
  expect(statusOf(await send(head('DELETE', path)))).toBe(204);
});

test('an unsupported transfer coding is 501, whatever the body contains', async () => {
  const coded = head('PUT', object, 'Transfer-Encoding: gzip,chunked\r\n');
  expect(statusOf(await send(`${coded}no chunk at all`))).toBe(501);
});

test('Connection is returned only if the request had it, and the keep-alive timeout always', async () => {
  // The next request on each connection ends it.
  const last = head('GET', '/info');
  const first = async (request: string) => (await send(request + last)).split(/(?=HTTP\/1\.1 )/)[0];
  const quiet = await first(`GET /info HTTP/1.1\r\n${token}\r\n`);
  expect(quiet).toMatch(/\r\nKeep-Alive: timeout=65\r\n/);
  expect(quiet).not.toMatch(/\r\nConnection:/i);
  const asked = await first(head('GET', '/info', '', 'keep-alive'));
  expect(asked).toMatch(/\r\nConnection: keep-alive\r\n/i);
  expect(await send(last)).toMatch(/\r\nConnection: close\r\n/i);
});

test('a truncated body stores nothing, whether small or large', async () => {
  for (const sent of [10, 5_000_000]) {
    const answer = await exchangeRaw(
      door.port,
      [head('PUT', object, 'Content-Length: 9000000\r\n'), 'x'.repeat(sent), hangUp],
      { pauseMs: 50 },
    );
    expect(answer).toBe('');
    await expectNothing();
  }
});

test('a chunked body with invalid framing stores nothing', async () => {
  const chunked = head('PUT', object, 'Transfer-Encoding: chunked\r\n');
  const answer = await send(chunked, '5\r\nhello\r\nzz\r\n');
  expect([0, 400, 499]).toContain(statusOf(answer));
  await expectNothing();
  const both = 'Transfer-Encoding: chunked\r\nContent-Length: 5\r\n';
  expect(statusOf(await send(head('PUT', object, both), 'hello'))).toBe(400);
  await expectNothing();
});

test('a client that stalls gets 408, and nothing is stored', async () => {
  const strict = await startSwiftServer({ bodyIdleMs: 100, blobDeleteDelayMs: 0 });
  await exchangeRaw(strict.port, [head('PUT', '/v1/AUTH_id-demo/c')]);
  const slow = head('PUT', object, 'Content-Length: 1000000\r\n');
  expect(statusOf(await exchangeRaw(strict.port, [slow, 'x'.repeat(100_000)]))).toBe(408);
  await expectNothing(strict);
  await strict.close();
});

test('a client that keeps sending, however slowly, is served', async () => {
  const pieces = [head('PUT', object, 'Content-Length: 5\r\n'), 'h', 'e', 'l', 'l', 'o'];
  const answer = await exchangeRaw(door.port, pieces, { pauseMs: 10 });
  expect(statusOf(answer)).toBe(201);
  expect(statusOf(await send(head('DELETE', object)))).toBe(204);
});

test('bytes beyond Content-Length are not part of the object', async () => {
  const answer = await send(
    head('PUT', object, 'Content-Length: 5\r\n', 'keep-alive'),
    'hello and more\r\n\r\n',
  );
  expect(statusOf(answer)).toBe(201);
  expect(answer).not.toContain('400 Bad Request');
  expect(await send(head('GET', object))).toMatch(/Content-Length: 5\r\n[\s\S]*\r\n\r\nhello$/);
  expect(statusOf(await send(head('DELETE', object)))).toBe(204);
});

test('a body that is too large is refused before it is sent', async () => {
  const large = head('PUT', object, 'Content-Length: 99999999999\r\nExpect: 100-continue\r\n');
  const answer = await send(large);
  expect(statusOf(answer)).toBe(413);
  expect(answer).not.toContain('100 Continue');
  expect(answer.toLowerCase()).toContain('connection: close');
  expect(statusOf(await send(head('PUT', object, '')))).toBe(411);
});

test('100 Continue is sent when the body is about to be read', async () => {
  const expecting = head('PUT', object, 'Content-Length: 5\r\nExpect: 100-continue\r\n');
  const answer = await exchangeRaw(door.port, [expecting, responses(1), 'hello']);
  expect(answer).toMatch(/^HTTP\/1\.1 100 Continue\r\n\r\nHTTP\/1\.1 201 Created/);
  expect(statusOf(await send(head('DELETE', object)))).toBe(204);
});

test('a chunked body may not grow past the largest object', async () => {
  const block = Buffer.alloc(1_000_000, 'x');
  const pieces: (string | Buffer)[] = [head('PUT', object, 'Transfer-Encoding: chunked\r\n')];
  for (let n = 0; n < 12; n++) pieces.push(`${block.length.toString(16)}\r\n`, block, '\r\n');
  const answer = await send(...pieces);
  expect(statusOf(answer)).toBe(413);
  await expectNothing();
});

test('a project with too many requests gets 503, while another is served', async () => {
  const busy = await startSwiftServer({ requestsInFlightMax: 8 });
  const holders = Array.from({ length: 8 }, () => net.connect(busy.port, '127.0.0.1'));
  const status = async () => statusOf(await exchangeRaw(busy.port, [head('GET', object)]));
  try {
    const made = await exchangeRaw(busy.port, [head('PUT', '/v1/AUTH_id-demo/c')]);
    expect(statusOf(made)).toBe(201);
    for (const holder of holders) {
      holder.on('error', () => undefined);
      holder.write(head('PUT', object, 'Content-Length: 10\r\n'));
    }
    await until(async () => expect(await status()).toBe(503));
    const headers = { 'X-Auth-Token': 'token-bob' };
    expect((await fetch(`${busy.origin}/v1/AUTH_id-other`, { headers })).status).toBe(204);
    for (const holder of holders) holder.destroy();
    await until(async () => expect(await status()).toBe(404));
  } finally {
    for (const holder of holders) holder.destroy();
    await busy.close();
  }
});
