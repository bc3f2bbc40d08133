/**
 * Forwards HTTP requests to another process of this program, over a unix socket or stream. Each
 * client connection gets its own connection there, so the receiver's limits and its detection of
 * disconnects work as if the client had connected directly.
 */
import {
  Agent,
  request as httpRequest,
  type IncomingMessage,
  type Server,
  type ServerResponse,
} from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type Net, systemNet } from '../net.ts';
import { clientOf, forwardedClients, withoutHeaders } from './client.ts';
import { prepareConnections } from './listener.ts';

/** Carries the client's addresses, and whether it uses TLS. It is always the first header. */
const originHeader = 'pileus-origin';
/** What the receiver must allow beyond the sender's limit of header bytes. */
export const forwardedHeaderBytes = 1_024;

const notForwarded = new Set([originHeader, 'connection', 'keep-alive', 'expect']);
const notReturned = new Set(['connection', 'keep-alive', 'transfer-encoding']);

export class Forwarder {
  private readonly dial: () => Promise<Duplex>;
  private readonly path: string | undefined;
  private readonly agents = new WeakMap<object, Agent>();

  /** `to` is the path of a unix socket, or opens a stream that leads to such a socket. */
  constructor(to: string | (() => Promise<Duplex>), net: Net = systemNet) {
    this.path = typeof to === 'string' ? to : undefined;
    this.dial =
      typeof to === 'string' ? async () => net.connect({ path: to }, { allowHalfOpen: true }) : to;
  }

  /** `onLost` must respond when the receiver did not. The request may have taken effect. */
  request(request: IncomingMessage, response: ServerResponse, onLost: () => void): void {
    const { method, url: path, socket } = request;
    if (socket.destroyed) return;
    const headers = [...headersOf(request), ...framingOf(request)];
    const agent = this.agentOf(socket);
    const outgoing = httpRequest({ socketPath: this.path, agent, method, path, headers });
    outgoing.on('error', () => {
      if (response.headersSent) return;
      if (!request.complete) response.setHeader('connection', 'close');
      onLost();
    });
    outgoing.once('response', (answer) => relay(answer, response));
    outgoing.once('close', () => {
      socket.off('end', halfClose);
      // The receiver no longer waits for the body.
      if (response.writableFinished && !request.complete) socket.destroy();
      else request.resume();
    });
    response.once('close', () => {
      if (!response.writableFinished) outgoing.destroy();
    });
    // The receiver sees a half-close as well: it may mean that the client has left.
    const halfClose = () => outgoing.socket?.end();
    outgoing.once('finish', () => {
      if (socket.readableEnded) halfClose();
      else socket.once('end', halfClose);
    });
    request.pipe(outgoing);
  }

  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    const headers = [...headersOf(request), 'connection', 'upgrade'];
    const lines = headers.map((text, at) => (at % 2 === 0 ? `${text}: ` : `${text}\r\n`));
    socket.on('error', () => socket.destroy());
    const join = (inner: Duplex) => {
      inner.write(`${request.method} ${request.url} HTTP/1.1\r\n${lines.join('')}\r\n`, 'latin1');
      inner.write(head);
      joinStreams(socket, inner);
    };
    this.dial().then(join, () => socket.destroy());
  }

  private agentOf(socket: Socket): Agent {
    let agent = this.agents.get(socket);
    if (agent !== undefined) return agent;
    agent = new Agent({ keepAlive: true });
    if (this.path === undefined)
      agent.createConnection = (_options, created) => {
        const done = created as (error: unknown, stream?: Duplex) => void;
        // An idle connection must leave the pool when the receiver ends it.
        this.dial().then(
          (stream) => done(null, Object.assign(stream, { allowHalfOpen: false })),
          done,
        );
        return undefined;
      };
    this.agents.set(socket, agent);
    socket.once('close', agent.destroy.bind(agent));
    return agent;
  }
}

/** Pipes two streams into each other. When one closes, the other is flushed and closed. */
export function joinStreams(one: Duplex, other: Duplex): void {
  for (const [from, to] of [
    [one, other],
    [other, one],
  ] as const) {
    from.on('error', () => to.destroy());
    from.once('close', () => (from.readableEnded ? to.end(() => to.destroy()) : to.destroy()));
    from.pipe(to);
  }
  if (one.destroyed) other.destroy();
}

/** Makes `clientOf` return the original client. Manually emitted requests are unchanged. */
export function acceptForwarded(server: Server): void {
  const accepted = new WeakSet<object>();
  // The sender closes a connection when the client's closes.
  server.keepAliveTimeout = 0;
  prepareConnections(server);
  server.on('connection', (socket: Socket) => {
    accepted.add(socket);
    // On a unix socket an empty write tells a close from a half-close: it fails after a close.
    socket.once('end', () => socket.writable && socket.write(''));
    // Closing at once would break the sender's write before it has read the error response.
    socket.destroySoon = () => void socket.end();
  });
  const restoreOrigin = (request: IncomingMessage) => {
    const { socket, headers, rawHeaders } = request;
    if (!accepted.has(socket) || rawHeaders[0] !== originHeader) return;
    const { client, ...local } = JSON.parse(rawHeaders[1] ?? '{}');
    forwardedClients.set(request, client);
    for (const [name, value] of Object.entries(local))
      Object.defineProperty(socket, name, { value, configurable: true });
    delete headers[originHeader];
    request.rawHeaders = rawHeaders.slice(2);
  };
  server.prependListener('request', restoreOrigin);
  if (server.listenerCount('upgrade') > 0) server.prependListener('upgrade', restoreOrigin);
}

function headersOf(request: IncomingMessage): string[] {
  const { socket, headers, rawHeaders } = request;
  const { localAddress, localPort, remoteAddress } = socket;
  const origin = JSON.stringify({
    client: clientOf(request),
    localAddress,
    localPort,
    remoteAddress,
  });
  const host = headers.host === undefined ? ['host', `${localAddress}:${localPort}`] : [];
  return [originHeader, origin, ...host, ...withoutHeaders(rawHeaders, notForwarded)];
}

/** Node's client would send a request without a body as a chunked request. */
function framingOf({ method, headers }: IncomingMessage): string[] {
  const isFramed = 'content-length' in headers || 'transfer-encoding' in headers;
  const isBodiless = ['GET', 'HEAD', 'DELETE', 'OPTIONS', 'TRACE'].includes(method ?? '');
  return isFramed || isBodiless ? [] : ['content-length', '0'];
}

function relay(answer: IncomingMessage, response: ServerResponse): void {
  const headers = withoutHeaders(answer.rawHeaders, notReturned);
  if (answer.headers.connection === 'close') headers.push('connection', 'close');
  response.writeHead(answer.statusCode ?? 502, answer.statusMessage, headers);
  // Sends the headers of a stream early. `flushHeaders` would encode them as UTF-8 again.
  if ('transfer-encoding' in answer.headers) response.write('', 'latin1');
  answer.on('error', () => response.destroy());
  answer.pipe(response);
}

export type HttpTarget = Pick<Forwarder, 'request' | 'upgrade'>;

export interface HttpRoute {
  /** Undefined unless the target is known to be listening. */
  find(): HttpTarget | undefined;
  /** Waits until the target listens, and fails after a time limit. */
  get(hasLeft: () => boolean, request?: IncomingMessage): Promise<HttpTarget>;
}
