/** What the edge reads off a request besides its body. */
import type { FastifyRequest } from 'fastify';
import { clientOf } from '#common';

const pathLengthMax = 1024;

const secretParameter = /\/:token(\/|$)/;

/**
 * The path for logs, the audit trail and the dashboard: without the query, and of bounded length.
 * Where the route has a secret parameter, the route's own pattern stands for the path.
 */
export function pathOf({ url, routeOptions }: FastifyRequest): string {
  const pattern = routeOptions.url ?? '';
  if (secretParameter.test(pattern)) return pattern;
  return (url.split('?', 1)[0] ?? '').slice(0, pathLengthMax);
}

/** Who asks, from where, in which version: what a question about a request's own resource needs of it. */
export const headersToAskWith = ({ headers }: FastifyRequest): Record<string, string> =>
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
  const given = request.headers['x-openstack-request-id'];
  return typeof given === 'string' && /^req-[0-9a-f-]{36}$/.test(given) ? given : undefined;
}

/** What neighbours ask within the process comes by no real socket. */
export function letIdle({ raw: { socket } }: FastifyRequest, ms: number): void {
  if (typeof socket.setTimeout === 'function') socket.setTimeout(ms);
}

/** Once `work` has read the whole body, it is the client that waits: the connection is not idle. */
export async function untimedOnceRead<T>(
  request: FastifyRequest,
  work: () => Promise<T>,
): Promise<T> {
  const lift = () => letIdle(request, 0);
  request.raw.once('end', lift);
  try {
    return await work();
  } finally {
    // A body that is drained later must not lift the keep-alive timeout.
    request.raw.off('end', lift);
  }
}
