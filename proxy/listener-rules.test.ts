/** RFC 9112 and trusted proxies at each kind of listener, with and without TLS. */
import { once } from 'node:events';
import { type AddressInfo, connect } from 'node:net';
import { buffer, text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { describe, expect, onTestFinished, test } from 'vitest';
import {
  clientOf,
  createHttpServer,
  defaultsOf,
  type ProxyConfig,
  ServerTls,
  silentLogger,
  systemClock,
  systemRandom,
  TrustedProxies,
  unlimitedMemory,
} from '#common';
import { createCa, issueCertificate } from '#wire';
import type { Handler } from './exchange.ts';
import { listenHttp } from './http-server.ts';
import { proxySettings } from './settings.ts';

const parts = { clock: systemClock, random: systemRandom };
const host = '127.0.0.1';
const proxyAddress = '127.0.0.2';
const authority = await createCa({ cluster: 'c', ...parts });
const pair = await issueCertificate({ authority, name: 'x', hosts: [host], ...parts });
const largeBytes = 8 << 20;

/** Delayed, so that a half-close arrives first. */
async function echo(url: string | undefined, ...facts: unknown[]): Promise<string> {
  await systemClock.sleep(5);
  return url === '/large' ? `${'x'.repeat(largeBytes)}<end>` : `<${[url, ...facts].join(' ')}>`;
}

const handler: Handler = async ({ url, headers, peer, secure, body }) => {
  const { length } = await body.whole(largeBytes);
  return {
    status: 200,
    headers: {},
    body: await echo(url, headers.host, peer?.remoteAddress, secure, length),
  };
};

const get = (target: string, ...lines: string[]) =>
  [`GET ${target} HTTP/1.1`, 'Host: h', ...lines, '\r\n'].join('\r\n');
const put = (bytes: number) =>
  `PUT /p HTTP/1.1\r\nHost: h\r\nContent-Length: ${bytes}\r\n\r\n${'x'.repeat(bytes)}`;
const chunked =
  'PUT /c HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n';

describe.each([
  ['object', false],
  ['object', true],
  ['API', false],
  ['API', true],
])('the %s listener, TLS %s', (kind, isTls) => {
  async function listen(header: ProxyConfig['header'] = 'x-forwarded'): Promise<number> {
    const options = {
      proxies: new TrustedProxies({
        ranges: [{ address: proxyAddress, bits: 32 }],
        header,
        tlsPorts: [443],
      }),
      ...(isTls && { tls: new ServerTls({ key: pair.key, cert: pair.certificate }) }),
    };
    if (kind === 'object') {
      const settings = defaultsOf(proxySettings);
      const server = await listenHttp(
        {
          ...parts,
          ...options,
          settings,
          handler,
          log: silentLogger,
          memoryBudget: unlimitedMemory,
        },
        { host, port: 0 },
      );
      onTestFinished(() => server.close());
      return server.port;
    }
    const server = createHttpServer(options, async (request, response) => {
      const { remoteAddress, secure } = clientOf(request);
      const { length } = await buffer(request);
      response.end(await echo(request.url, request.headers.host, remoteAddress, secure, length));
    });
    await once(server.listen(0, host), 'listening');
    onTestFinished(() => void server.close());
    return (server.address() as AddressInfo).port;
  }

  /** Sends everything and half-closes; returns the echoes and the statuses of errors. */
  async function send(port: number, requests: string, localAddress = host, preface = '') {
    const tcp = connect({ host, port, localAddress });
    await once(tcp, 'connect');
    tcp.write(preface);
    const socket = isTls ? connectTls({ socket: tcp, host, ca: authority.certificate }) : tcp;
    return (await text(socket.end(requests))).match(/(?<=<)[^>]+|(?<=HTTP\/1.1 )4\d\d/g);
  }
  const direct = `h ${host} ${isTls}`;

  test('answers every complete request after a half-close', async () => {
    const port = await listen();
    expect(await send(port, put(3))).toEqual([`/p ${direct} 3`]);
    expect(await send(port, put(3e6))).toEqual([`/p ${direct} 3000000`]);
    expect(await send(port, get('/large'))).toEqual(['end']);
    expect(await send(port, put(2) + get('/a') + chunked + get('/b'))).toEqual([
      `/p ${direct} 2`,
      `/a ${direct} 0`,
      `/c ${direct} 1`,
      `/b ${direct} 0`,
    ]);
  });

  test('accepts a target in absolute form, and refuses an ambiguous host', async () => {
    const port = await listen();
    expect(await send(port, get('https://other:1/a//../b?c') + get('http://h?q'))).toEqual([
      `/a//../b?c other:1 ${host} ${isTls} 0`,
      `/?q ${direct} 0`,
    ]);
    expect(await send(port, get('/', 'hOST: other') + get('/'))).toEqual(['400']);
    expect(await send(port, get('http://user@h/'))).toEqual(['400']);
  });

  test('reads forwarded headers for each request, from trusted proxies only', async () => {
    const port = await listen();
    const first = get(
      '/',
      'X-Forwarded-For: 192.0.2.1',
      'X-Forwarded-Proto: https',
      'X-Forwarded-Host: public',
    );
    const second = get(
      '/',
      'X-Forwarded-For: 192.0.2.9',
      'X-Forwarded-For: 192.0.2.2',
      'X-Forwarded-Proto: http',
    );
    expect(await send(port, first + second + get('/'), proxyAddress)).toEqual([
      '/ public 192.0.2.1 true 0',
      '/ h 192.0.2.2 false 0',
      `/ h ${proxyAddress} ${isTls} 0`,
    ]);
    expect(await send(port, first + second)).toEqual([`/ ${direct} 0`, `/ ${direct} 0`]);
  });

  test('requires the PROXY protocol from trusted proxies, and takes it from no other peer', async () => {
    const port = await listen('proxy-protocol');
    const to = (publicPort: number) => `PROXY TCP4 192.0.2.1 192.0.2.100 5000 ${publicPort}\r\n`;
    const forged = get('/', 'X-Forwarded-For: 192.0.2.9', 'X-Forwarded-Proto: https');
    expect(await send(port, forged + chunked, proxyAddress, to(80))).toEqual([
      `/ h 192.0.2.1 ${isTls} 0`,
      `/c h 192.0.2.1 ${isTls} 1`,
    ]);
    expect(await send(port, put(1e6), proxyAddress, to(443))).toEqual([
      '/p h 192.0.2.1 true 1000000',
    ]);
    expect(await send(port, get('/'))).toEqual([`/ ${direct} 0`]);
    for (const [from, preface] of [
      [proxyAddress, ''],
      [host, to(80)],
    ]) {
      const sent = send(port, get('/'), from, preface);
      // A failed TLS handshake ends with an error or in silence.
      expect(await sent.catch(() => null)).toEqual(isTls ? null : ['400']);
    }
  });
});
