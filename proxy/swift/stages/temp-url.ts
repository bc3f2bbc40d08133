/**
 * Temporary URLs: a signature by an account or container key allows one method on one object or
 * prefix until it expires. Other query parameters, and headers that could reach other objects, have
 * no effect. In a static site, folders under a signed prefix are served as pages.
 */

import { createHmac } from 'node:crypto';
import { BlockList, isIP } from 'node:net';
import type { Grant } from '../../access/caller.ts';
import type { Reply, ReplyHeaders } from '../../exchange.ts';
import { linkUseNotes } from '../access/link-uses.ts';
import { findLinkGrant } from '../access/share-links.ts';
import { digestProblem, isSignature, readSignature, type Signature } from '../access/signatures.ts';
import { signingKeys } from '../access/signing-keys.ts';
import { headerFilter } from '../header-filter.ts';
import { htmlHeaders, isSuccess, page, refusal, renderingFailures, textReply } from '../refusal.ts';
import { granted, headersOf, subRequest } from '../sub-request.ts';
import {
  type ContainerRequest,
  headerOf,
  isContainerRequest,
  isObjectRequest,
  type ObjectRequest,
  type SwiftHandler,
  type SwiftRequest,
  type SwiftServices,
  type SwiftStage,
} from '../swift-request.ts';
import { encodePercent, titleCase } from '../text.ts';
import { folderPageHeader } from './static-web.ts';

/** These headers would let the bearer reach objects that the signature does not name. */
const disallowed = ['x-object-manifest', 'x-symlink-target', 'x-copy-from'];

type TempUrlRequest = ObjectRequest | ContainerRequest;

interface Signed {
  readonly signature: Signature;
  readonly expiresS: number;
  readonly prefix: string | undefined;
  readonly ipRange: string | undefined;
}

export function createTempUrl(services: SwiftServices): SwiftStage {
  const { swift } = services;
  const methods = new Set(swift.tempUrlMethods);
  const dropIncoming = headerFilter(swift.tempUrlIncomingRemove, swift.tempUrlIncomingAllow);
  const dropOutgoing = headerFilter(swift.tempUrlOutgoingRemove, swift.tempUrlOutgoingAllow);
  const noteUse = linkUseNotes(services);

  const serve = async (request: SwiftRequest, next: SwiftHandler): Promise<Reply> => {
    const { exchange } = request;
    const signed = readSigned(request, services.clock.latestUs());
    const because = (cause: string) => {
      if (exchange.trace) exchange.trace.cause = `the temporary URL ${cause}`;
      return invalid(request);
    };
    if (signed === undefined) return because('has expired, or is malformed');
    const problem = digestProblem(signed.signature, swift.digests);
    if (problem !== undefined) return invalid(request, `: ${problem}`);
    if (!methods.has(exchange.method) || !isMeant(request, signed))
      return because('cannot be used with this method or path');
    if (!isFrom(exchange.peer?.remoteAddress, signed.ipRange))
      return because('is for other client addresses');
    const found = await findGrant(request, signed, services);
    if (found === undefined) return because('is not signed by a present key for this request');
    const { id, grant } = found;
    noteUse(id);
    if (exchange.method !== 'GET' && exchange.method !== 'HEAD') refuseDisallowed(request);
    const reply = await renderingFailures(() => next(narrowed(request, grant, dropIncoming)));
    // The signature does not grant the container's own listing.
    if (!isObjectRequest(request) && isSuccess(reply) && !isFolderPage(reply))
      return invalid(request);
    return withDownloadHeaders(request, signed, clean(reply, dropOutgoing));
  };
  return (request, next) => {
    const { query, exchange } = request;
    if (query.size === 0 || exchange.method === 'OPTIONS') return next(request);
    if (!query.has('temp_url_sig') && !query.has('temp_url_expires')) return next(request);
    return serve(request, next);
  };
}

/** An object, or the root of a site. */
function isMeant(request: SwiftRequest, { prefix }: Signed): request is TempUrlRequest {
  if (isObjectRequest(request)) return true;
  const { method } = request.exchange;
  return isContainerRequest(request) && prefix === '' && (method === 'GET' || method === 'HEAD');
}

const isFolderPage = ({ headers }: Reply): boolean => headers[folderPageHeader] !== undefined;

function invalid({ exchange }: SwiftRequest, reason = ''): Reply {
  const headers = { 'WWW-Authenticate': 'Swift realm="unknown"' };
  if (exchange.method === 'HEAD') return { ...page(401, headers), body: '' };
  return textReply(401, `401 Unauthorized: Temp URL invalid${reason}\n`, headers);
}

function readSigned({ query }: SwiftRequest, nowUs: number): Signed | undefined {
  const signature = readSignature(query.get('temp_url_sig') ?? '');
  const expiresS = readExpiry(query.get('temp_url_expires') ?? '');
  if (signature === undefined || expiresS === undefined || expiresS * 1_000_000 < nowUs)
    return undefined;
  return {
    signature,
    expiresS,
    prefix: query.get('temp_url_prefix'),
    ipRange: query.get('temp_url_ip_range') || undefined,
  };
}

/** Seconds since 1970, also as `2026-11-27T22:00:00Z`. */
function readExpiry(text: string): number | undefined {
  if (/^\s*[-+]?\d{1,15}\s*$/.test(text)) return Number(text);
  if (!/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/.test(text)) return undefined;
  const ms = Date.parse(text);
  return Number.isNaN(ms) ? undefined : ms / 1000;
}

function isFrom(address: string | undefined, range: string | undefined): boolean {
  if (range === undefined) return true;
  const [network = '', bits] = range.split('/');
  const family = isIP(network) === 6 ? 'ipv6' : 'ipv4';
  const most = family === 'ipv6' ? 128 : 32;
  const length = bits === undefined ? most : /^\d{1,3}$/.test(bits) ? Number(bits) : -1;
  if (address === undefined || isIP(network) === 0 || length < 0 || length > most) return false;
  const client = address.startsWith('::ffff:') ? address.slice(7) : address;
  // A BlockList treats IPv4 as part of ::/96, which an IPv6 range must not match.
  if (isIP(client) !== isIP(network)) return false;
  const list = new BlockList();
  list.addSubnet(network, length, family);
  return list.check(client, family);
}

/** Undefined if no key and no share link matches the signature. */
async function findGrant(
  { path, exchange }: TempUrlRequest,
  signed: Signed,
  services: SwiftServices,
): Promise<{ readonly id: string; readonly grant: Grant } | undefined> {
  const { prefix } = signed;
  const { object = '' } = path;
  if (prefix !== undefined && !object.startsWith(prefix)) return undefined;
  const base = `/v1/${path.account}/${path.container}/`;
  const below = (front: string) =>
    prefix === undefined ? `${front}${base}${object}` : `prefix:${front}${base}${prefix}`;
  // Behind a shared address, the client may sign the path with or without the prefix.
  const targets = ['', exchange.prefix ?? ''].map(below);
  // A signature for GET, PUT or POST also allows HEAD.
  const methods = exchange.method === 'HEAD' ? ['HEAD', 'GET', 'POST', 'PUT'] : [exchange.method];
  const keys = await signingKeys(services, path.account, path.container);
  for (const { key, id, grant } of keys)
    for (const method of methods)
      for (const target of targets)
        if (isSignature(signed.signature, sign(signed, method, target, key)))
          return { id, grant: prefix === undefined ? grant : { ...grant, prefix } };
  if (prefix !== undefined || !methods.includes('GET')) return undefined;
  const { expiresS, signature } = signed;
  return await findLinkGrant(services, { ...path, object, expiresS, signature: signature.bytes });
}

function sign(
  { signature, expiresS, ipRange }: Signed,
  method: string,
  target: string,
  key: string,
) {
  const lines = [...(ipRange === undefined ? [] : [`ip=${ipRange}`]), method, expiresS, target];
  return createHmac(signature.digest, key).update(lines.join('\n')).digest();
}

function refuseDisallowed({ exchange }: SwiftRequest): void {
  for (const name of disallowed)
    if (headerOf(exchange, name) !== undefined)
      throw refusal(
        'bad-request',
        `The header '${titleCase(name)}' is not allowed in this tempurl`,
        htmlHeaders,
      );
}

/** The parameters that a folder page repeats in its links, and the file name. */
const retainedQuery = [
  ...['temp_url_sig', 'temp_url_expires', 'temp_url_prefix', 'temp_url_ip_range'],
  ...['inline', 'filename'],
];

/** Limits the request to the signature's grant, and drops other parameters. */
function narrowed(
  request: TempUrlRequest,
  grant: Grant,
  drops: (name: string) => boolean,
): SwiftRequest {
  const { exchange, caller, query } = request;
  const headers = headersOf(exchange);
  for (const name of Object.keys(headers)) if (drops(name)) delete headers[name];
  const inner = subRequest(request, { method: exchange.method, path: request.path, headers });
  return {
    ...inner,
    // The body and its length headers are passed on unchanged.
    exchange: { ...inner.exchange, headers: { ...headers }, body: exchange.body },
    query: new Map([...query].filter(([name]) => retainedQuery.includes(name))),
    caller: granted(caller, grant),
  };
}

function clean(reply: Reply, drops: (name: string) => boolean): Reply {
  const headers = Object.entries(reply.headers).filter(([name]) => !drops(name.toLowerCase()));
  return { ...reply, headers: Object.fromEntries(headers) };
}

function withDownloadHeaders(
  { exchange, path, query }: TempUrlRequest,
  signed: Signed,
  reply: Reply,
): Reply {
  if ((exchange.method !== 'GET' && exchange.method !== 'HEAD') || !isSuccess(reply)) return reply;
  const { [folderPageHeader]: folderPage, ...own } = reply.headers;
  const filename = query.get('filename');
  const present = own['Content-Disposition'];
  let disposition = present === undefined ? undefined : String(present);
  if (query.has('inline') || folderPage !== undefined)
    disposition = filename ? named('inline', filename) : 'inline';
  else if (filename) disposition = named('attachment', filename);
  else disposition ??= named('attachment', nameOf(path));
  const headers: ReplyHeaders = {
    ...own,
    'Content-Disposition': disposition.replaceAll('\n', '%0A'),
    Expires: new Date(signed.expiresS * 1000).toUTCString(),
  };
  return { ...reply, headers };
}

const nameOf = ({ object = '' }: TempUrlRequest['path']): string =>
  object.replace(/(?<!\/)\/+$/, '').replace(/^.*\//, '');

function named(kind: string, filename: string): string {
  const encoded = encodePercent(filename);
  return `${kind}; filename="${encoded.replaceAll('%20', ' ')}"; filename*=UTF-8''${encoded}`;
}
