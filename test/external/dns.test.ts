// @covers common/http
import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { VirtualClock } from '#common';
import type { Exchange } from '../../proxy/exchange.ts';
import { createHostNames } from '../../proxy/swift/host-names.ts';
import { textReply } from '../../proxy/swift/refusal.ts';
import type { SwiftServices } from '../../proxy/swift/swift-request.ts';
import { host } from './daemon.ts';

const rcodes = { silent: -1, ok: 0, servfail: 2, nxdomain: 3 };
/** A CNAME record for the name in the question, with a TTL of 0. */
const record = Buffer.from('\xc0\x0c\0\x05\0\x01\0\0\0\0\0\x0e\x01a\x05store\x04test\0', 'latin1');

test('a CNAME outlasts a failing DNS server, whose failures are not cached', async () => {
  let rcode = 0;
  const server = createSocket('udp4', (query, { port }) => {
    const head = query.subarray(0, query.indexOf(0, 12) + 5);
    head.set([0x81, 0x80 | rcode, 0, 1, 0, Number(rcode === 0), 0, 0, 0, 0], 2);
    if (rcode >= 0) server.send(rcode === 0 ? [head, record] : head, port, host);
  });
  await once(server.bind(0, host), 'listening');
  onTestFinished(() => void server.close());
  const resolver = new Resolver({ timeout: 2_000, tries: 1 });
  resolver.setServers([`${host}:${server.address().port}`]);
  const clock = new VirtualClock();
  const swift = { storageDomains: ['store.test'], cnameLookups: true, cnameDepthMax: 1 };
  const services = { clock, swift, offers: new Set(['cname-lookup']) } as unknown as SwiftServices;
  const handle = createHostNames(services, (name) => resolver.resolveCname(name));
  const statusWhen = async (state: keyof typeof rcodes) => {
    rcode = rcodes[state];
    const exchange = { url: '/', headers: { host: 'www.site.test' } } as unknown as Exchange;
    return (await handle?.(exchange, async () => textReply(200, '', {})))?.status;
  };
  expect([await statusWhen('servfail'), await statusWhen('ok')]).toEqual([400, 200]);
  for (const state of ['silent', 'servfail', 'nxdomain'] as const) {
    await clock.advance(3_600_000);
    expect(await statusWhen(state), state).toBe(state === 'nxdomain' ? 400 : 200);
  }
});
