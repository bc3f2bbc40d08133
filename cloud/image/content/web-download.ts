/**
 * Downloads for `web-download`: only HTTP and HTTPS on allowed ports, and never from a private
 * address or this cloud's own unless the operator has allowed the host. Each connection, also after
 * a redirect or through a proxy, goes to the very address that was checked.
 */
import { lookup as resolveName } from 'node:dns';
import { BlockList, isIP, type LookupFunction } from 'node:net';
import { networkInterfaces } from 'node:os';
import type { Dispatcher } from 'undici';
import { type Failure, hasProxy, messageOf, openClient } from '#common';
import { isTransientStatus, parseRetryAfterMs } from '#common/http/retry-after';
import type { ImageSettings } from '#core/schemas/image/settings';
import { imageFailure, invalid } from '../failures.ts';

export interface Download {
  readonly body: AsyncIterable<Uint8Array>;
  readonly lengthBytes: number | undefined;
  close(): Promise<void>;
}

export interface PostResult {
  readonly status: number;
  readonly retryAfterMs?: number | undefined;
}

type WebSettings = Pick<
  ImageSettings,
  'webDownloadHosts' | 'webDownloadPorts' | 'webDownloadTimeoutMs' | 'uploadIdleMs'
>;

const redirectsMax = 5;
const uriLengthMax = 4_096;

/** The checks that need no network access. Throws `invalid`. */
export function checkUri(settings: WebSettings, text: string): URL {
  const refused = invalid(`URI for web-download does not pass filtering: ${text.slice(0, 255)}`);
  if (text.length > uriLengthMax || !URL.canParse(text)) throw refused;
  const url = new URL(text);
  if (url.protocol !== 'http:' && url.protocol !== 'https:') throw refused;
  if (url.username !== '' || url.password !== '') throw refused;
  const port = url.port === '' ? (url.protocol === 'http:' ? '80' : '443') : url.port;
  if (!listed(settings.webDownloadPorts, port)) throw refused;
  const host = url.hostname.replace(/^\[|\]$/g, '');
  if (isIP(host) !== 0 && isForbidden(host) && !listed(settings.webDownloadHosts, host))
    throw refused;
  return url;
}

const listed = (list: readonly string[], value: string): boolean =>
  list.includes('*') || list.includes(value.toLowerCase());

interface Sent extends Dispatcher.ResponseData {
  close(): Promise<void>;
}

type Message = Pick<Dispatcher.RequestOptions, 'method' | 'body' | 'signal'> & {
  readonly headers: Readonly<Record<string, string>>;
};

/** One request, on a connection of its own. `url` has passed `checkUri`. */
async function send(settings: WebSettings, url: URL, message: Message): Promise<Sent> {
  const lookup = guardedLookup(settings);
  const target = new URL(url);
  const isNamed = isIP(url.hostname.replace(/^\[|\]$/g, '')) === 0;
  // A proxy would resolve the name by itself, and perhaps to a private address.
  if (hasProxy() && isNamed && !listed(settings.webDownloadHosts, url.hostname))
    target.hostname = await checkedAddress(lookup, url.hostname);
  const client = await openClient(url.href, {
    connect: { lookup, timeout: 10_000, ...(isNamed && { servername: url.hostname }) },
    headersTimeout: settings.uploadIdleMs,
    bodyTimeout: settings.uploadIdleMs,
    maxHeaderSize: 32_768,
  });
  const close = () => client.destroy();
  try {
    const response = await client.request({
      ...message,
      origin: target.origin,
      path: url.pathname + url.search,
      headers: { ...message.headers, host: url.host },
    });
    // A reader gets the error from the stream. Without a reader it must not crash the process.
    response.body.on('error', () => undefined);
    return { ...response, close };
  } catch (error) {
    await close();
    throw error;
  }
}

/** In the form of a URL's host. */
const checkedAddress = (lookup: LookupFunction, name: string): Promise<string> =>
  new Promise((resolve, reject) =>
    lookup(name, {}, (error, address, family) =>
      error === null ? resolve(family === 6 ? `[${address}]` : `${address}`) : reject(error),
    ),
  );

export async function download(
  settings: WebSettings,
  uri: string,
  signal: AbortSignal,
): Promise<Download> {
  const bounded = AbortSignal.any([signal, AbortSignal.timeout(settings.webDownloadTimeoutMs)]);
  try {
    const { body, headers, close } = await follow(settings, uri, bounded);
    const length = Number(headers['content-length']);
    const isPlain = headers['content-encoding'] === undefined && Number.isSafeInteger(length);
    return { body: translated(body, uri), lengthBytes: isPlain ? length : undefined, close };
  } catch (error) {
    throw downloadFailure(uri, error);
  }
}

/** Sends a POST under the same address rules. Returns the status and `Retry-After`. */
export async function postToAllowedHost(
  settings: WebSettings,
  uri: string,
  { body, signal }: { readonly body: string; readonly signal: AbortSignal },
): Promise<PostResult> {
  const headers = { 'content-type': 'application/json', 'user-agent': 'pileus' };
  const message = { method: 'POST', signal, headers, body };
  const answer = await send(settings, checkUri(settings, uri), message);
  await answer.close();
  return { status: answer.statusCode, retryAfterMs: parseRetryAfterMs(answer.headers) };
}

async function follow(settings: WebSettings, uri: string, signal: AbortSignal): Promise<Sent> {
  let at = checkUri(settings, uri);
  for (let redirects = 0; ; redirects++) {
    // Content encoding would change the bytes of the file.
    const headers = { 'accept-encoding': 'identity', 'user-agent': 'pileus-image' };
    const answer = await send(settings, at, { method: 'GET', signal, headers });
    const { statusCode } = answer;
    if (statusCode === 200) return answer;
    await answer.close();
    if (isTransientStatus(statusCode))
      throw transient(`${at.host} answered ${statusCode}.`, parseRetryAfterMs(answer.headers));
    const { location } = answer.headers;
    if (![301, 302, 303, 307, 308].includes(statusCode) || typeof location !== 'string')
      throw invalid(`${at.host} answered ${statusCode}. Check the URL.`);
    if (redirects >= redirectsMax)
      throw invalid(`${at.host} redirects too often. Use the final URL.`);
    if (!URL.canParse(location, at.href))
      throw invalid(`${at.host} redirects to an invalid URL. Use the final URL.`);
    at = checkUri(settings, new URL(location, at.href).href);
  }
}

async function* translated(
  body: AsyncIterable<Uint8Array>,
  uri: string,
): AsyncGenerator<Uint8Array> {
  try {
    yield* body;
  } catch (error) {
    throw downloadFailure(uri, error);
  }
}

function downloadFailure(uri: string, error: unknown): Error {
  if (error instanceof Error && error.name === 'Failure') return error;
  const host = URL.canParse(uri) ? new URL(uri).host : uri.slice(0, 255);
  const cause = error instanceof Error && error.cause !== undefined ? error.cause : error;
  const why = `Cannot download from ${host}: ${messageOf(cause)}.`;
  const isInterrupted = error instanceof Error && interruptions.test(Reflect.get(error, 'code'));
  return isInterrupted ? transient(why) : imageFailure('invalid', { why }, error);
}

const interruptions = /^(ECONNRESET|ETIMEDOUT|EAI_AGAIN|UND_ERR_(SOCKET|\w+_TIMEOUT))$/;

/** An operation retries a failure that specifies a delay. */
const transient = (reason: string, retryAfterMs = 0): Failure =>
  imageFailure('invalid', {
    why: `${reason} Try again later.`,
    retryAfterMs: Math.max(retryAfterMs, 2_000),
  });

/** Resolves a name and lets only allowed addresses through. */
function guardedLookup(settings: WebSettings): LookupFunction {
  return (hostname, options, callback) => {
    resolveName(hostname, { order: 'ipv4first', ...options, all: true }, (error, addresses) => {
      if (error !== null) return callback(error, '', 4);
      const open = listed(settings.webDownloadHosts, hostname);
      const allowed = addresses.filter(({ address }) => open || !isForbidden(address));
      const [first] = allowed;
      if (first === undefined)
        return callback(
          new Error('its address is private, and the operator has not allowed this host'),
          '',
          4,
        );
      if (options.all === true) return callback(null, allowed);
      callback(null, first.address, first.family);
    });
  };
}

/** Includes this machine's public addresses, because its listeners trust local callers. */
const isForbidden = (address: string): boolean => isNonPublicAddress(address) || isOwn(address);

function isOwn(address: string): boolean {
  const own = new BlockList();
  for (const one of Object.values(networkInterfaces()).flat())
    if (one !== undefined) own.addAddress(one.address, one.family === 'IPv4' ? 'ipv4' : 'ipv6');
  return own.check(address, isIP(address) === 4 ? 'ipv4' : 'ipv6');
}

// The special-purpose ranges of RFC 6890. IPv4 has its own list, because in a shared one
// `::ffff:0:0/96` would match every IPv4 address.
const inside4 = new BlockList();
const inside6 = new BlockList();
for (const [network, prefix] of [
  ['0.0.0.0', 8],
  ['10.0.0.0', 8],
  ['100.64.0.0', 10],
  ['127.0.0.0', 8],
  ['169.254.0.0', 16],
  ['172.16.0.0', 12],
  ['192.0.0.0', 24],
  ['192.0.2.0', 24],
  ['192.88.99.0', 24],
  ['192.168.0.0', 16],
  ['198.18.0.0', 15],
  ['198.51.100.0', 24],
  ['203.0.113.0', 24],
  ['224.0.0.0', 4],
  ['240.0.0.0', 4],
] as const)
  inside4.addSubnet(network, prefix, 'ipv4');
for (const [network, prefix] of [
  ['::', 96],
  ['::ffff:0:0', 96],
  ['64:ff9b::', 96],
  ['64:ff9b:1::', 48],
  ['100::', 64],
  // Teredo, ORCHID and other protocol assignments.
  ['2001::', 23],
  ['2001:db8::', 32],
  ['2002::', 16],
  ['3fff::', 20],
  ['5f00::', 16],
  ['fc00::', 7],
  ['fe80::', 10],
  ['fec0::', 10],
  ['ff00::', 8],
] as const)
  inside6.addSubnet(network, prefix, 'ipv6');

/** Loopback, link-local, private, reserved, or an IPv4 address embedded in IPv6. */
export const isNonPublicAddress = (address: string): boolean =>
  isIP(address) === 4 ? inside4.check(address, 'ipv4') : inside6.check(address, 'ipv6');
