import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { objectUrlReader } from '../control-plane/object-urls.ts';
import { addressWarnings } from '../data-plane/address-warnings.ts';
import { settingsOf } from '../settings.ts';
import { catalogAt, catalogOriginOf, endpointsAt } from './endpoints.ts';

const apiOf = (api: object) => settingsOf({ api }).api;
const baseAddress = { host: '0.0.0.0', portBase: 8080 };

test('a public host keeps the ports', () => {
  expect(endpointsAt(baseAddress, apiOf({ publicHost: '2001:db8::1', tls: true }))).toMatchObject({
    identity: 'https://[2001:db8::1]:8082/v3',
    nbd: 'nbd://[2001:db8::1]:8088',
    health: 'http://127.0.0.1:8089/health',
  });
});

test('one public URL serves every API', () => {
  const endpoints = endpointsAt(baseAddress, apiOf({ publicUrl: 'https://Cloud.example:443/' }));
  for (const url of [
    endpoints.s3,
    endpoints.swift_auth_v1,
    ...catalogAt(endpoints).map((one) => one.url),
  ])
    expect(url).toMatch(/^https:\/\/cloud\.example\/\w/);
  for (const base of [endpoints.s3, `${endpoints.swift}/AUTH_p`])
    expect(objectUrlReader(endpoints)(`${base}/b/o`)).toMatchObject({ bucket: 'b', object: 'o' });
});

test.each([
  [{ publicUrl: 'https://a.example/cloud' }, 'api.publicUrl'],
  [{ publicS3Url: 'https://a.example:99999' }, 'port of the URL is invalid'],
  [{ publicHost: 'a.example:80' }, 'api.publicHost'],
  [{ publicUrl: 'https://a.example', publicDashboardUrl: 'https://a.example/' }, 'is the same as'],
  [{ trustedProxies: ['::1', 'proxy.example'] }, '"proxy.example" is not an IP address'],
  [{ trustedProxies: '10.0.0.0/33' }, 'CIDR'],
  [{ trustedProxies: '10.0.0.0/' }, 'CIDR'],
  [{ proxyHeader: 'proxy-protocol' }, 'api.trustedProxies'],
])('%j is refused', (api, message) => {
  expect(() => apiOf(api)).toThrow(withCode('bad-settings', message));
});

test.each([
  ['cloud.example', {}, ['loopback address 127.0.1.1']],
  ['localhost', {}, []],
  ['127.0.0.1', { publicHost: 'cloud.example' }, ['--host 0.0.0.0']],
  ['0.0.0.0', { publicHost: 'cloud.example' }, []],
  ['::1', { publicUrl: 'https://cloud.example' }, ['api.trustedProxies']],
  ['::1', { trustedProxies: '::1' }, ['api.publicUrl']],
])('warnings for --host %s with %j', async (host, api, expected) => {
  const warnings = await addressWarnings(host, apiOf(api), async () => ({ address: '127.0.1.1' }));
  expect(warnings).toEqual(expected.map((part) => expect.stringContaining(part)));
});

test('with a wildcard host, the catalog names the address that the client used', async () => {
  const settings = settingsOf({});
  const originAt = (host: string) =>
    catalogOriginOf(
      { endpoints: endpointsAt(baseAddress, settings.api), host },
      settings,
      undefined,
    );
  expect(await originAt('::')?.(new URL('http://store:18082/v3'))).toBe('http://store:18082');
  expect(originAt('192.0.2.1')).toBeUndefined();
});
