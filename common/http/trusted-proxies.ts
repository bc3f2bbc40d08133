/**
 * The reverse proxies whose statements about a client are believed. Exactly one kind of header is
 * read: a proxy passes on unchanged the kinds that it does not set, so a client could forge those.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { BlockList, isIP } from 'node:net';
import { badInput } from '../input/bad-input.ts';
import { type HttpClient, isValidHost, type RequestHeaders, replaceHost } from './client.ts';
import { unknownAddress } from './proxy-protocol.ts';

/** Plain data, so that it can be sent to a thread. */
export interface ProxyConfig {
  readonly ranges: readonly ReturnType<typeof parseAddressRange>[];
  readonly header: 'x-forwarded' | 'forwarded' | 'proxy-protocol';
  /** The proxy's TLS ports, for PROXY headers without TLS information. */
  readonly tlsPorts: readonly number[];
}

/** An IP address, or a CIDR range. */
export function parseAddressRange(text: string) {
  const [, address = '', prefix] = /^([^/]+)(?:\/(\d+))?$/.exec(text) ?? [];
  const bitsMax = isIP(address) === 4 ? 32 : 128;
  const bits = Number(prefix ?? bitsMax);
  if (isIP(address) !== 0 && bits <= bitsMax) return { address, bits };
  throw badInput(`${JSON.stringify(text)} is not an IP address or CIDR range`);
}

/** Each proxy's report about its peer. The nearest proxy comes last. */
type Hops = Readonly<Record<'for' | 'proto' | 'host', readonly string[]>>;

export class TrustedProxies {
  readonly config: ProxyConfig;
  private readonly ranges = new BlockList();

  constructor(config: ProxyConfig) {
    this.config = config;
    for (const { address, bits } of config.ranges)
      this.ranges.addSubnet(address, bits, familyOf(address));
  }

  includes(address: string): boolean {
    return this.ranges.check(address, familyOf(address));
  }

  /** The client behind a trusted proxy, or `peer` itself. Restores the client's Host header. */
  resolve(request: RequestHeaders, peer: HttpClient): HttpClient {
    const { header } = this.config;
    if (header === 'proxy-protocol' || !this.includes(peer.remoteAddress)) return peer;
    const hops = (header === 'forwarded' ? forwardedHops : xForwardedHops)(request.headers);
    let { remoteAddress } = peer;
    let depth = 0;
    // Everything left of the first untrusted address was written by the client.
    for (const node of hops.for.toReversed()) {
      remoteAddress = addressIn(node);
      depth++;
      if (remoteAddress === unknownAddress || !this.includes(remoteAddress)) break;
    }
    // Some proxies append to these lists, and others replace them.
    const ofClient = (values: readonly string[]): string =>
      values.at(-Math.max(depth, 1)) ?? values[0] ?? '';
    const host = ofClient(hops.host);
    // A forwarded host often lacks the port that Host still has.
    if (isValidHost(host) && !`${request.headers.host}:`.startsWith(`${host}:`))
      replaceHost(request, host);
    const proto = ofClient(hops.proto);
    return { remoteAddress, secure: proto === '' ? peer.secure : /^(https|wss)$/i.test(proto) };
  }
}

const familyOf = (address: string): 'ipv4' | 'ipv6' => (address.includes(':') ? 'ipv6' : 'ipv4');

const listOf = (value: IncomingHttpHeaders[string]): string[] =>
  value === undefined
    ? []
    : String(value)
        .split(',')
        .map((part) => part.trim());

const xForwardedHops = (headers: IncomingHttpHeaders): Hops => ({
  for: listOf(headers['x-forwarded-for']),
  proto: listOf(headers['x-forwarded-proto']),
  host: listOf(headers['x-forwarded-host']),
});

/**
 * RFC 7239. Commas separate even inside quotes: a client's open quote must not swallow what the
 * proxy appended.
 */
function forwardedHops(headers: IncomingHttpHeaders): Hops {
  const elements = listOf(headers.forwarded);
  const values = (pair: RegExp): string[] => elements.map((text) => pair.exec(text)?.[1] ?? '');
  return {
    for: values(/(?:^|;) ?for="?([^";]*)/i),
    proto: values(/(?:^|;) ?proto="?([^";]*)/i),
    host: values(/(?:^|;) ?host="?([^";]*)/i),
  };
}

/** The address without brackets and port. */
function addressIn(node: string): string {
  const address = (/^\[([^\]]+)\]/.exec(node) ?? /^([\d.]+):\w+$/.exec(node))?.[1] ?? node;
  return isIP(address) === 0 ? unknownAddress : address.replace(/^::ffff:(?=\d+\.)/i, '');
}
