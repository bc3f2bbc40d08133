/**
 * The S3 request handler, which never throws.
 *
 * 1. Find the bucket and key in the path or the host name.
 * 2. Authenticate the caller.
 * 3. Find the operation in the route table. `dispatch/authorizer.ts` authorizes and runs it.
 * 4. Convert any exception into an error document.
 */

import { hash } from 'node:crypto';
import { type Clock, type ProcessContext, randomHex } from '#common';
import type { AuditSink } from '#common/audit/audit-record';
import type { BodySource, ObjectService } from '#objects';
import type { AccessRules } from '../access/caller.ts';
import { freeTicket } from '../admission/ticket.ts';
import type { Authenticator } from '../authenticator.ts';
import { type Exchange, type Handler, singleChunk } from '../exchange.ts';
import { SiteOrigins } from '../sites/site-origins.ts';
import { localDomains } from '../sites/site-urls.ts';
import { directoryOf } from './access/check-principals.ts';
import type { AccessLog } from './access-log.ts';
import { auditEntryOf, mayBeAudited } from './audit.ts';
import type { Delegation, DispatchServices, S3Exchange } from './context.ts';
import { countOperations } from './count-operations.ts';
import { website } from './dispatch/object-routes.ts';
import type { Accounts } from './iam/accounts.ts';
import { KeyUses } from './iam/key-uses.ts';
import { isQueryRequest, refuseQuery } from './iam/query-api.ts';
import type { AdminRoute } from './minio/admin/admin-api.ts';
import { refuseMinioExtensions } from './minio/extensions.ts';
import { type Notifier, silentNotifier } from './notify/notifier.ts';
import type { TargetAdmin } from './notify/targets/target-admin.ts';
import {
  controlAddress,
  controlError,
  isControlRequest,
  unknownControlOperation,
} from './operations/service/control.ts';
import {
  createHealthProbe,
  explainMinioUrl,
  type HealthProbe,
  isAdminPath,
  isHealthProbe,
  refuseEventStream,
} from './operations/service/minio.ts';
import type { ForeignStores } from './replication/foreign-stores.ts';
import { crossOrigin, preflight } from './reply/cross-origin.ts';
import { addSpelt } from './reply/header-spelling.ts';
import { errorDocument, renderedError, type S3ErrorContext } from './reply/render-error.ts';
import { S3Failure } from './reply/s3-failure.ts';
import { addressOf, checkedKey, type S3Address, virtualBucket } from './request/address.ts';
import {
  findRoute,
  levelOf,
  methodsOf,
  refuseMisspelt,
  unknownSubresource,
} from './request/find-route.ts';
import { isMethodRefusal, methodNotAllowed, refuseMisplaced } from './request/misplaced.ts';
import { decodePercent, parseQuery } from './request/query.ts';
import type { RequestTrace, S3Reply, S3Request } from './request/request.ts';
import { type RequestHead, readHead, withoutEmptyOptions } from './request/request-head.ts';
import {
  bucketAtSlot,
  isSitePath,
  redirectFormerLink,
  redirectToSite,
  type SiteParts,
} from './request/site-visit.ts';
import { controlRoutes } from './routes.ts';
import type { S3Settings } from './settings.ts';
import { authenticate } from './sigv4/authenticate.ts';
import type { AuthenticateOptions } from './sigv4/authenticated.ts';
import { claimedKeyOf } from './sigv4/find-key.ts';
import { SigningKeys } from './sigv4/signing-key.ts';
import { refuseUnsupported } from './unsupported.ts';

export interface S3Options
  extends Pick<ProcessContext, 'clock' | 'random' | 'log' | 'observers' | 'metrics'> {
  readonly objects: ObjectService;
  readonly authenticator: Pick<
    Authenticator,
    's3Secret' | 'findOwner' | 'hasUser' | 'isProjectOpen'
  > &
    Partial<Pick<Authenticator, 'validateToken' | 'openId' | 'names' | 'findUser'>>;
  readonly settings: S3Settings;
  /** If absent, notification configurations are rejected. */
  readonly notifier?: Notifier;
  readonly targetAdmin?: TargetAdmin | undefined;
  /** If absent, IAM and STS are disabled. */
  readonly accounts?: Accounts;
  /** If absent, websites have only host names. */
  readonly sites?: SiteOrigins;
  readonly version?: string;
  readonly accessLog?: AccessLog;
  readonly audit?: AuditSink | undefined;
  readonly foreignStores?: ForeignStores | undefined;
  readonly symlinkHopsMax?: number | undefined;
  readonly accessRules?: AccessRules | undefined;
}

/** Browsers then neither guess a type, nor reuse a response without CORS headers for a script. */
const minioHeaders = { 'X-Content-Type-Options': 'nosniff', vary: 'Origin' };

export function createS3Handler(options: S3Options): Handler {
  const { authenticator, clock, settings, objects, random } = options;
  const baseDomains = settings.baseDomains;
  const proving: AuthenticateOptions = {
    authenticator,
    clock,
    keys: new SigningKeys(settings.signingKeysMax),
    clockSkewMaxS: settings.clockSkewMaxS,
    region: settings.region,
    baseDomains,
    followsMinio: settings.followsMinio,
    ...(options.accounts === undefined ? {} : { accounts: options.accounts }),
  };
  const services: DispatchServices = {
    objects,
    buckets: {
      update: (...all) => objects.containers.update(...all),
      delete: ({ account, name }) => objects.containers.delete(account, name),
    },
    settings,
    clock,
    random,
    log: options.log,
    proving,
    notifier: options.notifier ?? silentNotifier,
    targetAdmin: options.targetAdmin,
    foreignStores: options.foreignStores,
    symlinkHopsMax: options.symlinkHopsMax,
    accessRules: options.accessRules,
    accounts: options.accounts,
    keyUses: new KeyUses({ records: objects.records, clock, log: options.log }),
    openId: authenticator.openId,
    openIdProviders: settings.openIdProviders,
    version: options.version ?? '',
    startedMs: clock.monotonicMs(),
    directory: directoryOf(authenticator, options.accounts?.store),
    nameSources: { objects, authenticator },
    isProjectOpen: (id) => authenticator.isProjectOpen(id),
    // Without a project directory, every ID is accepted.
    findOwner: async (query) =>
      authenticator.findOwner === undefined
        ? { id: query.id, displayName: '' }
        : await authenticator.findOwner(query),
  };
  const count = countOperations(options.metrics);
  const health = createHealthProbe(objects, clock);
  const websites = [...settings.websiteDomains, localDomains.s3];
  const sites =
    options.sites ??
    new SiteOrigins('s3', { objects, clock, log: options.log, observers: options.observers });
  const siteParts = { objects, sites, domains: settings.websiteDomains };
  // Identifies this process in its responses.
  const hostId = random.bytes(24).toString('base64');
  return async (exchange) => {
    const requestId = randomHex(random, 8).toUpperCase();
    const nowMs = clock.nowUs() / 1000;
    const trace: RequestTrace = {
      operation: 'unknown',
      caller: undefined,
      account: undefined,
      bucket: undefined,
      object: undefined,
    };
    const progress: Progress = { trace };
    exchange.trace = trace;
    let reply: S3Reply;
    try {
      reply = await serve(exchange, {
        baseDomains,
        websites,
        siteParts,
        health,
        proving,
        services,
        progress,
        requestId,
        hostId,
        nowMs,
      });
    } catch (thrown) {
      const error = progress.admin ? thrown : explainMinioUrl(thrown, exchange.url);
      exchange.failure = error;
      trace.claimedKey = claimedKeyOf(thrown);
      if (progress.admin) reply = progress.admin.refuse(error, requestId);
      else if (progress.isControl) reply = controlError(renderedError(error), requestId);
      else if (isQueryRequest(exchange) && !isMethodRefusal(error))
        reply = refuseQuery(error, requestId);
      else reply = refuse(error, exchange, { requestId, hostId });
    }
    const { operation, container } = trace;
    trace.account = container?.account;
    if (container !== undefined)
      exchange.addressed = { account: container.account, container: container.name };
    count(operation, reply.status);
    if (options.accessLog !== undefined)
      note(options.accessLog, exchange, { progress, reply, clock });
    if (options.audit !== undefined && mayBeAudited(exchange, operation)) {
      const entry = auditEntryOf({
        ...progress,
        exchange,
        reply,
        requestId,
        atUs: clock.latestUs(),
      });
      if (entry !== undefined) await options.audit.record(entry.record, entry);
    }
    const cors =
      exchange.headers.origin !== undefined
        ? await crossOrigin(exchange, progress, services)
        : undefined;
    const headers = { 'x-amz-id-2': hostId, 'x-amz-request-id': requestId };
    if (settings.followsMinio) addSpelt(headers, minioHeaders);
    addSpelt(headers, reply.headers);
    addSpelt(headers, cors);
    const { status, body } = reply;
    return body === undefined ? { status, headers } : { status, headers, body };
  };
}

interface Noted {
  readonly progress: Progress;
  readonly reply: S3Reply;
  readonly clock: Clock;
}

function note(log: AccessLog, exchange: Exchange, { progress, reply, clock }: Noted): void {
  const { request, trace } = progress;
  if (request === undefined || trace.container === undefined) return;
  const length = reply.headers['content-length'];
  log.add({
    request,
    container: trace.container,
    operation: trace.operation,
    status: reply.status,
    errorCode: exchange.failure === undefined ? undefined : renderedError(exchange.failure).code,
    bytesSent: length === undefined ? undefined : Number(length),
    tookMs: clock.monotonicMs() - exchange.startedMs,
  });
}

interface Progress {
  readonly trace: RequestTrace;
  request?: S3Request;
  /** The addressed bucket, for the headers that every response gets. */
  bucket?: string;
  isSite?: true;
  /** The request is for the S3 Control API, whose errors have another format. */
  isControl?: true;
  admin?: AdminRoute;
  /** Set once the path is parsed. */
  address?: S3Address;
}

interface Serving {
  readonly baseDomains: readonly string[];
  readonly websites: readonly string[];
  readonly siteParts: SiteParts;
  readonly health: HealthProbe;
  readonly proving: AuthenticateOptions;
  readonly services: DispatchServices;
  readonly progress: Progress;
  readonly requestId: string;
  readonly hostId: string;
  readonly nowMs: number;
}

async function serve(exchange: Exchange, serving: Serving): Promise<S3Reply> {
  const { method, url, prefix = '', rawHeaders, delegation }: S3Exchange = exchange;
  if (delegation !== undefined) return await serveDelegated(exchange, serving, delegation);
  // Signatures cover the full path, but the bucket and key follow the prefix.
  const sent = readHead(method, `${prefix}${url}`, rawHeaders);
  const inside = prefix === '' ? sent : readHead(method, url, rawHeaders);
  const slot = serving.siteParts.sites.slotAt(exchange);
  if (slot !== undefined) serving.progress.isSite = true;
  const site =
    slot === undefined
      ? virtualBucket(inside.headers.get('host') ?? '', serving.websites)
      : await bucketAtSlot(slot, serving.siteParts);
  if (site !== undefined) return await visitSite(exchange, inside, { serving, site, base: '' });
  const isControl = isControlRequest(inside);
  if (isControl) serving.progress.isControl = true;
  const address = isControl ? controlAddress(inside) : addressOf(inside, serving.baseDomains);
  if (isSitePath(inside, address)) {
    const base = `/${inside.path.split('/', 2)[1]}`;
    return await visitSite(exchange, inside, { serving, site: address.bucket.slice(1), base });
  }
  if (address.bucket !== '') serving.progress.bucket = address.bucket;
  const query = parseQuery(sent.query);
  if (sent.method === 'OPTIONS') {
    serving.progress.trace.operation = 'CorsPreflight';
    return await preflight(sent, serving.progress, serving.services);
  }
  if (isHealthProbe(inside, address, query)) {
    serving.progress.trace.operation = 'HealthProbe';
    return await serving.health(inside.path, query);
  }
  refuseEventStream(method, address, query);
  const form = hidesBodyHash(sent, address) ? await readForm(sent, exchange) : undefined;
  const admin = isAdminPath(inside, address)
    ? await findAdmin({ head: sent, key: address.key, query }, serving)
    : undefined;
  const signed = admin?.head ?? form?.head ?? sent;
  serving.progress.address = address;
  serving.progress.trace.bucket = address.bucket;
  serving.progress.trace.object = address.key;
  if (form !== undefined) serving.progress.trace.form = form.body;
  const proven = await authenticate(signed, query, admin?.proving ?? serving.proving);
  const { caller, payload, signature } = proven;
  const head = withoutEmptyOptions(proven.head);
  if (caller !== undefined) {
    exchange.account = caller.account;
    serving.progress.trace.caller = caller;
    const service = address.bucket === '' ? serviceOf(head) : 's3';
    serving.services.keyUses.note(caller, service, serving.nowMs);
  }
  const arrival = {
    caller: caller?.account,
    bucket: admin ? '' : address.bucket,
    hasKey: address.key !== '',
  };
  const admitted = exchange.admit?.(arrival) ?? freeTicket;
  const ticket = admitted instanceof Promise ? await admitted : admitted;
  const operation =
    admin ?? (isControl ? controlOperation(method, address) : operationOf(head, address, query));
  serving.progress.trace.operation = operation.name;
  const { bucket, key } = address;
  const claims = { head, query, bucket, key, caller, payload, signature, ticket };
  const request = requestOf(exchange, serving, claims, form?.wire);
  serving.progress.request = request;
  return await operation.run(request, serving.services);
}

async function serveDelegated(exchange: Exchange, serving: Serving, delegation: Delegation) {
  const { caller, account, address, query, operation, run } = delegation;
  const { bucket, key } = address;
  const { progress } = serving;
  exchange.account = caller.account;
  Object.assign(progress.trace, { caller, operation, bucket, object: key });
  const arrival = { caller: caller.account, account, bucket, hasKey: key !== '' };
  const ticket = (await exchange.admit?.(arrival)) ?? freeTicket;
  const head = readHead(exchange.method, exchange.url, exchange.rawHeaders);
  const unsigned = { payload: { kind: 'unsigned' }, signature: undefined } as const;
  const claims = { head, query, bucket, key, caller, ticket, ...unsigned };
  progress.address = address;
  progress.request = requestOf(exchange, serving, claims);
  return await run(progress.request, serving.services);
}

async function findAdmin(
  arrived: Pick<S3Request, 'head' | 'key' | 'query'>,
  { progress, services }: Serving,
): Promise<AdminRoute | undefined> {
  const { findAdminRoute } = await import('./minio/admin/admin-api.ts');
  const admin = await findAdminRoute({ ...arrived, trace: progress.trace }, services);
  if (admin !== undefined) progress.admin = admin;
  return admin;
}

const serviceOf = ({ headers }: RequestHead): string =>
  /\/(iam|sts)\/aws4_request/.exec(headers.get('authorization') ?? '')?.[1] ?? 's3';

const formBytesMax = 131_072;

/** IAM and STS requests sign the hash of their form without sending it, so it is read first. */
function hidesBodyHash({ method, headers }: RequestHead, { bucket }: S3Address): boolean {
  return bucket === '' && method === 'POST' && !headers.has('x-amz-content-sha256');
}

async function readForm(head: RequestHead, exchange: Exchange) {
  // The form's sender may take any time, and is not known before the form's end.
  await exchange.admit?.({ caller: undefined, bucket: '', hasKey: false });
  const pieces: Buffer[] = [];
  let size = 0;
  for await (const piece of exchange.body) {
    size += piece.length;
    if (size > formBytesMax) throw new S3Failure('MaxMessageLengthExceeded');
    pieces.push(piece);
  }
  const body = Buffer.concat(pieces);
  const headers = new Map(head.headers).set('x-amz-content-sha256', hash('sha256', body));
  return { head: { ...head, headers }, body, wire: singleChunk(body) };
}

type Claims = Pick<
  S3Request,
  'head' | 'query' | 'bucket' | 'key' | 'caller' | 'payload' | 'signature' | 'ticket'
>;

function requestOf(
  exchange: Exchange,
  serving: Serving,
  claims: Claims,
  wire: BodySource = exchange.body,
): S3Request {
  const { requestId, hostId, nowMs, services, progress } = serving;
  const { head, query, bucket, key, caller, payload, signature, ticket } = claims;
  // Without a spread, V8 builds the request in one step, and copies it quickly for the handler.
  return {
    head,
    query,
    bucket,
    key,
    caller,
    payload,
    signature,
    ticket,
    nowMs,
    clock: services.clock,
    requestId,
    hostId,
    trace: progress.trace,
    rules: services.accessRules,
    accountStates: new Map(),
    followsMinio: services.settings.followsMinio,
    dayMs: services.settings.lifecycleDayS * 1000,
    clientIp: exchange.peer?.remoteAddress ?? '',
    secure: exchange.secure,
    prefix: exchange.prefix ?? '',
    wire,
  };
}

interface Visit {
  readonly serving: Serving;
  readonly site: string;
  /** The part of the path before the key. Empty at the site's own origin. */
  readonly base: string;
}

async function visitSite(exchange: Exchange, head: RequestHead, visit: Visit): Promise<S3Reply> {
  const { serving, site, base } = visit;
  serving.progress.trace.operation = 'Website';
  serving.progress.bucket = site;
  serving.progress.isSite = true;
  const ticket =
    (await exchange.admit?.({ caller: undefined, bucket: site, hasKey: true })) ?? freeTicket;
  const key = checkedKey(decodePercent(head.path.slice(base.length + 1)));
  serving.progress.trace.bucket = site;
  serving.progress.trace.object = key;
  if (head.method === 'OPTIONS') return await preflight(head, serving.progress, serving.services);
  const moved =
    base === ''
      ? redirectFormerLink(exchange, site)
      : await redirectToSite(exchange, site, serving.siteParts);
  if (moved !== undefined) return moved;
  const anonymous = {
    caller: undefined,
    payload: { kind: 'unsigned' },
    signature: undefined,
  } as const;
  const query = new Map<string, string>();
  const claims = { head, query, bucket: site, key, ticket, ...anonymous };
  return await website.run(requestOf(exchange, serving, claims), serving.services);
}

function operationOf(head: RequestHead, address: S3Address, query: ReadonlyMap<string, string>) {
  const level = levelOf(address);
  refuseMisplaced(head, level, query);
  const route = findRoute(head, level, query);
  if (route === undefined) throw methodNotAllowed(head.method, level, methodsOf(level));
  if (route.run === undefined)
    throw new S3Failure('NotImplemented', { details: { Operation: route.operation } });
  refuseMinioExtensions(head, query, route.operation);
  const isRead = head.method === 'GET' || head.method === 'HEAD';
  if (!isRead) refuseMisspelt(query);
  const unknown = isRead || route.query !== undefined ? undefined : unknownSubresource(query);
  if (unknown !== undefined)
    throw new S3Failure('NotImplemented', { details: { Parameter: unknown } });
  if (route.operation === 'PutObject' || route.operation === 'CopyObject')
    refuseUnsupported({ head, query });
  return { name: route.operation, run: route.run };
}

function controlOperation(method: string, { bucket }: S3Address) {
  const route = controlRoutes.find((one) => one.method === method);
  if (route?.run === undefined || bucket === '') throw unknownControlOperation();
  return { name: route.operation, run: route.run };
}

function refuse(
  error: unknown,
  exchange: Exchange,
  ids: Omit<S3ErrorContext, 'resource'>,
): S3Reply {
  const rendered = renderedError(error);
  const headers = { 'content-type': 'application/xml', ...rendered.headers };
  if (exchange.method === 'HEAD' || rendered.status === 304)
    return { status: rendered.status, headers };
  const question = exchange.url.indexOf('?');
  const resource = question < 0 ? exchange.url : exchange.url.slice(0, question);
  const body = errorDocument(rendered, { resource, ...ids });
  return { status: rendered.status, headers, body };
}
