/** The routes of outgoing requests, against a real proxy and real listeners on loopback. */
// @needs openssl
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import * as http from 'node:http';
import * as https from 'node:https';
import { type AddressInfo, connect, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { type ClientOptions, openClient, systemTrust } from './outgoing.ts';
import { signS3 } from './s3-client.ts';
import { remedyFor, whyUnreachable } from './store-errors.ts';

const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-outgoing-'));
const caFile = join(folder, 'store.pem');
const subject = '-subj /CN=store -addext subjectAltName=IP:127.0.0.2';
const request = `req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 ${subject}`;
execFileSync('openssl', [...request.split(' '), '-keyout', caFile, '-out', caFile], {
  stdio: 'ignore',
});
const pem = fs.readFileSync(caFile);

let proxied: string[] = [];
const forward: http.RequestListener = ({ url = '' }, response) => {
  proxied.push(url);
  response.end();
};
function tunnel(near: Duplex, host: string, answer: string | Buffer): void {
  proxied.push(host);
  const { hostname, port } = new URL(`http://${host}`);
  const far = connect(Number(port), hostname, () => near.write(answer));
  for (const end of [near, far]) end.on('error', () => end.destroy());
  near.pipe(far).pipe(near);
}
const proxy = http.createServer(forward);
const secureProxy = https.createServer({ key: pem, cert: pem }, forward);
const misnamed = https.createServer({ key: pem, cert: pem }, forward);
for (const server of [proxy, secureProxy])
  server.on('connect', ({ url = '' }, near) => tunnel(near, url, 'HTTP/1.1 200 OK\r\n\r\n'));
/** RFC 1928, without authentication and for IPv4 addresses. */
const socks = createServer(async (near) => {
  await once(near, 'data');
  near.write(Buffer.from([5, 0]));
  const [asked] = await once(near, 'data');
  const host = `${asked.subarray(4, 8).join('.')}:${asked.readUInt16BE(8)}`;
  tunnel(near, host, Buffer.from([5, 0, 0, 1, 0, 0, 0, 0, 0, 0]));
});
const plain = http.createServer((_, response) => response.end());
const secure = https.createServer({ key: pem, cert: pem }, (_, response) => response.end());

async function hostOf(server: Server, host: string): Promise<string> {
  await once(server.listen(0, host), 'listening');
  return `${host}:${(server.address() as AddressInfo).port}`;
}
const proxyHost = await hostOf(proxy, '127.0.0.1');
const secureProxyHost = await hostOf(secureProxy, '127.0.0.2');
const misnamedHost = await hostOf(misnamed, '127.0.0.3');
const socksHost = await hostOf(socks, '127.0.0.1');
const plainHost = await hostOf(plain, '127.0.0.2');
const secureHost = await hostOf(secure, '127.0.0.2');

afterEach(() => vi.unstubAllEnvs());
afterAll(() => {
  for (const server of [proxy, secureProxy, misnamed, socks, plain, secure]) server.close();
  fs.rmSync(folder, { recursive: true });
});

/** What the proxy saw of a request. */
async function send(origin: string, env: Record<string, string>, options?: ClientOptions) {
  for (const name of ['http_proxy', 'https_proxy', 'no_proxy'])
    for (const spelling of [name, name.toUpperCase()]) vi.stubEnv(spelling, env[spelling]);
  proxied = [];
  const client = await openClient(origin, options);
  try {
    const { body } = await client.request({ origin, method: 'GET', path: '/a' });
    await body.dump();
    return proxied;
  } finally {
    await client.destroy();
  }
}

test('uses the proxy of the scheme, and trusts the CA file through it', async () => {
  const url = `http://${proxyHost}`;
  expect(await send(`http://${plainHost}`, { http_proxy: url })).toEqual([`http://${plainHost}/a`]);
  const store = `https://${secureHost}`;
  expect(await send(store, { HTTPS_PROXY: proxyHost }, { caFile })).toEqual([secureHost]);
  expect(await send(store, { http_proxy: url }, { caFile })).toEqual([]);
});

test('checks the certificate of a store that SOCKS reaches by its address', async () => {
  const env = { https_proxy: `socks5://${socksHost}` };
  expect(await send(`https://${secureHost}`, env, { caFile })).toEqual([secureHost]);
  const sending = send(`https://${misnamedHost}`, env, { caFile });
  expect(await sending.catch(whyUnreachable)).toContain('for another name');
});

test('goes directly to no_proxy, to this machine and to what the cloud manages', async () => {
  const env = { http_proxy: `http://${proxyHost}` };
  expect(await send(`http://${plainHost}`, { ...env, NO_PROXY: 'a.test,127.0.0.2' })).toEqual([]);
  expect(await send(`http://${plainHost}`, env, { isDirect: true })).toEqual([]);
  // Without a proxy, the path has no origin.
  expect(await send(`http://${proxyHost}`, env)).toEqual(['/a']);
});

test('names a proxy variable that is no URL, without its value', async () => {
  const sending = send(`http://${plainHost}`, { http_proxy: 'ftp://me:secret@proxy.test' });
  await expect(sending).rejects.toThrow(/^The variable http_proxy is not[^@]*$/);
});

test.each([
  [`https://${secureHost}`, {}, 'not signed by a trusted CA'],
  [`https://${secureHost}`, { caFile, connect: { servername: 'a.test' } }, 'for another name'],
  [`https://${plainHost}`, {}, 'does not use TLS'],
])('tells why a store cannot be reached (%#)', async (origin, options, cause) => {
  expect(await send(origin, {}, options).catch(whyUnreachable)).toContain(cause);
});

test.each([
  [301, { 'x-amz-bucket-region': 'eu-north-1' }, '', 'region eu-north-1'],
  [400, {}, '<Code>AuthorizationHeaderMalformed</Code><Region>west</Region>', 'region west'],
  [403, {}, '<Code>SignatureDoesNotMatch</Code><Region>west</Region>', 'secret key'],
  [403, {}, '<Code>SecondLevelDomainForbidden</Code>', 'addressing_style virtual'],
])('tells why a store refuses (%#)', (status, headers, text, cause) => {
  expect(remedyFor({ status, headers, text })).toContain(cause);
});

test.each([
  ['https://s3.test', '/logs/a/b?uploads', 'https://logs.s3.test /a/b?uploads'],
  ['https://s3.test:9000', '/logs?versions', 'https://logs.s3.test:9000 /?versions'],
  ['https://s3.test', '/logs', 'https://logs.s3.test /'],
  ['https://s3.test', '/logs.2027/a', 'https://s3.test /logs.2027/a'],
  ['https://s3.test', '/', 'https://s3.test /'],
  ['http://[::1]:9000', '/logs/a', 'http://[::1]:9000 /logs/a'],
])('addresses %s%s by virtual host where it can', (endpoint, path, expected) => {
  const target = { endpoint, accessKey: 'a', secretKey: 's', addressingStyle: 'virtual' } as const;
  const signed = signS3(target, { method: 'GET', path });
  expect(`${signed.origin} ${signed.path}`).toBe(expected);
});

// Last, because the machine trusts the certificate from then on.
test('checks the certificate of an HTTPS proxy that is given by its address', async () => {
  systemTrust().secureContext.context.addCACert(pem);
  const env = {
    http_proxy: `https://${secureProxyHost}`,
    https_proxy: `https://${secureProxyHost}`,
  };
  expect(await send(`http://${plainHost}`, env)).toEqual([`http://${plainHost}/a`]);
  expect(await send(`https://${secureHost}`, env)).toEqual([secureHost]);
  const sending = send(`http://${plainHost}`, { http_proxy: `https://${misnamedHost}` });
  await expect(sending).rejects.toMatchObject({ cause: { code: 'ERR_TLS_CERT_ALTNAME_INVALID' } });
});
