/** COPY and `X-Copy-From`, as GET and PUT subrequests so that quotas and versioning apply. */

import { Buffer } from 'node:buffer';
import type { ObjectAddress, StoredObject } from '#objects';
import type { Reply } from '../../exchange.ts';
import { discardBody } from '../../send-stream.ts';
import { loadAccountRight } from '../access/account-acl.ts';
import { withHeartbeat } from '../heartbeat.ts';
import { renderReport, reportFormat } from '../objects/bulk-report.ts';
import { parseObjectPath } from '../objects/object-path.ts';
import { checkAccount } from '../objects/put-symlink.ts';
import {
  htmlHeaders,
  isSuccess,
  page,
  reasonOf,
  refusal,
  renderingFailures,
  statusLine,
} from '../refusal.ts';
import { headersOf, subRequest } from '../sub-request.ts';
import {
  headerOf,
  isObjectRequest,
  type ObjectRequest,
  type SwiftHandler,
  type SwiftRequest,
  type SwiftServices,
  type SwiftStage,
  ticketOf,
} from '../swift-request.ts';
import { decodePercent, encodePercent, isTrue, titleCase } from '../text.ts';

export function createCopy(services: SwiftServices): SwiftStage {
  return (request, next) => {
    if (!isObjectRequest(request)) return next(request);
    const { exchange } = request;
    if (exchange.method === 'COPY') return copyTo(request, next, services);
    if (exchange.method === 'PUT' && headerOf(exchange, 'x-copy-from'))
      return copyFrom(request, next, services);
    return next(request);
  };
}

async function copyTo(
  request: ObjectRequest,
  next: SwiftHandler,
  services: SwiftServices,
): Promise<Reply> {
  const { exchange, path } = request;
  const destination = headerOf(exchange, 'destination');
  if (!destination)
    throw refusal('precondition-failed', 'Destination header required', htmlHeaders);
  const header = headerOf(exchange, 'destination-account');
  const account = header === undefined ? path.account : checkAccount(decodePercent(header));
  const target = { account, ...parseObjectPath('Destination', destination) };
  return await copy({ request, next, services }, path, target);
}

async function copyFrom(
  request: ObjectRequest,
  next: SwiftHandler,
  services: SwiftServices,
): Promise<Reply> {
  const { exchange, path } = request;
  if (exchange.body.length !== 0)
    throw refusal('bad-request', 'Copy requests require a zero byte body');
  const header = headerOf(exchange, 'x-copy-from-account');
  const account = header ? checkAccount(decodePercent(header)) : path.account;
  const source = parseObjectPath('X-Copy-From', headerOf(exchange, 'x-copy-from') ?? '');
  return await copy({ request, next, services }, { account, ...source }, path);
}

interface CopyContext {
  readonly request: ObjectRequest;
  readonly next: SwiftHandler;
  readonly services: SwiftServices;
}

async function copy(
  context: CopyContext,
  source: ObjectAddress,
  target: ObjectAddress,
): Promise<Reply> {
  const { request, next, services } = context;
  for (const { account } of [source, target])
    await loadAccountRight(request.caller, account, services);
  const read = await readSource(context, source);
  const { reply: sourceReply } = read;
  if (sourceReply.status >= 300) return sourceReply;
  const length = Number(
    sourceReply.headers['Content-Length'] ?? sourceReply.headers['content-length'],
  );
  if (!(length <= services.settings.objectBytesMax)) return page(413);
  const headers = sinkHeaders(request, read);
  const body = sourceReply.body ?? Buffer.alloc(0);
  const sink = subRequest(request, {
    method: 'PUT',
    path: target,
    query: sinkQuery(request, read),
    headers,
    body:
      typeof body === 'string'
        ? Buffer.from(body)
        : Buffer.isBuffer(body)
          ? body
          : ticketOf(request).paced(body),
    length,
  });
  if (sourceReply.status === 200 && read.object !== undefined) sink.found.object = read.object;
  // A copy that shares blobs, or is refused, does not read the body.
  const store = () => next(sink).finally(() => discardBody(body));
  const copiedFrom = copiedFromHeaders(source, sourceReply, headers);
  if (isTrue(request.query.get('heartbeat')))
    return heartbeatReply(request, services, copiedFrom, () => renderingFailures(store));
  const stored = await store();
  if (!isSuccess(stored)) return stored;
  return { ...stored, headers: { ...stored.headers, ...copiedFrom } };
}

function heartbeatReply(
  { exchange }: ObjectRequest,
  { clock }: SwiftServices,
  copiedFrom: Readonly<Record<string, string | number>>,
  store: () => Promise<Reply>,
): Reply {
  const format = reportFormat(exchange);
  const outcome = async () => {
    const reply = await store();
    const status = statusLine(reply.status);
    const isStored = isSuccess(reply);
    const fields = {
      ...copiedFrom,
      ...(isStored ? reply.headers : {}),
      'Response Status': status,
      'Response Body': isStored ? '' : reasonOf(reply.status),
    };
    const failed = isStored ? [] : [[String(copiedFrom['X-Copied-From']), status] as const];
    return renderReport(format, fields, failed, 'copy');
  };
  const body = withHeartbeat(clock, outcome);
  return { status: 202, headers: { 'Content-Type': format }, body };
}

interface Source {
  readonly reply: Reply;
  readonly object: StoredObject | undefined;
  readonly isManifest: boolean;
}

async function readSource({ request, next }: CopyContext, source: ObjectAddress): Promise<Source> {
  const headers = headersOf(request.exchange);
  for (const name of copyHeaders) delete headers[name];
  const read = async (query: SwiftRequest['query'], isManifest: boolean): Promise<Source> => {
    const get = subRequest(request, { method: 'GET', path: source, query, headers });
    const reply = await renderingFailures(() => next(get));
    return { reply, object: get.found.object, isManifest };
  };
  if (request.query.get('multipart-manifest') !== 'get') return await read(request.query, false);
  const manifest = await read(new Map([...request.query, ['format', 'raw']]), true);
  const { body } = manifest.reply;
  if (!(Buffer.isBuffer(body) && body.equals(Buffer.from('[]')))) return manifest;
  // An S3 multipart object has no manifest, so its data is copied instead.
  return await read(without(request.query, 'multipart-manifest'), false);
}

const copyHeaders = ['x-copy-from', 'x-copy-from-account', 'destination', 'destination-account'];

function without(query: SwiftRequest['query'], ...names: readonly string[]): SwiftRequest['query'] {
  return new Map([...query].filter(([name]) => !names.includes(name)));
}

function sinkQuery({ query }: ObjectRequest, { reply, isManifest }: Source): SwiftRequest['query'] {
  const rest = without(query, 'multipart-manifest', 'version-id', 'heartbeat');
  const isStatic = reply.headers['X-Static-Large-Object'] !== undefined;
  return isManifest && isStatic ? new Map([...rest, ['multipart-manifest', 'put']]) : rest;
}

/** These headers describe the source's storage or transfer, and are never copied. */
const sourceOnly = new Set([
  'x-static-large-object',
  'x-object-manifest',
  'etag',
  'content-type',
  'content-length',
  'content-range',
  'x-timestamp',
  'last-modified',
]);

/** Request headers that apply only to reading the source. */
const readOnly = ['range', 'if-match', 'if-none-match', 'trailer', 'expect'];

/** The request's headers override the source's, or replace them with `X-Fresh-Metadata`. */
function sinkHeaders(
  { exchange }: ObjectRequest,
  { reply: sourceReply, isManifest }: Source,
): Record<string, string> {
  const own = headersOf(exchange);
  const copied: Record<string, string> = {};
  const isFresh = isTrue(own['x-fresh-metadata']);
  for (const [name, value] of Object.entries(sourceReply.headers)) {
    const lower = name.toLowerCase();
    if (isFresh ? lower.startsWith('x-symlink-target') : !sourceOnly.has(lower))
      copied[lower] = String(value);
  }
  const headers = { ...copied, ...own };
  for (const name of [...copyHeaders, ...readOnly]) delete headers[name];
  const isLarge = sourceReply.headers['X-Static-Large-Object'] !== undefined;
  const manifest = sourceReply.headers['X-Object-Manifest'];
  if (manifest !== undefined && isManifest) headers['x-object-manifest'] = String(manifest);
  if (sourceReply.status === 200 && !isLarge && (manifest === undefined || isManifest))
    headers.etag = String(sourceReply.headers.Etag ?? '');
  else delete headers.etag;
  if (!own['content-type'])
    headers['content-type'] = String(sourceReply.headers['Content-Type'] ?? '');
  return headers;
}

function copiedFromHeaders(
  source: ObjectAddress,
  sourceReply: Reply,
  sent: Readonly<Record<string, string>>,
): Record<string, string | number> {
  const { 'Last-Modified': modified, 'X-Object-Version-Id': version } = sourceReply.headers;
  const headers: Record<string, string | number> = {
    'X-Copied-From': encodePercent(`${source.container}/${source.object}`),
    'X-Copied-From-Account': encodePercent(source.account),
    ...(modified === undefined ? {} : { 'X-Copied-From-Last-Modified': modified }),
    ...(version === undefined ? {} : { 'X-Copied-From-Version-Id': version }),
  };
  for (const [name, value] of Object.entries(sent))
    if (name.startsWith('x-object-meta-') || name === 'x-delete-at')
      headers[titleCase(name)] = value;
  return headers;
}
