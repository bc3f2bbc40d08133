import { expect, test } from 'vitest';
import { parseProxyHeader } from './proxy-protocol.ts';
import { type ProxyConfig, parseAddressRange, TrustedProxies } from './trusted-proxies.ts';

function resolve(header: ProxyConfig['header'], sent: Record<string, string>): string {
  const proxies = new TrustedProxies({
    ranges: ['10.0.0.0/24', 'fd00::/8'].map(parseAddressRange),
    header,
    tlsPorts: [],
  });
  const request = { headers: { host: 'h:8443', ...sent }, rawHeaders: ['host', 'h:8443'] };
  const client = proxies.resolve(request, { remoteAddress: '::ffff:10.0.0.1', secure: false });
  return `${client.remoteAddress} ${client.secure} ${request.rawHeaders[1]}`;
}

test.each([
  ['192.0.2.9, 192.0.2.1', 'https, http', '', '192.0.2.1 false h:8443'],
  ['10.0.0.7, 192.0.2.1, fd00::2', 'HTTPS', 'public', '192.0.2.1 true public'],
  ['192.0.2.1:5000,10.0.0.2', 'https,http', 'h', '192.0.2.1 true h:8443'],
  ['[2001:db8::1]:5000', 'wss', 'a/b', '2001:db8::1 true h:8443'],
  ['::ffff:192.0.2.1', '', '', '192.0.2.1 false h:8443'],
  ['192.0.2.9, unknown', '', '', '0.0.0.0 false h:8443'],
])('X-Forwarded-For %j, -Proto %j, -Host %j', (address, proto, host, expected) => {
  const sent = { 'x-forwarded-for': address, 'x-forwarded-proto': proto, 'x-forwarded-host': host };
  expect(resolve('x-forwarded', { ...sent, forwarded: 'for=192.0.2.8' })).toBe(expected);
});

test.each([
  ['For="[2001:db8::1]:1";proto=https;host="public:1", for=10.0.0.2', '2001:db8::1 true public:1'],
  ['proto=https;for="192.0.2.9, for=192.0.2.1', '192.0.2.1 false h:8443'],
  ['for=_hidden; proto=https', '0.0.0.0 true h:8443'],
])('Forwarded: %s', (forwarded, expected) => {
  expect(resolve('forwarded', { forwarded, 'x-forwarded-for': '192.0.2.8' })).toBe(expected);
});

const v2 = (hex: string) =>
  Buffer.from(`0d0a0d0a000d0a515549540a${hex.replaceAll(' ', '')}`, 'hex');
const ipv6 = `20010db8${'00'.repeat(11)}01`;

test.each([
  [Buffer.from('PROXY TCP6 2001:db8::1 ::1 1 443\r\n'), ['2001:db8::1', 443, false]],
  [Buffer.from('PROXY UNKNOWN\r\n'), ['0.0.0.0', 0, false]],
  [
    v2('21 11 0018 c0000201 0a000001 0001 01bb 04 0001 00 20 0005 0100000000'),
    ['192.0.2.1', 443, true],
  ],
  [v2('21 11 0014 c0000201 0a000001 0001 0050 20 0005 0000000000'), ['192.0.2.1', 80, false]],
  [v2(`21 21 0024 ${ipv6} ${ipv6} 0001 0050`), ['2001:db8::1', 80, false]],
  [v2('20 00 0000'), []],
])('PROXY header %# is read once it is complete', (bytes, [address, destinationPort, usedTls]) => {
  for (let length = 0; length < bytes.length; length++)
    expect(parseProxyHeader(bytes.subarray(0, length))).toBe('incomplete');
  expect(parseProxyHeader(Buffer.concat([bytes, Buffer.from('GET /\r\n')]))).toEqual({
    lengthBytes: bytes.length,
    client: address && { address, destinationPort, usedTls },
  });
});

test.each([
  Buffer.from('POST'),
  Buffer.from('PROXY TCP4 ::1 ::1 1 2\r\n'),
  Buffer.from(`PROXY UNKNOWN ${'x'.repeat(100)}`),
  v2('31 11 0000'),
  v2('21 11 0002 0000'),
])('malformed PROXY header %# is refused', (bytes) => {
  expect(parseProxyHeader(bytes)).toBe('invalid');
});
