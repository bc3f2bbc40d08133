/**
 * The API port. It is in the data plane, because it also serves S3 and Swift and must survive the
 * control plane. Other requests are forwarded, and wait while the control plane restarts. On a
 * member, the dashboard's port works the same way.
 */

import type { IncomingMessage, RequestListener, Server, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import type { Clock } from '#common';
import {
  type Address,
  createHttpServer,
  type Net,
  resolveClient,
  type ServerTls,
  type TrustedProxies,
  unlessLate,
} from '#common';
import {
  acceptForwarded,
  forwardedHeaderBytes,
  type HttpRoute,
  type HttpTarget,
} from '#common/http/forwarding';
import { apiBounds, isBelow } from '#core/api/bounds';
import type { ObjectApi } from './plane-interfaces.ts';

export interface ApiListenerParts {
  /** A unix socket takes the requests that workers forward. */
  readonly address: Address;
  readonly tls: ServerTls | undefined;
  readonly proxies: TrustedProxies | undefined;
  /** Absent at the dashboard's port. */
  readonly data?: ObjectApi | undefined;
  readonly net: Net;
  readonly clock: Clock;
  /** In a worker. While true, each connection ends after its next response. */
  isDraining?(): boolean;
  route(): HttpRoute;
  /** How long requests in flight may take when the listener closes. */
  readonly closeMs: number;
}

export const controlWaitMs = 30_000;
/** Without the cause, which can name files: the client is not authenticated yet. */
const unavailable =
  'The control plane is not available. Retry later; `pileus status` shows the cause';

export async function listenForApi(parts: ApiListenerParts): Promise<{ close(): Promise<void> }> {
  const { address, tls, proxies, data, route, net } = parts;
  const upgraded = new Set<Duplex>();
  const listener: RequestListener = (request, response) => {
    if (data !== undefined && serveObjects(data, request, response)) return;
    if (parts.isDraining?.() === true) response.shouldKeepAlive = false;
    const lost =
      'The control plane exited or became unreachable before it answered. The request may have taken effect: check the resource before you retry';
    const forward = (to: HttpTarget) =>
      to.request(request, response, () => sendGatewayError(response, 502, lost));
    const target = route().find();
    if (target !== undefined) return forward(target);
    // A half-closed client counts as gone: it may have given up and repeated the request.
    const hasLeft = () => !request.socket.readable;
    const giveUp = () => sendGatewayError(response, 503, unavailable);
    route()
      .get(hasLeft, request)
      .then((to) => (hasLeft() ? giveUp() : forward(to)), giveUp);
  };
  const options = {
    maxHeaderSize: apiBounds.headerBytesMax + ('path' in address ? forwardedHeaderBytes : 0),
    connectionsCheckingInterval: apiBounds.requestTimeoutMs / 5,
    keepAliveTimeout: apiBounds.keepAliveMs,
    headersTimeout: apiBounds.requestTimeoutMs,
    // Bodies have deadlines of their own.
    requestTimeout: 0,
    shouldUpgradeCallback: ({ url = '' }: IncomingMessage) =>
      data === undefined || isBelow(url, '/compute-console'),
  };
  const server = createHttpServer({ ...options, tls, proxies }, listener);
  server.on('upgrade', (request: IncomingMessage, socket: Duplex, head: Buffer) => {
    resolveClient(request, proxies);
    const drop = () => socket.destroy();
    upgraded.add(socket);
    socket.on('error', drop).once('close', () => upgraded.delete(socket));
    route()
      .get(() => !socket.readable)
      .then((to) => to.upgrade(request, socket, head), drop);
  });
  server.maxConnections = apiBounds.connectionsMax;
  server.on('drop', () => server.closeIdleConnections());
  if ('path' in address) {
    acceptForwarded(server);
    await net.listenPrivately(server, address.path);
  } else await net.listen(server, address);
  return {
    close: () => {
      for (const socket of upgraded) socket.destroy();
      return closeServer(server, parts.closeMs, parts.clock);
    },
  };
}

/** False when the request is for another service. */
export function serveObjects(
  { swift, s3 }: ObjectApi,
  request: IncomingMessage,
  response: ServerResponse,
): boolean {
  const url = request.url ?? '';
  if (isBelow(url, '/object-store')) swift(request, response, '/object-store');
  else if (isBelow(url, '/s3')) s3(request, response, '/s3');
  else return false;
  return true;
}

export function sendGatewayError(response: ServerResponse, code: 502 | 503, message: string): void {
  const title = code === 502 ? 'Bad Gateway' : 'Service Unavailable';
  response.writeHead(code, { 'content-type': 'application/json', 'retry-after': '5' });
  response.end(JSON.stringify({ error: { code, title, message } }));
}

export async function closeServer(server: Server, closeMs: number, clock: Clock): Promise<void> {
  const closed = new Promise<true>((resolve) => server.close(() => resolve(true)));
  const limit = clock.after(closeMs, () => server.closeAllConnections());
  // A connection whose request ends later would stay open as an idle connection.
  while ((await unlessLate(clock, 20, closed)) === undefined) server.closeIdleConnections();
  limit.cancel();
}
