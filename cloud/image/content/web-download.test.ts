/** The addresses that `web-download` refuses, in any notation and after redirects or DNS. */

import { createServer, type Server } from 'node:http';
import { networkInterfaces } from 'node:os';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { defaultsOf } from '#common';
import { withCode } from '#common/testing/failures';
import { settingsWith } from '#common/testing/settings';
import { imageSettings } from '#core/schemas/image/settings';
import { checkUri, download, isNonPublicAddress } from './web-download.ts';

const settings = { ...defaultsOf(imageSettings), webDownloadPorts: ['*'] };
let server: Server;
let port = 0;
let asked: string[] = [];

beforeAll(async () => {
  server = createServer((request, response) => {
    asked.push(request.url ?? '');
    const to = decodeURIComponent(/^\/to\/(.*)$/.exec(request.url ?? '')?.[1] ?? '');
    if (request.url === '/loop') response.writeHead(302, { location: '/loop' }).end();
    else if (to === '') response.end('bytes from inside');
    else response.writeHead(307, { location: to }).end();
  });
  await new Promise<void>((resolve) => server.listen(0, '0.0.0.0', resolve));
  const at = server.address();
  port = typeof at === 'object' ? (at?.port ?? 0) : 0;
});
afterAll(() => server.close());

async function fetched(uri: string, hosts = ''): Promise<string> {
  const { webDownloadHosts } = settingsWith(imageSettings, { webDownloadHosts: hosts });
  asked = [];
  const got = await download({ ...settings, webDownloadHosts }, uri, new AbortController().signal);
  try {
    const chunks: Uint8Array[] = [];
    for await (const chunk of got.body) chunks.push(chunk);
    return Buffer.concat(chunks).toString();
  } finally {
    await got.close();
  }
}

test('refuses private, local and reserved addresses in any notation', () => {
  for (const host of [
    ...['127.0.0.1', '127.1', '2130706433', '0x7f.1', '017700000001', '0', '0.0.0.0', '127.0.0.1.'],
    ...['10.1.2.3', '172.31.0.1', '192.168.0.1', '169.254.169.254', '100.64.0.1', '198.18.0.1'],
    ...['[::1]', '[::]', '[::ffff:127.0.0.1]', '[::ffff:7f00:1]', '[64:ff9b::7f00:1]'],
    ...['[2002:7f00:1::]', '[fd00::1]', '[fe80::1]', '[fec0::1]', '[2001::1]', '[64:ff9b:1::1]'],
    ...['224.0.0.1', '255.255.255.255', '[ff02::1]', '%31%32%37.0.0.1', '１２７.0.0.1'],
  ])
    expect(() => checkUri(settings, `http://${host}/x`), host).toThrow(
      withCode('invalid', /does not pass filtering/),
    );
  for (const address of ['8.8.8.8', '1.1.1.1', '2606:4700:4700::1111'])
    expect(isNonPublicAddress(address), address).toBe(false);
});

test('refuses other schemes, credentials and unlisted ports', () => {
  for (const uri of [
    ...['file:///etc/passwd', 'ftp://example.org/x', 'gopher://example.org/x', 'data:,x'],
    ...['http://user:secret@example.org/x', 'http://user@example.org/x', 'http://', 'example.org'],
    ...['https://example.org:22/x', 'http://example.org:443/x', 'http://example.org:8080/x'],
    `http://example.org/${'x'.repeat(5_000)}`,
  ])
    expect(() => checkUri({ ...settings, webDownloadPorts: ['80'] }, uri), uri).toThrow(
      withCode('invalid'),
    );
});

test('never connects to this machine, by name or by address', async () => {
  const own = Object.values(networkInterfaces())
    .flat()
    .flatMap((one) => (one?.family === 'IPv4' ? [one.address] : []));
  for (const host of ['localhost', 'LOCALHOST', 'localhost.', ...own]) {
    await expect(fetched(`http://${host}:${port}/x`), host).rejects.toThrow(withCode('invalid'));
    expect(asked).toEqual([]);
  }
});

test('checks every redirect like the first address', async () => {
  const from = (to: string) => `http://127.0.0.1:${port}/to/${encodeURIComponent(to)}`;
  for (const to of [
    ...[`http://127.0.0.2:${port}/x`, `http://localhost:${port}/x`, 'file:///etc/passwd'],
    ...[`http://[::ffff:127.0.0.1]:${port}/x`, 'ftp://example.org/x', `http://0x7f.3:${port}/`],
  ]) {
    await expect(fetched(from(to), '127.0.0.1'), to).rejects.toThrow(withCode('invalid'));
    expect(asked.length, to).toBe(1);
  }
  await expect(fetched(`http://127.0.0.1:${port}/loop`, '127.0.0.1')).rejects.toThrow(
    withCode('invalid', /too often/),
  );
  expect(await fetched(from('/x'), '127.0.0.1')).toBe('bytes from inside');
});

test('downloads from a host that the operator has allowed', async () => {
  expect(await fetched(`http://localhost:${port}/x`, 'localhost')).toBe('bytes from inside');
  expect(await fetched(`http://127.0.0.1:${port}/x`, '*')).toBe('bytes from inside');
});

test('lets a proxy resolve only the hosts that the operator has allowed', async () => {
  vi.stubEnv('http_proxy', `http://127.0.0.1:${port}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await fetched('http://mirror.test/disk', 'mirror.test')).toBe('bytes from inside');
  expect(asked).toEqual(['http://mirror.test/disk']);
  await expect(fetched(`http://localhost:${port}/`)).rejects.toThrow(
    withCode('invalid', 'its address is private'),
  );
  expect(asked).toEqual([]);
});
