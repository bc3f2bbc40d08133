/** Accessors for a request's path, headers, client address and socket timeout. */
import type { FastifyRequest } from 'fastify';
import { clientOf } from '#common';

const pathLengthMax = 1024;

const secretParameter = /\/:token(\/|$)/;

/** The truncated path for logs and audit; the route's pattern if a parameter is secret. */
export function pathOf({ url, routeOptions }: FastifyRequest): string {
  const pattern = routeOptions.url ?? '';
  if (secretParameter.test(pattern)) return pattern;
  return (url.split('?', 1)[0] ?? '').slice(0, pathLengthMax);
}

/** The headers that repeat a request's caller, origin and microversion in an in-process call. */
export const inProcessHeadersOf = ({ headers }: FastifyRequest): Record<string, string> =>
  Object.fromEntries(
    Object.entries(headers).flatMap(([name, value]): [string, string][] =>
      /^(host|x-auth-token|.*api-version)$/.test(name) && typeof value === 'string'
        ? [[name, value]]
        : [],
    ),
  );

/** The client's address, also behind a trusted proxy. */
export const addressOf = ({ raw }: FastifyRequest): string => clientOf(raw).remoteAddress;

export function globalIdOf(request: FastifyRequest): string | undefined {
  const header = request.headers['x-openstack-request-id'];
  return typeof header === 'string' && /^req-[0-9a-f-]{36}$/.test(header) ? header : undefined;
}

/** In-process calls have no real socket. */
export function setIdleTimeout({ raw: { socket } }: FastifyRequest, ms: number): void {
  if (typeof socket.setTimeout === 'function') socket.setTimeout(ms);
}

/** Lifts the idle timeout once `work` has read the body, since the client is then waiting. */
export async function untimedOnceRead<T>(
  request: FastifyRequest,
  work: () => Promise<T>,
): Promise<T> {
  const lift = () => setIdleTimeout(request, 0);
  request.raw.once('end', lift);
  try {
    return await work();
  } finally {
    // A body that is drained later must not lift the keep-alive timeout.
    request.raw.off('end', lift);
  }
}
