/** The client of a request: the connection's peer, or the client that a trusted proxy names. */
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';

export interface HttpClient {
  readonly remoteAddress: string;
  readonly secure: boolean;
}

export interface RequestHeaders {
  readonly headers: IncomingHttpHeaders;
  rawHeaders: readonly string[];
}

/** By request, because a proxy sends the requests of many clients over one connection. */
export const forwardedClients = new WeakMap<IncomingMessage, HttpClient>();

export function clientOf(request: IncomingMessage): HttpClient {
  const { socket } = request;
  return (
    forwardedClients.get(request) ?? {
      remoteAddress: socket.remoteAddress ?? '',
      secure: 'encrypted' in socket,
    }
  );
}

export const isValidHost = (text: string): boolean => /^[\w.~[\]:-]{1,255}$/.test(text);

/** The scheme and host that the client used; the listener's address if Host is invalid. */
export function originOf(request: IncomingMessage): string {
  const { headers, socket } = request;
  const scheme = clientOf(request).secure ? 'https' : 'http';
  if (isValidHost(headers.host ?? '')) return `${scheme}://${headers.host}`;
  return `${scheme}://${socket.localAddress ?? 'localhost'}:${socket.localPort ?? 0}`;
}

/** In the raw headers too, which S3 signatures are checked against. */
export function replaceHost(request: RequestHeaders, host: string): void {
  request.headers.host = host;
  request.rawHeaders = ['Host', host, ...withoutHeaders(request.rawHeaders, new Set(['host']))];
}

export const withoutHeaders = (
  rawHeaders: readonly string[],
  names: ReadonlySet<string>,
): string[] =>
  rawHeaders.filter((_, at) => !names.has(rawHeaders[at - (at % 2)]?.toLowerCase() ?? ''));

/** Whether a client's address is of this machine: loopback, or the address that it connected to. */
export const isThisMachine = (
  address: string | undefined,
  { localAddress }: { readonly localAddress?: string | undefined },
): boolean =>
  address !== undefined && (address === localAddress || /^(::ffff:)?127\.|^::1$/.test(address));
