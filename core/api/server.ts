/** The API server: one listener, with services mounted under path prefixes. */

import type { IncomingMessage, RequestListener, ServerOptions, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import type { FastifyInstance, FastifyServerFactory } from 'fastify';
import {
  acceptForwarded,
  type Clock,
  Counter,
  createHttpServer,
  defaultsOf,
  durationBuckets,
  Failure,
  forwardedHeaderBytes,
  Histogram,
  type Logger,
  type Metrics,
  type Net,
  type Random,
  resolveClient,
  type ServerTls,
  systemNet,
  unlessLate,
} from '#common';
import { Admission } from './admission.ts';
import { type ApiBounds, apiBounds, isBelow } from './bounds.ts';
import type { Creations } from './creations/creations.ts';
import {
  type CallForClient,
  clientCalls,
  type InProcessCall,
  inProcessCalls,
} from './in-process-calls.ts';
import { type Policy, type PolicyRules, unknownRule } from './policy.ts';
import { limitCallers } from './rate-limit.ts';
import { type ApiServerParts, type ApiService, RequestPipeline } from './request-pipeline.ts';
import type { Caller, Method, Route } from './routes.ts';
import { type BodyCheck, bodyCheckOf } from './schema.ts';
import { type MountedService, ServiceRouters } from './service-routers.ts';
import { type ApiSettings, apiSettings, trustedProxiesOf } from './settings.ts';
import { mountUnavailable, type UnavailableServices } from './unavailable.ts';

export interface Operation {
  readonly method: Method;
  readonly path: string;
  readonly policy: string;
}

/** A service with its caller type erased. */
export interface MountableService {
  readonly name: string;
  readonly operations: readonly Operation[];
  /** The defaults, without the operator's overrides. */
  readonly policy: Policy;
  mount(prefix: string, parts: ApiServerParts): MountedService;
}

export type RawHandler = (
  request: IncomingMessage,
  response: ServerResponse,
  prefix: string,
) => void;

export type UpgradeHandler = (request: IncomingMessage, socket: Duplex, head: Buffer) => void;

export interface ApiServerOptions {
  readonly services: Readonly<Record<string, MountableService>>;
  /** The socket for requests that a `Forwarder` at `host` and `port` passes on. */
  readonly socketPath?: string | undefined;
  readonly unavailable?: UnavailableServices;
  /** Prefix → a handler that bypasses fastify, such as Swift's and S3's. */
  readonly rawHandlers?: Readonly<Record<string, RawHandler>>;
  /** Prefix → a handler of `Upgrade` requests. Elsewhere the header is ignored, as HTTP allows. */
  readonly upgrades?: Readonly<Record<string, UpgradeHandler>>;
  readonly host: string;
  readonly port: number;
  readonly tls?: ServerTls;
  readonly net?: Net;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly bounds?: Partial<ApiBounds>;
  readonly settings?: ApiSettings;
  /** Defaults to writing to the log. */
  readonly audit?: ApiServerParts['audit'];
  /** The name of a resource, for its audit records. */
  readonly findName?: ApiServerParts['findName'];
  readonly policies?: Readonly<Record<string, PolicyRules>>;
  /** If absent, `Idempotency-Key` is ignored. */
  readonly creations?: Creations;
}

export interface ApiServer {
  readonly url: string;
  readonly port: number;
  readonly call: InProcessCall;
  /** Calls a mounted service on behalf of a client of another listener in this process. */
  readonly callFor: CallForClient;
  /** Serves a request that another listener of this process has accepted. */
  serve(request: IncomingMessage, response: ServerResponse): void;
  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void;
  close(): Promise<void>;
}

/** Prepares a service for mounting, and checks that every route's policy rule is defined. */
export function apiService<C extends Caller>(service: ApiService<C>): MountableService {
  for (const route of service.routes) {
    const known = route.policy === 'public' || route.policy === 'any-token';
    if (!known && !service.policy.has(route.policy))
      throw unknownRule({ path: route.path, rule: route.policy });
  }
  const checks = new Map<Route<C>, BodyCheck>();
  for (const route of service.routes) {
    if (route.schema !== undefined) checks.set(route, bodyCheckOf(route.schema));
  }
  return {
    name: service.name,
    policy: service.policy,
    operations: service.routes.map(({ method, path, policy }) => ({ method, path, policy })),
    mount: (prefix, parts) => new RequestPipeline(service, checks, prefix, parts),
  };
}

export async function startApiServer(options: ApiServerOptions): Promise<ApiServer> {
  const { socketPath } = options;
  const bounds = { ...apiBounds, ...options.bounds };
  const settings = options.settings ?? defaultsOf(apiSettings);
  const http = {
    maxHeaderSize: bounds.headerBytesMax + (socketPath === undefined ? 0 : forwardedHeaderBytes),
    connectionsCheckingInterval: Math.ceil(bounds.requestTimeoutMs / 5),
    keepAliveTimeout: bounds.keepAliveMs,
    headersTimeout: bounds.requestTimeoutMs,
  };
  // Upgraded connections, which no request tracks any more.
  const taken = new Set<Duplex>();
  const routers = new ServiceRouters({
    bounds,
    corsOrigins: settings.corsOrigins,
    clock: options.clock,
    random: options.random,
  });
  const app = routers.createFront(factoryOf(http, options, taken));
  const parts: ApiServerParts = {
    clock: options.clock,
    log: options.log,
    admission: new Admission(bounds),
    rates: limitCallers(
      { perSecond: settings.requestsPerSecondMax, burst: settings.requestsBurstMax },
      options.clock,
    ),
    audit: options.audit ?? ((record) => options.log.info(record, 'audit')),
    findName: options.findName,
    policies: options.policies ?? {},
    bounds,
    publicOrigin: settings.publicUrl || undefined,
    creations: options.creations,
    ask: inProcessCalls(app),
    ...metersOf(options.metrics),
  };
  app.addHook('preClose', async () => {
    for (const socket of taken) socket.destroy();
  });
  refuseUnknownPolicies(options);
  if (options.unavailable !== undefined) mountUnavailable(app, options.unavailable);
  for (const [prefix, service] of Object.entries(options.services))
    routers.add(prefix, service.mount(prefix, parts));
  // Bodies are read before admission, so the connection limit is what bounds memory.
  app.server.maxConnections = bounds.connectionsMax;
  app.server.on('drop', () => app.server.closeIdleConnections());
  await listen(app, options);
  const address = app.server.address();
  const port = typeof address === 'object' && address !== null ? address.port : options.port;
  const host = options.host.includes(':') ? `[${options.host}]` : options.host;
  const scheme = options.tls === undefined ? 'http' : 'https';
  return {
    url: `${scheme}://${host}:${port}`,
    port,
    call: parts.ask,
    callFor: clientCalls(app),
    serve: (request, response) => {
      app.server.emit('request', request, response);
    },
    upgrade: (request, socket, head) => {
      app.server.emit('upgrade', request, socket, head);
    },
    close: () => closeServer(app, options.clock),
  };
}

async function listen(app: FastifyInstance, options: ApiServerOptions): Promise<void> {
  const { host, port, socketPath, net = systemNet } = options;
  await app.ready();
  if (socketPath === undefined) return await net.listen(app.server, { host, port });
  acceptForwarded(app.server);
  await net.listenPrivately(app.server, socketPath);
}

function refuseUnknownPolicies({ policies = {}, services, unavailable }: ApiServerOptions): void {
  const known = [
    ...Object.values(services).map(({ name }) => name),
    ...Object.values(unavailable?.byPrefix ?? {}).flatMap((service) => service.policies),
  ];
  const unknown = Object.keys(policies).find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new Failure(
      'invalid',
      'bad-policy',
      `policy.yaml has a section for the unknown service ${unknown}. Correct its name or remove it`,
    );
}

/** Node closes only the connections that are idle at the moment, so the call is repeated. */
async function closeServer(app: FastifyInstance, clock: Clock): Promise<void> {
  let closed = false;
  // fastify closes only the listeners that it opened.
  const drained = new Promise((resolve) => app.server.close(resolve));
  const closing = Promise.all([drained, app.close()]).finally(() => {
    closed = true;
  });
  while (!closed) {
    await unlessLate(clock, 20, closing);
    app.server.closeIdleConnections();
  }
  await closing;
}

function factoryOf(
  http: ServerOptions,
  options: ApiServerOptions,
  taken: Set<Duplex>,
): FastifyServerFactory {
  const rawHandlers = Object.entries(options.rawHandlers ?? {});
  // Behind a `Forwarder`, the other process terminates TLS and handles trusted proxies.
  const { tls, settings }: Partial<ApiServerOptions> =
    options.socketPath === undefined ? options : {};
  const proxies = settings && trustedProxiesOf(settings);
  return (handler) => {
    const listener: RequestListener = (request, response) => {
      const url = request.url ?? '';
      const raw = rawHandlers.find(([prefix]) => isBelow(url, prefix));
      if (raw === undefined) handler(request, response);
      else raw[1](request, response, raw[0]);
    };
    // Bodies have deadlines of their own.
    const parameters = {
      ...http,
      requestTimeout: 0,
      shouldUpgradeCallback: ({ url }: IncomingMessage) => upgradeOf(options, url) !== undefined,
    };
    const server = createHttpServer({ ...parameters, tls, proxies }, listener);
    server.on('upgrade', (request: IncomingMessage, socket: Duplex, head: Buffer) => {
      resolveClient(request, proxies);
      taken.add(socket);
      socket.once('close', () => taken.delete(socket));
      // The `close` event does the cleanup.
      socket.on('error', () => socket.destroy());
      upgradeOf(options, request.url)?.(request, socket, head);
    });
    return server;
  };
}

const upgradeOf = ({ upgrades = {} }: ApiServerOptions, url = ''): UpgradeHandler | undefined =>
  Object.entries(upgrades).find(([prefix]) => isBelow(url, prefix))?.[1];

function metersOf(metrics: Metrics): { durations: Histogram; requests: Counter } {
  const labelNames = ['service', 'method', 'path'];
  return {
    durations: new Histogram({
      name: 'pileus_api_request_seconds',
      help: 'Duration of requests to the cloud APIs.',
      labelNames,
      buckets: durationBuckets,
      registers: [metrics],
    }),
    requests: new Counter({
      name: 'pileus_api_requests_total',
      help: 'Requests to the cloud APIs by outcome.',
      labelNames: [...labelNames, 'status'],
      registers: [metrics],
    }),
  };
}
