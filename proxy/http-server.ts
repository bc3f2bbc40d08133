/**
 * The HTTP server under a dialect. fastify carries the connection's life; routing, decoding and bodies are the dialect's,
 * because object names may hold what a router would tidy away (`//`, `..`, `%2F`).
 */
import * as http from 'node:http';
import { Socket } from 'node:net';
import fastify, { type FastifyServerFactory } from 'fastify';
import {
  type Address,
  type Clock,
  checkRequests,
  forwardedClients,
  listenFailure,
  listenOptionsOf,
  messageOf,
  noteListener,
  prepareConnections,
  type Random,
  randomHex,
  type ServerTls,
  type TrustedProxies,
} from '#common';
import type { ConnectionBalance } from './connection-balance.ts';
import type { Exchange, Handler, Reply } from './exchange.ts';
import { type Asked, PlainConnection, type Way } from './plain/plain-connection.ts';
import { brokenLine, isReencoded, type ParserFailure, reencode } from './raw-targets.ts';
import { RequestBody } from './request-body.ts';
import { sendReply } from './send-reply.ts';
import type { ProxySettings } from './settings.ts';

export interface RequestLog {
  info(fields: Readonly<Record<string, unknown>>, text: string): void;
}

export interface HttpServerOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: RequestLog;
  readonly settings: ProxySettings;
  readonly handler: Handler;
  /** Plain HTTP without it. */
  readonly tls?: ServerTls;
  readonly proxies?: TrustedProxies | undefined;
  /** How the dialect says no to what is no HTTP; without it, a status and nothing else. */
  readonly refuse?: (status: number, reason: string) => Promise<Reply>;
  /** Where other workers listen at this address too. */
  readonly balance?: ConnectionBalance | undefined;
  /** All requests are read by Node's parser, ordinary ones too. */
  readonly isNodeOnly?: boolean;
}

export interface ListeningServer {
  /** The port it listens on (the chosen one, when 0 was asked for); 0 for a unix socket. */
  readonly port: number;
  /** Open connections. */
  connections(): Promise<number>;
  /** Answers a request that came to another listener, under `prefix` (`/s3`) of its address. */
  serve(request: http.IncomingMessage, response: http.ServerResponse, prefix: string): void;
  /** Stops listening, lets requests in flight finish for a while, then cuts them off. */
  close(): Promise<void>;
}

export async function listenHttp(
  options: HttpServerOptions,
  address: Address,
): Promise<ListeningServer> {
  const { settings } = options;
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
      // Bodies may take as long as they keep coming; RequestBody watches that.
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
    return server;
  };
  const app = fastify({
    serverFactory,
    logger: false,
    exposeHeadRoutes: false,
    // Routing sees one path; the request's own stays in `originalUrl`.
    rewriteUrl: () => '/',
    genReqId: () => '',
    forceCloseConnections: false,
    clientErrorHandler: (error, socket) => {
      if (isReencoded(socket)) return;
      const line = brokenLine(error);
      if (server === undefined || line === undefined || isAnswering(socket))
        refuseGarbage(error, socket, options);
      else {
        const wrapper = reencode(socket, line, settings.headerBytesMax);
        server.emit(options.tls === undefined ? 'connection' : 'secureConnection', wrapper);
      }
    },
  });
  app.addHook('onRequest', (request, reply, _done) => {
    // From here on the answer is ours: fastify parses and serialises nothing.
    reply.hijack();
    void serve(request.raw, reply.raw, request.originalUrl);
  });
  app.all('/', () => undefined);
  await app.ready();
  await new Promise<void>((resolve, reject) => {
    server?.once('error', (error) => reject(listenFailure(error, address)));
    server?.listen(listenOptionsOf(address), () => resolve());
  });
  if (server !== undefined) noteListener(server, address);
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
      // fastify closes only what it listened on itself; so the listener goes first, and fastify after it.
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

/** Requests whose sender waits for `100 Continue`. */
const expecting = new WeakSet<http.IncomingMessage>();

type Answer = (incoming: Asked, channel: Way) => Promise<void>;

interface Plain {
  readonly answer: Answer;
  /** Those that are open. */
  readonly plain: Set<PlainConnection>;
}

/** Connections begin with a reader of ours, which leaves to Node's whatever is not ordinary. */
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

/** Does for ordinary requests what `checkRequests` does for those of Node's parser. */
function behindProxies(answer: Answer, proxies: TrustedProxies): Answer {
  return (incoming, channel) => {
    const direct = { remoteAddress: incoming.peer?.remoteAddress ?? '', secure: incoming.secure };
    const peer = proxies.resolve(incoming, direct);
    return answer({ ...incoming, peer, secure: peer.secure }, channel);
  };
}

/** For requests that Node's parser read. */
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
      socket,
    });
  };
}

function createAnswer(options: HttpServerOptions, closing: AbortSignal): Answer {
  const { clock, handler, log } = options;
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
      secure,
    };
    // A request with a prefix came to another listener.
    const balance = prefix === undefined ? options.balance : undefined;
    balance?.begin(channel.socket);
    let reply: Reply | undefined;
    try {
      const given = await handler(exchange);
      reply = prefix === undefined ? given : sandboxed(given);
      const isLast = closing.aborted || balance?.sheds(channel.socket) === true;
      await channel.send(reply, isLast);
    } catch (error) {
      const fields = { transaction: exchange.transactionId, reason: messageOf(error) };
      log.info(fields, 'response aborted');
      channel.cut();
    } finally {
      balance?.end(channel.socket);
      body.close();
    }
  };
}

/**
 * Pages among the objects are written by users. On the address of the cloud's own APIs and pages they run as pages of nobody, who sees
 * nothing of what a browser keeps for that address.
 */
function sandboxed(reply: Reply): Reply {
  const type = String(reply.headers['Content-Type'] ?? reply.headers['content-type'] ?? '');
  if (!/html|svg|xml/i.test(type)) return reply;
  const policy = 'sandbox allow-scripts allow-forms allow-popups allow-downloads';
  return { ...reply, headers: { ...reply.headers, 'Content-Security-Policy': policy } };
}

/** The form of Swift's: `tx`, 21 random hex digits, `-`, 10 of the time. */
function transactionId(
  { random, clock }: HttpServerOptions,
  extra: string | string[] | undefined,
): string {
  const seconds = Math.floor(clock.nowUs() / 1_000_000);
  const id = `tx${randomHex(random, 11).slice(1)}-${seconds.toString(16).padStart(10, '0')}`;
  // What a client adds, so that it finds its own again: bounded, and in characters that headers and logs take.
  return typeof extra === 'string' && extra !== ''
    ? `${id}-${encodeURIComponent(extra.slice(0, 32))}`
    : id;
}

/** The response to the last request that each connection has brought. */
const answering = new WeakMap<Socket, http.ServerResponse>();

function isAnswering(socket: Socket): boolean {
  const current = answering.get(socket);
  return current !== undefined && !current.writableFinished;
}

/** What Node's parser reads there first came behind a request that had no answer yet. */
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
  // Node says it of every packet behind the first that was refused.
  if (refused.has(socket)) return;
  refused.add(socket);
  const current = answering.get(socket);
  if (current?.req.complete === true && isAnswering(socket)) {
    // The request before the garbage was whole: it gets its answer, and then this connection is over.
    current.once('close', () => socket.destroySoon());
    return;
  }
  if (current === undefined && behind.has(socket)) {
    // The same, where that request was read here.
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

/** What is garbage to the parser may be sense in a transfer coding that is not served (RFC 9112 §6.1). */
function hasUnknownCoding(current: http.ServerResponse | undefined): boolean {
  const coding = current?.req.headers['transfer-encoding'];
  return coding !== undefined && coding.toLowerCase() !== 'chunked';
}

/** An answer without a request, as bytes: the connection ends with it. */
function plainAnswer(status: number, { headers, body }: Reply): string {
  const content = typeof body === 'string' ? body : '';
  const lines = Object.entries({
    ...headers,
    connection: 'close',
    'content-length': Buffer.byteLength(content),
  }).map(([name, value]) => `${name}: ${value}\r\n`);
  return `HTTP/1.1 ${status} ${http.STATUS_CODES[status]}\r\n${lines.join('')}\r\n${content}`;
}

// The name of a method, and what looks like its target.
const methodLine = /^[!#$%&'*+.^_`|~0-9A-Za-z-]{1,40} \//;

function statusOf({ code, rawPacket }: NodeJS.ErrnoException & ParserFailure): number {
  if (code === 'HPE_HEADER_OVERFLOW') return 431;
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT') return 408;
  if (code !== 'HPE_INVALID_METHOD' || !Buffer.isBuffer(rawPacket)) return 400;
  return methodLine.test(rawPacket.toString('latin1', 0, 48)) ? 405 : 400;
}
