/** Error responses for services that are not running. */
import { STATUS_CODES } from 'node:http';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';

export interface UnavailableService {
  readonly status: 501 | 503;
  /** The cause and the remedy, shown to local clients and those with a valid token. */
  readonly message: string;
  /** Shown to all other clients. */
  readonly publicMessage: string;
  /** The service's section names in the operator's policy file. */
  readonly policies: readonly string[];
  readonly versions?: readonly object[];
}

export interface UnavailableServices {
  readonly byPrefix: Readonly<Record<string, UnavailableService>>;
  isValidToken(token: string): Promise<boolean>;
}

const loopback = /^(::ffff:)?127\.|^::1$/;

export function mountUnavailable(app: FastifyInstance, services: UnavailableServices): void {
  const isTrusted = async ({ ip, headers }: FastifyRequest) => {
    const token = headers['x-auth-token'];
    return loopback.test(ip) || (typeof token === 'string' && (await services.isValidToken(token)));
  };
  for (const [prefix, service] of Object.entries(services.byPrefix)) {
    const refuse = async (request: FastifyRequest, reply: FastifyReply) => {
      const { status: code, versions } = service;
      if (versions && request.method === 'GET' && [prefix, `${prefix}/`].includes(request.url))
        return reply.code(300).send({ versions });
      const message = (await isTrusted(request)) ? service.message : service.publicMessage;
      return reply.code(code).send({ error: { code, title: STATUS_CODES[code], message } });
    };
    // A hook responds before the body is parsed, whatever its type and size.
    for (const path of [prefix, `${prefix}/*`]) app.all(path, { onRequest: refuse }, refuse);
  }
}
