/** The request pipeline of a service: token, body, policy, handler, response and audit record. */

import { finished } from 'node:stream';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import {
  asTenant,
  type Counter,
  clientOf,
  Failure,
  type Histogram,
  isFailure,
  originOf,
} from '#common';
import { type Admission, tenantOf } from './admission.ts';
import { type AuditParts, RequestAudit } from './audit/request-audit.ts';
import type { PipelineBounds } from './bounds.ts';
import { apiBounds } from './bounds.ts';
import type { Creations } from './creations/creations.ts';
import { findCreated } from './creations/find-created.ts';
import { errorHeader } from './error-summary.ts';
import { commonFailure, type Dialect, failureOf, renderFailure } from './failures.ts';
import { type InProcessCall, isInProcessCall } from './in-process-calls.ts';
import { acceptJson } from './json-body.ts';
import {
  isWithin,
  type Microversions,
  negotiate,
  type VersionRange,
  versionHeaders,
} from './microversions.ts';
import type { Policy, PolicyRules, PolicyTarget } from './policy.ts';
import type { CallerLimit } from './rate-limit.ts';
import {
  addressOf,
  globalIdOf,
  inProcessHeadersOf,
  pathOf,
  setIdleTimeout,
  untimedOnceRead,
} from './request-parts.ts';
import type { ApiReply, ApiRequest, Caller, Method, Route } from './routes.ts';
import { type BodyCheck, exceedsDepth } from './schema.ts';
import { acceptStreams, bytesOf, drain, sendStream } from './streams.ts';
import { UnsupportedMethods } from './unsupported-methods.ts';

/** What access rules match: the method, and the path after the prefix. */
export interface RequestLine {
  readonly method: string;
  readonly path: string;
}

export interface ApiService<C extends Caller> {
  /** The name in metrics and logs, such as `identity`. */
  readonly name: string;
  readonly dialect: Dialect;
  readonly policy: Policy;
  readonly routes: readonly Route<C>[];
  /** Undefined if the token is invalid or not allowed for this request; never throws for that. */
  authenticate(token: string, request: RequestLine): Promise<C | undefined>;
  /** Authenticates by an `Authorization` header, for clients that cannot use tokens. */
  logIn?(
    authorization: string,
    request: RequestLine & { readonly from: string },
  ): Promise<C | undefined>;
  readonly headers: Readonly<Record<string, string>>;
  /** An additional request ID header for older clients. */
  readonly olderRequestId?: string;
  readonly versions?: Microversions;
}

export interface ApiServerParts extends AuditParts {
  readonly durations: Histogram;
  readonly requests: Counter;
  readonly admission: Admission;
  readonly rates: CallerLimit;
  readonly policies: Readonly<Record<string, PolicyRules>>;
  readonly bounds: PipelineBounds;
  /** The origin of links; defaults to the scheme and host of the request. */
  readonly publicOrigin: string | undefined;
  /** If absent, `Idempotency-Key` is ignored. */
  readonly creations: Creations | undefined;
  readonly ask: InProcessCall;
}

const bodyDepthMax = 32;

export class RequestPipeline<C extends Caller> {
  private readonly service: ApiService<C>;
  private readonly checks: ReadonlyMap<Route<C>, BodyCheck>;
  private readonly prefix: string;
  private readonly policy: Policy;
  private readonly parts: ApiServerParts;

  constructor(
    service: ApiService<C>,
    checks: ReadonlyMap<Route<C>, BodyCheck>,
    prefix: string,
    parts: ApiServerParts,
  ) {
    this.service = service;
    this.checks = checks;
    this.prefix = prefix;
    this.policy = service.policy.with(parts.policies[service.name] ?? {});
    this.parts = parts;
  }

  register(scope: FastifyInstance): void {
    scope.setErrorHandler((error, request, reply) => this.fail(error, request, reply));
    const otherMethods = new UnsupportedMethods(this.service.routes);
    scope.setNotFoundHandler((request, reply) => {
      const path = decodeURI((request.url.split('?', 1)[0] ?? '').slice(this.prefix.length));
      return this.refuse(otherMethods.allowedAt(request.method, path), request, reply);
    });
    acceptJson(scope, this.service.dialect);
    const byMethodAndPath = Map.groupBy(
      this.service.routes,
      ({ method, path }) => `${method} ${path}`,
    );
    const grouped = [...byMethodAndPath.values()];
    for (const routes of grouped) if (!streams(routes)) this.addRoutes(scope, routes);
    for (const { path, methods, allowed } of otherMethods.mistakable())
      scope.route({
        method: methods,
        url: path,
        handler: (request, reply) => this.refuse(allowed, request, reply),
      });
    void scope.register(async (streaming) => {
      acceptStreams(streaming);
      for (const routes of grouped) if (streams(routes)) this.addRoutes(streaming, routes);
    });
  }

  /** The routes share a method and path, and serve different microversions. */
  private addRoutes(scope: FastifyInstance, routes: readonly Route<C>[]): void {
    const [first] = routes;
    if (first === undefined) return;
    const limits = routes.map((route) => route.bodyBytesMax ?? 0);
    const bodyLimit = Math.max(...limits);
    scope.route({
      method: first.method === 'GET' ? ['GET', 'HEAD'] : first.method,
      url: first.path,
      ...(bodyLimit === 0 || first.streams ? {} : { bodyLimit }),
      ...(bodyLimit > apiBounds.bodyBytesMax && !first.streams
        ? { onRequest: (request, reply) => this.admitBody(request, reply, bodyLimit) }
        : {}),
      handler: (request, reply) => this.serve(routes, request, reply),
    });
  }

  /** fastify parses a body before the handler runs, so a large body is admitted first. */
  private async admitBody(request: FastifyRequest, reply: FastifyReply, bytesMax: number) {
    const { 'content-length': length = 0, 'transfer-encoding': coding } = request.headers;
    const bytes = coding === undefined ? Number(length) : bytesMax;
    if (bytes <= apiBounds.bodyBytesMax || bytes > bytesMax || isInProcessCall()) return;
    const closed = new AbortController();
    reply.raw.once('close', () => closed.abort());
    const caller = await this.callerOf(request);
    if (caller === undefined) {
      this.limitRate(request, caller);
      throw failureOf(this.service.dialect.failures, 'unauthorized');
    }
    const { bodies } = this.parts.admission;
    await bodies.enter(tenantOf(caller), closed.signal, bytes);
    const leave = () => bodies.leave(tenantOf(caller), bytes);
    if (closed.signal.aborted) leave();
    else closed.signal.addEventListener('abort', leave);
  }

  private async refuse(
    allowed: string | undefined,
    request: FastifyRequest,
    reply: FastifyReply,
  ): Promise<void> {
    const { failures } = this.service.dialect;
    // `DELETE /volumes/` addresses a volume with an empty ID, not the collection.
    if (allowed === undefined || request.url.split('?', 1)[0]?.endsWith('/') === true)
      return this.fail(failureOf(failures, 'route-missing'), request, reply);
    reply.header('Allow', allowed);
    return this.fail(failureOf(failures, 'method-not-allowed'), request, reply);
  }

  private async serve(
    routes: readonly Route<C>[],
    request: FastifyRequest,
    reply: FastifyReply,
  ): Promise<void> {
    try {
      const { versions, dialect } = this.service;
      const version = versions === undefined ? '' : negotiate(versions, request.headers);
      const route = routes.find((one) => version === '' || isWithin(version, one.versions));
      if (route === undefined) throw failureOf(dialect.failures, 'route-missing');
      await this.serveRoute(route, version, request, reply);
    } catch (error) {
      await this.fail(error, request, reply);
    }
  }

  private async serveRoute(
    route: Route<C>,
    version: string,
    request: FastifyRequest,
    reply: FastifyReply,
  ): Promise<void> {
    const startedMs = this.parts.clock.monotonicMs();
    const audit = new RequestAudit(this.parts, { service: this.service.name, route, request });
    let leave: (() => void) | undefined;
    if (route.streams) setIdleTimeout(request, this.parts.bounds.streamIdleMs);
    try {
      const caller = await this.callerOf(request);
      audit.actor = caller;
      this.limitRate(request, caller);
      if (caller === undefined && route.policy !== 'public')
        throw failureOf(this.service.dialect.failures, 'unauthorized');
      const tenant = caller === undefined ? `address ${addressOf(request)}` : tenantOf(caller);
      leave = await this.admit(route, tenant);
      const api = this.requestOf(request, caller, version, this.bodyOf(route, request));
      const handle = () =>
        asTenant(tenant, async () => {
          await audit.findNames();
          await this.enforce(route, api);
          return await this.answerOf(route, api, request);
        });
      const answer = await (route.streams ? untimedOnceRead(request, handle) : handle());
      if (answer.done !== undefined) finished(reply.raw, answer.done);
      await audit.answered(answer);
      this.head(reply, request, version);
      reply.code(answer.status ?? 200);
      if (answer.headers !== undefined) reply.headers(answer.headers);
      if (answer.stream !== undefined) {
        setIdleTimeout(request, this.parts.bounds.streamIdleMs);
        await sendStream(reply, answer.stream);
      } else if (answer.body === undefined) await reply.send();
      else await reply.type('application/json').send(jsonBytesOf(answer.body));
    } catch (error) {
      await this.fail(error, request, reply);
    } finally {
      leave?.();
      if (route.streams) drain(request, this.parts.clock, this.parts.bounds.drainMs);
      const seconds = (this.parts.clock.monotonicMs() - startedMs) / 1000;
      this.measure(route, request, reply.statusCode, seconds);
      audit.ended(reply.statusCode);
    }
  }

  /**
   * In-process calls skip admission: the calling request was admitted, or their operation has a
   * slot.
   */
  private async admit(route: Route<C>, tenant: string): Promise<(() => void) | undefined> {
    if (isInProcessCall() && !route.streams) return undefined;
    return await this.parts.admission.enter(tenant, this.service.name, route.queue);
  }

  private limitRate(request: FastifyRequest, caller: C | undefined): void {
    // An in-process call was counted with the request that made it.
    if (isInProcessCall()) return;
    const who = caller === undefined ? addressOf(request) : `${caller.userId}/${caller.projectId}`;
    const waitS = this.parts.rates(who);
    if (waitS > 0) throw commonFailure('rate-limited', { waitS });
  }

  private async callerOf(request: FastifyRequest): Promise<C | undefined> {
    const { 'x-auth-token': token, authorization } = request.headers;
    const path = request.url.slice(this.prefix.length).split('?', 1)[0] ?? '';
    const line = { method: request.method, path };
    if (typeof token === 'string' && token !== '')
      return await this.service.authenticate(token, line);
    if (authorization === undefined) return undefined;
    return await this.service.logIn?.(authorization, { ...line, from: addressOf(request) });
  }

  private bodyOf(route: Route<C>, request: FastifyRequest): unknown {
    this.checkMediaType(route, request);
    if (route.streams)
      return bytesOf(request, {
        bytesMax: route.bodyBytesMax ?? Number.POSITIVE_INFINITY,
        tooLarge: () => failureOf(this.service.dialect.failures, 'body-too-large'),
      });
    const check = this.checks.get(route);
    if (check === undefined) return undefined;
    const { failures } = this.service.dialect;
    if (exceedsDepth(request.body, bodyDepthMax))
      throw failureOf(failures, 'body-invalid', {
        detail: 'it is nested more than 32 levels deep; flatten it',
      });
    const problem = check(request.body ?? null);
    if (problem !== undefined) throw failureOf(failures, 'schema-invalid', { ...problem });
    return request.body;
  }

  private checkMediaType(route: Route<C>, request: FastifyRequest): void {
    const { mediaTypes } = route;
    const mediaType = request.headers['content-type']?.split(';', 1)[0]?.trim().toLowerCase();
    if (mediaTypes === undefined) {
      if (route.schema === undefined || mediaType === undefined || mediaType === 'application/json')
        return;
      throw failureOf(this.service.dialect.failures, 'body-invalid', {
        detail: 'expected application/json',
      });
    }
    if (mediaType !== undefined && mediaTypes.includes(mediaType)) return;
    throw commonFailure('media-type-unsupported', {
      found: mediaType,
      expected: mediaTypes.join(', '),
    });
  }

  private async enforce(route: Route<C>, api: ApiRequest<C, unknown>): Promise<void> {
    if (route.policy === 'public' || route.policy === 'any-token') return;
    if (api.may(route.policy, await route.target(api))) return;
    throw failureOf(this.service.dialect.failures, 'forbidden-action', { action: route.policy });
  }

  /** Applies `Idempotency-Key`, except to logins and streaming routes. */
  private async answerOf(
    route: Route<C>,
    api: ApiRequest<C, unknown>,
    request: FastifyRequest,
  ): Promise<ApiReply> {
    const key = request.headers['idempotency-key'];
    const { creations, ask } = this.parts;
    const { caller, body } = api;
    const may = route.method === 'POST' && !route.streams && caller !== undefined;
    if (!may || typeof key !== 'string' || creations === undefined) return route.handle(api);
    const { userId, projectId } = caller;
    const { service } = this;
    const path = request.url.split('?', 1)[0] ?? '';
    return creations.once(
      { key, service: service.name, userId, projectId, url: request.url, body },
      {
        make: async () => route.handle(api),
        find: (inserted) => {
          const headers = inProcessHeadersOf(request);
          return findCreated({ route, routes: service.routes, path, body, headers, ask }, inserted);
        },
      },
    );
  }

  private requestOf(
    request: FastifyRequest,
    caller: C | undefined,
    version: string,
    body: unknown,
  ): ApiRequest<C, unknown> {
    const url = request.url.slice(this.prefix.length);
    const question = url.indexOf('?');
    const { policy } = this;
    const params: Record<string, string> = Object.fromEntries(Object.entries(request.params ?? {}));
    // No ID contains NUL, and PostgreSQL rejects it in a query.
    if (Object.values(params).some((value) => value.includes('\0')))
      throw failureOf(this.service.dialect.failures, 'route-missing');
    return {
      method: methodOf(request.method),
      version,
      within: (range: VersionRange) => isWithin(version, range),
      params,
      query: new URLSearchParams(question < 0 ? '' : url.slice(question + 1)),
      headers: request.headers,
      body,
      caller,
      baseUrl: `${this.originOf(request)}${this.prefix}`,
      url,
      requestId: request.id,
      globalRequestId: globalIdOf(request),
      remoteAddress: addressOf(request),
      isSecure: clientOf(request.raw).secure,
      // A close looks like a half-close until a write. In-process calls have no real socket.
      isDisconnected: () => request.raw.socket?.readable === false,
      may: (rule: string, target: PolicyTarget = {}) =>
        caller !== undefined && policy.allows(rule, caller.credentials, target),
    };
  }

  private originOf({ raw }: FastifyRequest): string {
    return this.parts.publicOrigin ?? originOf(raw);
  }

  private head(reply: FastifyReply, request: FastifyRequest, version?: string): void {
    const { headers, versions } = this.service;
    const vary = [reply.getHeader('Vary'), headers.Vary];
    reply.header('X-Openstack-Request-Id', request.id);
    const { olderRequestId } = this.service;
    if (olderRequestId !== undefined) reply.header(olderRequestId, request.id);
    reply.headers(headers);
    if (versions !== undefined) {
      const own = versionHeaders(versions, version);
      vary.push(own.Vary);
      reply.headers(own);
    }
    const all = vary.flatMap((value) => (typeof value === 'string' ? value.split(', ') : []));
    if (all.length > 0) reply.header('Vary', [...new Set(all)].join(', '));
  }

  async fail(error: unknown, request: FastifyRequest, reply: FastifyReply): Promise<void> {
    // Part of the response was sent, so the client must see it truncated.
    if (reply.sent || reply.raw.headersSent) {
      if (!isFailure(error, 'closed'))
        this.parts.log.error(
          { err: error, requestId: request.id },
          'a response failed after its headers were sent; closing the connection',
        );
      reply.raw.destroy();
      return;
    }
    const rendered = renderFailure(this.service.dialect, translated(error, this.service.dialect));
    // A 501 is not logged: it is not a fault of the server, and any client can cause it repeatedly.
    if (rendered.status >= 500 && rendered.status !== 501 && !isFailure(error, 'closed'))
      this.parts.log.error(
        { err: error, service: this.service.name, requestId: request.id, path: pathOf(request) },
        'request failed',
      );
    this.head(reply, request);
    reply.header(errorHeader, rendered.summary);
    if (rendered.status === 401)
      reply.header('WWW-Authenticate', `Keystone uri="${this.originOf(request)}"`);
    if (isFailure(error) && error.code === 'rate-limited')
      reply.header('Retry-After', String(error.facts.waitS));
    if (rendered.status === 503 || (isFailure(error) && error.code === 'creation-under-way'))
      reply.header('Retry-After', '1');
    await reply.code(rendered.status).type('application/json').send(jsonBytesOf(rendered.body));
  }

  private measure(route: Route<C>, request: FastifyRequest, status: number, seconds: number): void {
    const labels = { service: this.service.name, method: request.method, path: route.path };
    this.parts.durations.observe(labels, seconds);
    this.parts.requests.inc({ ...labels, status: String(status) });
  }
}

/** A string would get a `charset`, and OpenStack clients compare the content type literally. */
const jsonBytesOf = (body: unknown) => Buffer.from(JSON.stringify(body));

const streams = (routes: readonly Route<never>[]) => routes[0]?.streams === true;

const methods: readonly (Method | 'HEAD')[] = ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE'];

function methodOf(text: string): Method | 'HEAD' {
  const known = methods.find((method) => method === text);
  if (known === undefined)
    throw new Failure(
      'bug',
      'no-such-method',
      `HTTP method ${text} reached a route that cannot serve it. Report this as a bug`,
    );
  return known;
}

/** Translates Fastify's errors (body too large, bad JSON, wrong media type) into failures. */
function translated(error: unknown, dialect: Dialect): unknown {
  if (!(error instanceof Error) || !('code' in error) || !('statusCode' in error)) return error;
  const { failures } = dialect;
  if (error.statusCode === 413) return failureOf(failures, 'body-too-large', {}, error);
  if (error.statusCode === 415)
    return failureOf(failures, 'body-invalid', { detail: 'expected application/json' }, error);
  if (error.statusCode === 400)
    return failureOf(failures, 'body-invalid', { detail: 'it is not valid JSON' }, error);
  return error;
}
