/**
 * The HTTP server of a dialect. fastify manages connections only: a router would normalize parts of
 * object names (`//`, `..`, `%2F`), so the dialect does its own routing and decoding.
 */
import { Buffer } from 'node:buffer';
import * as http from 'node:http';
import { Socket } from 'node:net';
import fastify, { type FastifyServerFactory } from 'fastify';
import {
  type Address,
  type Clock,
  checkRequests,
  forwardedClients,
  type Idleness,
  type MemoryBudget,
  messageOf,
  type Net,
  prepareConnections,
  type Random,
  randomHex,
  type ServerTls,
  systemNet,
  type TrustedProxies,
} from '#common';
import { withoutSchemas } from '#common/http/fastify-options';
import type { ConnectionBalance } from '#common/threads/connection-balance';
import { sandboxed } from './api-origin.ts';
import { countConnections, RequestMemory } from './client-memory.ts';
import type { Ended, Exchange, Handler, Reply } from './exchange.ts';
import {
  type ParsedRequest,
  PlainConnection,
  type ResponseChannel,
} from './plain/plain-connection.ts';
import { isReencoded, type ParserFailure, reencode, rejectedRequestLine } from './raw-targets.ts';
import { RequestBody } from './request-body.ts';
import { sendReply } from './send-reply.ts';
import type { ProxySettings } from './settings.ts';
import { Silence } from './silence.ts';

export interface RequestLog {
  info(fields: Readonly<Record<string, unknown>>, text: string): void;
}

export interface HttpServerOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: RequestLog;
  readonly memoryBudget: MemoryBudget;
  readonly idleness?: Idleness | undefined;
  readonly settings: ProxySettings;
  readonly handler: Handler;
  readonly ended?: (ended: Ended) => void;
  readonly tls?: ServerTls;
  readonly proxies?: TrustedProxies | undefined;
  /** Renders the response to malformed HTTP. The default is a bare status. */
  readonly refuse?: (status: number, reason: string) => Promise<Reply>;
  readonly net?: Net | undefined;
  readonly balance?: ConnectionBalance | undefined;
  /** Disables the fast path, so that Node's parser reads all requests. */
  readonly isNodeOnly?: boolean;
}

export interface ListeningServer {
  /** The bound port; 0 for a Unix socket. */
  readonly port: number;
  connections(): Promise<number>;
  /** Serves a request that another listener received under `prefix`, such as `/s3`. */
  serve(request: http.IncomingMessage, response: http.ServerResponse, prefix: string): void;
  /** Stops listening, gives requests in flight a grace period, then aborts them. */
  close(): Promise<void>;
}

export async function listenHttp(
  options: HttpServerOptions,
  address: Address,
): Promise<ListeningServer> {
  const { settings, net = systemNet } = options;
  const closing = new AbortController();
  const answer = createAnswer(options, closing.signal);
  const serve = createServe(options, answer);
  const plain = new Set<PlainConnection>();
  let server: http.Server | undefined;
  const serverFactory: FastifyServerFactory = (route) => {
    const inOrder = checkRequests(route, options.proxies);
    const handler: http.RequestListener = (request, response) => {
      answering.set(request.socket, response);
      inOrder(request, response);
    };
    const parameters = {
      maxHeaderSize: settings.headerBytesMax,
      headersTimeout: settings.headersTimeoutMs,
      // A body may take any time while it makes progress. `RequestBody` enforces an idle timeout.
      requestTimeout: 0,
      keepAliveTimeout: settings.keepAliveMs,
      connectionsCheckingInterval: Math.min(30_000, settings.headersTimeoutMs),
      noDelay: true,
    };
    const { tls } = options;
    server =
      tls === undefined
        ? http.createServer(parameters, handler)
        : tls.createServer(parameters, handler);
    // Node would silently drop lines past this count; the pipeline refuses them instead.
    server.maxHeadersCount = 0;
    server.on('checkContinue', (request: http.IncomingMessage, response: http.ServerResponse) => {
      expecting.add(request);
      handler(request, response);
    });
    if (options.isNodeOnly !== true) takePlain(server, options, { answer, plain });
    prepareConnections(server, options.proxies);
    countConnections(server, options.memoryBudget);
    return server;
  };
  const app = fastify({
    schemaController: withoutSchemas,
    serverFactory,
    logger: false,
    exposeHeadRoutes: false,
    // The router sees a single path. The real path stays in `originalUrl`.
    rewriteUrl: () => '/',
    genReqId: () => '',
    forceCloseConnections: false,
    clientErrorHandler: (error, socket) => {
      if (isReencoded(socket)) return;
      const line = rejectedRequestLine(error);
      if (server === undefined || line === undefined || isAnswering(socket))
        refuseGarbage(error, socket, options);
      else {
        const wrapper = reencode(socket, line, settings.headerBytesMax);
        server.emit(options.tls === undefined ? 'connection' : 'secureConnection', wrapper);
      }
    },
  });
  app.addHook('onRequest', (request, reply, _done) => {
    // Bypasses fastify's parsing and serialization.
    reply.hijack();
    void serve(request.raw, reply.raw, request.originalUrl);
  });
  app.all('/', () => undefined);
  await app.ready();
  if (server !== undefined) await net.listen(server, address);
  const bound = server?.address();
  return {
    port: typeof bound === 'object' && bound !== null ? bound.port : 0,
    connections: () =>
      new Promise((resolve) => server?.getConnections((_error, count) => resolve(count))),
    serve: (request, response, prefix) => {
      const rest = (request.url ?? '').slice(prefix.length);
      void serve(request, response, rest.startsWith('/') ? rest : `/${rest}`, prefix);
    },
    close: async () => {
      closing.abort();
      const cut = options.clock.after(settings.closeMs, () => {
        server?.closeAllConnections();
        for (const connection of plain) connection.destroy();
      });
      // fastify closes only listeners that it opened, so ours is closed first.
      await new Promise<void>((resolve) => {
        server?.close(() => resolve());
        server?.closeIdleConnections();
        for (const connection of plain) if (connection.isIdle) connection.destroy();
      });
      cut.cancel();
      await app.close();
    },
  };
}

const expecting = new WeakSet<http.IncomingMessage>();

type Answer = (incoming: ParsedRequest, channel: ResponseChannel) => Promise<void>;

interface Plain {
  readonly answer: Answer;
  readonly plain: Set<PlainConnection>;
}

/** Starts each connection on the fast path, which hands unusual requests to Node's parser. */
function takePlain(server: http.Server, options: HttpServerOptions, { answer, plain }: Plain) {
  const { clock, settings, tls, proxies } = options;
  const event = tls === undefined ? 'connection' : 'secureConnection';
  const byNode = server.listeners(event);
  const handOver = (socket: Socket) => {
    for (const listen of byNode) listen.call(server, socket);
  };
  const refuse = (error: NodeJS.ErrnoException, socket: Socket) =>
    refuseGarbage(error, socket, options);
  server.removeAllListeners(event);
  server.on(event, (socket: Socket) => {
    // A `ReencodedSocket` goes straight to Node's parser.
    if (!(socket instanceof Socket)) return handOver(socket);
    const connection = new PlainConnection(socket, {
      clock,
      settings,
      answer: proxies === undefined ? answer : behindProxies(answer, proxies),
      refuse,
      handOver: (_, isBehind) => {
        plain.delete(connection);
        if (isBehind) behind.add(socket);
        handOver(socket);
      },
    });
    plain.add(connection);
    socket.once('close', () => plain.delete(connection));
  });
}

/** The fast path's equivalent of `checkRequests`. */
function behindProxies(answer: Answer, proxies: TrustedProxies): Answer {
  return (incoming, channel) => {
    const direct = { remoteAddress: incoming.peer?.remoteAddress ?? '', secure: incoming.secure };
    const peer = proxies.resolve(incoming, direct);
    return answer({ ...incoming, peer, secure: peer.secure }, channel);
  };
}

function createServe({ clock, settings }: HttpServerOptions, answer: Answer) {
  return async (
    request: http.IncomingMessage,
    response: http.ServerResponse,
    url: string,
    prefix?: string,
  ): Promise<void> => {
    const expectsContinue = expecting.has(request);
    const { method = '', headers, rawHeaders, socket } = request;
    const { bodyIdleMs, sendIdleMs: idleMs, keepAliveMs } = settings;
    const body = new RequestBody({
      request,
      response,
      clock,
      idleMs: bodyIdleMs,
      expectsContinue,
    });
    const client = forwardedClients.get(request);
    const incoming = {
      method,
      url,
      headers,
      rawHeaders,
      body,
      peer: client ?? socket,
      secure: client?.secure ?? 'encrypted' in socket,
      prefix,
    };
    const { connection } = headers;
    await answer(incoming, {
      send: (reply, isLast) => {
        if (isLast) response.shouldKeepAlive = false;
        const options = { method, connection, response, body, clock, idleMs, keepAliveMs };
        return sendReply(options, reply);
      },
      cut: () => response.destroy(),
      sendInterim: () => {
        if (request.httpVersion !== '1.0') response.writeContinue();
      },
      socket,
    });
  };
}

/** Load balancers send health checks continually, so they do not count as activity. */
const isHealthCheck = (url: string) => url === '/healthcheck' || url.startsWith('/minio/health/');

function createAnswer(options: HttpServerOptions, closing: AbortSignal): Answer {
  const { clock, handler, log, idleness, ended } = options;
  return async ({ method, url, prefix, headers, rawHeaders, body, peer, secure }, channel) => {
    const exchange: Exchange = {
      method,
      url,
      prefix,
      headers,
      rawHeaders,
      body,
      transactionId: transactionId(options, headers['x-trans-id-extra']),
      startedMs: clock.monotonicMs(),
      peer,
      localPort: channel.socket.localPort,
      secure,
      trace: {},
    };
    const isProbe = isHealthCheck(url);
    if (!isProbe) idleness?.note();
    let handled: Reply | undefined;
    let responseMs = 0;
    let isAborted = false;
    const { balance } = options;
    let silence: Silence | undefined;
    exchange.keepAlive = () => {
      silence ??= new Silence(exchange, channel);
      if (handled === undefined) silence.check(clock.monotonicMs());
    };
    balance?.begin(channel.socket);
    const memory = new RequestMemory(options.memoryBudget, exchange, channel.socket);
    try {
      handled = await memory.run(() => handler(exchange));
      if (!body.isDone) memory.drain(handled.status >= 400);
      responseMs = clock.monotonicMs() - exchange.startedMs;
      // Below a prefix, objects share their origin with the cloud's own APIs.
      const reply = prefix === undefined ? handled : sandboxed(handled);
      const isLast = closing.aborted || balance?.sheds(channel.socket) === true;
      isAborted = channel.socket.destroyed;
      if (!isAborted && method !== 'HEAD') body.sentBytes = wholeBytesOf(reply);
      // Only a stream asks for memory while it is sent, and entering its context is not free.
      const isStream = typeof reply.body === 'object' && !Buffer.isBuffer(reply.body);
      const sending = isStream
        ? memory.run(() => channel.send(reply, isLast))
        : channel.send(reply, isLast);
      if (sending !== undefined) await sending;
    } catch (error) {
      const fields = { transaction: exchange.transactionId, reason: messageOf(error) };
      log.info(fields, 'response aborted');
      isAborted = true;
      channel.cut();
    } finally {
      const work = exchange.trace?.work;
      if (work === undefined) memory.end();
      else void work.then(() => memory.end());
      balance?.end(channel.socket);
      body.close();
    }
    const { trace = {} } = exchange;
    // A bucket may have the name of a health check.
    const isCheck = isProbe && trace.bucket === undefined;
    const reply = handled ?? unanswered;
    const whole = { exchange, trace, reply, body, responseMs, isAborted, isHealthCheck: isCheck };
    // Otherwise the record would lack the objects that are deleted after the client has left.
    if (trace.work !== undefined) void trace.work.then(() => ended?.(whole));
    else ended?.(whole);
  };
}

const unanswered: Reply = { status: 500, headers: {} };

/** A stream is counted as it is sent. */
function wholeBytesOf({ body }: Reply): number {
  if (typeof body === 'string') return Buffer.byteLength(body);
  return Buffer.isBuffer(body) ? body.length : 0;
}

/** Swift's format: `tx`, 21 random hex digits, `-`, and 10 hex digits of the time. */
function transactionId(
  { random, clock }: HttpServerOptions,
  extra: string | string[] | undefined,
): string {
  const seconds = Math.floor(clock.nowUs() / 1_000_000);
  const id = `tx${randomHex(random, 11).slice(1)}-${seconds.toString(16).padStart(10, '0')}`;
  // The client's suffix is truncated and limited to characters safe for headers and logs.
  return typeof extra === 'string' && extra !== ''
    ? `${id}-${encodeURIComponent(extra.slice(0, 32))}`
    : id;
}

/** The response to the latest request of each connection. */
const answering = new WeakMap<Socket, http.ServerResponse>();

function isAnswering(socket: Socket): boolean {
  const current = answering.get(socket);
  return current !== undefined && !current.writableFinished;
}

/** Sockets handed to Node's parser with a request pipelined behind an unanswered request. */
const behind = new WeakSet<Socket>();

const refused = new WeakSet<Socket>();

function refuseGarbage(
  error: NodeJS.ErrnoException,
  socket: Socket,
  { refuse, log }: HttpServerOptions,
): void {
  if (!socket.writable || error.code === 'ECONNRESET') {
    socket.destroy();
    return;
  }
  // Node reports the error again for every later packet.
  if (refused.has(socket)) return;
  refused.add(socket);
  const current = answering.get(socket);
  if (current?.req.complete === true && isAnswering(socket)) {
    // The request before the malformed bytes was complete, so it is answered before closing.
    current.once('close', () => socket.destroySoon());
    return;
  }
  if (current === undefined && behind.has(socket)) {
    // The same applies if the fast path read that request.
    socket.destroySoon();
    return;
  }
  const status = hasUnknownCoding(current) ? 501 : statusOf(error);
  const end = (reply: Reply) => socket.end(plainAnswer(status, reply));
  if (refuse === undefined) end({ status, headers: {} });
  else
    refuse(status, http.STATUS_CODES[status] ?? '').then(end, (cause: unknown) => {
      log.info(
        { reason: messageOf(cause) },
        'cannot send the error response to a malformed request',
      );
      socket.destroy();
    });
}

/** The bytes may be valid in an unsupported transfer coding (RFC 9112 §6.1). */
function hasUnknownCoding(current: http.ServerResponse | undefined): boolean {
  const coding = current?.req.headers['transfer-encoding'];
  return coding !== undefined && coding.toLowerCase() !== 'chunked';
}

function plainAnswer(status: number, { headers, body }: Reply): string {
  const content = typeof body === 'string' ? body : '';
  const lines = Object.entries({
    ...headers,
    connection: 'close',
    'content-length': Buffer.byteLength(content),
  }).map(([name, value]) => `${name}: ${value}\r\n`);
  return `HTTP/1.1 ${status} ${http.STATUS_CODES[status]}\r\n${lines.join('')}\r\n${content}`;
}

// A method name followed by the start of a target.
const methodLine = /^[!#$%&'*+.^_`|~0-9A-Za-z-]{1,40} \//;

function statusOf({ code, rawPacket }: NodeJS.ErrnoException & ParserFailure): number {
  if (code === 'HPE_HEADER_OVERFLOW') return 431;
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT') return 408;
  if (code !== 'HPE_INVALID_METHOD' || !Buffer.isBuffer(rawPacket)) return 400;
  return methodLine.test(rawPacket.toString('latin1', 0, 48)) ? 405 : 400;
}
