/** Adds trusted proxies, and the rules of RFC 9112 that Node omits, to public listeners. */
import * as http from 'node:http';
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { Server as TlsServer } from 'node:tls';
import { systemClock } from '../clock.ts';
import type { ServerTls } from '../server-tls.ts';
import { clientOf, forwardedClients, isValidHost, replaceHost } from './client.ts';
import { inConnectionOrder } from './pipelining.ts';
import { type ProxiedClient, parseProxyHeader } from './proxy-protocol.ts';
import type { TrustedProxies } from './trusted-proxies.ts';

export interface ListenerOptions extends http.ServerOptions {
  readonly tls?: ServerTls | undefined;
  readonly proxies?: TrustedProxies | undefined;
}

const proxyHeaderMsMax = 10_000;

export function createHttpServer(
  { tls, proxies, ...options }: ListenerOptions,
  listener: http.RequestListener,
): http.Server {
  const checked = checkRequests(listener, proxies);
  const server = tls?.createServer(options, checked) ?? http.createServer(options, checked);
  prepareConnections(server, proxies);
  server.on('clientError', refuseMalformed);
  return server;
}

const malformedAnswers: Readonly<Record<string, readonly [number, string]>> = {
  HPE_HEADER_OVERFLOW: [
    431,
    'The request line and headers are too large. Send fewer or shorter ones',
  ],
  HPE_CHUNK_EXTENSIONS_OVERFLOW: [413, 'The chunk extensions are too large. Leave them out'],
  ERR_HTTP_REQUEST_TIMEOUT: [408, 'The request did not arrive in time. Send it again'],
};

/** Responds as Node would, but with a body. */
function refuseMalformed(error: NodeJS.ErrnoException, socket: Duplex): void {
  const [code, message] = malformedAnswers[error.code ?? ''] ?? [
    400,
    'The request is not valid HTTP/1.1. Check the scheme and the port of the URL',
  ];
  const title = http.STATUS_CODES[code];
  const body = JSON.stringify({ error: { code, title, message } });
  const head = `HTTP/1.1 ${code} ${title}\r\nContent-Type: application/json\r\nContent-Length: ${body.length}\r\nConnection: close`;
  // The error response must not land inside a response that has begun.
  const isAnswering = Reflect.get(socket, '_httpMessage')?.headersSent === true;
  if (socket.writable && !isAnswering) socket.write(`${head}\r\n\r\n${body}`);
  socket.destroy();
}

/** Passes on a connection's requests one at a time, with a path, one Host and a client. */
export function checkRequests(
  listener: http.RequestListener,
  proxies: TrustedProxies | undefined,
): http.RequestListener {
  return inConnectionOrder((request, response) => {
    if (hostCount(request.rawHeaders) > 1 || !toOriginForm(request)) {
      response.writeHead(400, { 'Content-Type': 'text/plain', Connection: 'close' });
      response.end('The host of the request is ambiguous or invalid. Send one Host header.\n');
      return;
    }
    resolveClient(request, proxies);
    listener(request, response);
  });
}

/** Makes `clientOf` follow a trusted proxy's headers. Upgrade handlers call it themselves. */
export function resolveClient(
  request: http.IncomingMessage,
  proxies: TrustedProxies | undefined,
): void {
  if (proxies !== undefined && !forwardedClients.has(request))
    forwardedClients.set(request, proxies.resolve(request, clientOf(request)));
}

/** Call this after the server's own connection listeners are in place. */
export function prepareConnections(server: http.Server, proxies?: TrustedProxies): void {
  // A client that has closed its sending side still gets its responses (§9.6).
  Object.assign(server, { httpAllowHalfOpen: true });
  // Only after the handshake: a TCP health check that closes before it must not linger.
  server.prependListener('secureConnection', (socket: Socket) => {
    socket.allowHalfOpen = true;
  });
  if (proxies?.config.header === 'proxy-protocol') acceptProxyProtocol(server, proxies);
}

function hostCount(rawHeaders: readonly string[]): number {
  let count = 0;
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = rawHeaders[at];
    if (name?.length === 4 && name.toLowerCase() === 'host') count++;
  }
  return count;
}

/** An absolute target's host replaces Host (§3.2.2). `URL` would normalize object names. */
function toOriginForm(request: http.IncomingMessage): boolean {
  const { url = '/' } = request;
  if (url.startsWith('/')) return true;
  const [, host, rest] = /^https?:\/\/([^/?#]*)\/?(.*)$/i.exec(url) ?? [];
  if (host === undefined) return true;
  request.url = `/${rest}`;
  replaceHost(request, host);
  return isValidHost(host);
}

/** Requires a PROXY header from trusted proxies. The socket then has the client's address. */
function acceptProxyProtocol(server: http.Server, proxies: TrustedProxies): void {
  const isTls = server instanceof TlsServer;
  const listeners = server.listeners('connection');
  server.removeAllListeners('connection');
  server.on('connection', (socket: Socket) => {
    const serve = (): void => {
      for (const listener of listeners) listener.call(server, socket);
    };
    // A stream that is emitted by hand continues a connection whose header was read.
    if (!(socket instanceof Socket) || !proxies.includes(socket.remoteAddress ?? ''))
      return serve();
    readProxyHeader(socket, (client) => {
      if (client !== undefined) {
        Object.defineProperty(socket, 'remoteAddress', { value: client.address });
        if (client.usedTls || proxies.config.tlsPorts.includes(client.destinationPort))
          Object.assign(socket, { encrypted: true });
      }
      serve();
      // TLS takes the buffered bytes by itself.
      if (!isTls) socket.resume();
    });
  });
  server.prependListener('secureConnection', (socket: Socket) => {
    const tcp: unknown = Reflect.get(socket, '_parent');
    if (tcp instanceof Socket)
      Object.defineProperty(socket, 'remoteAddress', { value: tcp.remoteAddress });
  });
}

const noProxyHeader =
  'HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n' +
  'A valid PROXY protocol header is required from this address. Enable it in the proxy, or change api.proxyHeader.\n';

/** Leaves the socket paused, with the bytes after the header unread. */
function readProxyHeader(socket: Socket, done: (client: ProxiedClient | undefined) => void): void {
  let bytes: Buffer = Buffer.alloc(0);
  const drop = (): void => void socket.destroy();
  const deadline = systemClock.after(proxyHeaderMsMax, drop);
  const read = (chunk: Buffer): void => {
    bytes = Buffer.concat([bytes, chunk]);
    const header = parseProxyHeader(bytes);
    if (header === 'incomplete') return;
    socket.off('data', read).off('end', drop);
    if (header === 'invalid') return void socket.end(noProxyHeader);
    deadline.cancel();
    socket.pause().unshift(bytes.subarray(header.lengthBytes));
    done(header.client);
  };
  socket.on('data', read).on('end', drop).on('error', drop);
}
