/**
 * The admin port: Prometheus metrics and health checks.
 *
 * Invariant: a client that is not trusted gets only booleans, fixed words and the peer statement.
 * Metrics have the names that tenants chose only for a client with the token.
 */

import { timingSafeEqual } from 'node:crypto';
import { type FastifyInstance, type FastifyRequest, fastify } from 'fastify';
import type { Clock, Net } from '#common';
import {
  type Address,
  clientOf,
  createHttpServer,
  isThisMachine,
  type Metrics,
  type ServerTls,
  type TrustedProxies,
  unlessLate,
} from '#common';
import { withoutSchemas } from '#common/http/fastify-options';
import { acceptPlainToo } from '#common/http/optional-tls';
import type { MemberHooks, MemberSlot } from '#membership/members/member-slot';
import type { CloudStatus } from '#membership/status/cloud-status';
import { closeServer } from '../interfaces/api-listener.ts';
import { hideTenantNames } from './hide-tenant-names.ts';

export interface AdminParts {
  readonly clock: Clock;
  readonly metrics: Pick<Metrics, 'contentType' | 'metrics'>;
  readonly status: () => Promise<CloudStatus>;
  /** Undefined on a cloud that has no members. */
  readonly member?: () => Pick<MemberHooks, 'whyNotServing' | 'whyNotJoined'> | undefined;
  readonly answerPeer?: MemberSlot['answerPeer'];
  /** The bearer token that remote clients need for metrics and details. It may change. */
  readonly metricsToken: string;
  /**
   * A request that one of these proxies forwards is not local. This port never takes the PROXY
   * protocol.
   */
  readonly proxies?: TrustedProxies | undefined;
  /** Plain HTTP still works with TLS set, but no remote client is trusted there. */
  readonly tls?: ServerTls | undefined;
}

/** An unresponsive member must not fail this member's health check. */
const memberStatusMsMax = 800;
const withheld = 'see `pileus status`';

export async function listenAdmin(
  address: Address & { host: string },
  net: Net,
  parts: AdminParts,
): Promise<{ close(): Promise<void> }> {
  const app = adminRoutes(parts);
  await app.ready();
  const endConnections = parts.tls && acceptPlainToo(app.server, parts.clock);
  await net.listen(app.server, address);
  return {
    close: async () => {
      endConnections?.();
      // fastify closes only the listeners that it opened.
      await closeServer(app.server, 0, parts.clock);
      await app.close();
    },
  };
}

export function adminRoutes(parts: AdminParts): FastifyInstance {
  const { metrics, status, member = () => undefined, tls } = parts;
  const app = fastify({
    schemaController: withoutSchemas,
    serverFactory: (route) => createHttpServer({ keepAliveTimeout: 72_000, tls }, route),
    logger: false,
    bodyLimit: 1024,
    forceCloseConnections: true,
  });
  const accessOf = (request: FastifyRequest) => findAccess(request, parts);
  const detail = (request: FastifyRequest, text: string | undefined) =>
    text === undefined || accessOf(request) === 'trusted' ? text : withheld;
  app.get('/metrics', async (request, reply) => {
    const access = accessOf(request);
    if (access === 'in-clear')
      return reply.code(403).send('The cloud has TLS on. Request https:// at this port\n');
    if (access === 'stranger')
      return reply.code(401).header('www-authenticate', 'Bearer').send('Unauthorized\n');
    reply.type(metrics.contentType);
    const page = await metrics.metrics();
    return hasToken(request, parts) ? page : hideTenantNames(page, parts.metricsToken);
  });
  app.get('/health/serving', async (request, reply) => {
    const reason = detail(request, member()?.whyNotServing());
    const serving = reason === undefined;
    return reply.code(serving ? 200 : 503).send({ serving, reason });
  });
  app.get('/health/live', async () => ({ live: true }));
  app.get('/health/joined', async (request, reply) => {
    const hooks = member();
    // The chart's hook has no token, and tells a single machine by these words.
    const reason = hooks
      ? detail(request, hooks.whyNotServing() ?? hooks.whyNotJoined())
      : 'it is in no cluster';
    return reply.code(reason === undefined ? 200 : 503).send({ joined: !reason, reason });
  });
  app.get<{ Params: { nonce: string } }>('/peer/:nonce', async ({ params }, reply) => {
    const statement = await parts.answerPeer?.(params.nonce);
    return reply.code(statement === undefined ? 404 : 200).send(statement ?? {});
  });
  app.get('/health', async (request, reply) => {
    const now = await (member() === undefined
      ? status()
      : unlessLate(parts.clock, memberStatusMsMax, status()));
    const serving = member() && member()?.whyNotServing() === undefined;
    if (now === undefined) {
      const problems = ['a machine is slow to answer; see `pileus status`'];
      return reply.code(serving ? 200 : 503).send({ healthy: false, degraded: serving, problems });
    }
    const { healthy, degraded } = now;
    const isWithheld = now.problems.length > 0 && accessOf(request) !== 'trusted';
    const problems = isWithheld ? [withheld] : now.problems;
    // A load balancer must keep a node whose requests succeed.
    return reply
      .code((serving ?? (healthy || degraded)) ? 200 : 503)
      .send({ healthy, degraded, problems });
  });
  return app;
}

function findAccess(
  request: FastifyRequest,
  parts: AdminParts,
): 'trusted' | 'stranger' | 'in-clear' {
  const [{ socket, raw }, { proxies, tls }] = [request, parts];
  const client = proxies?.resolve(raw, clientOf(raw)) ?? clientOf(raw);
  if (isThisMachine(client.remoteAddress, socket)) return 'trusted';
  if (tls !== undefined && !client.secure) return 'in-clear';
  return hasToken(request, parts) ? 'trusted' : 'stranger';
}

const hasToken = ({ headers }: FastifyRequest, { metricsToken }: AdminParts): boolean =>
  isSame(headers.authorization ?? '', `Bearer ${metricsToken}`);

function isSame(shown: string, expected: string): boolean {
  const [one, other] = [Buffer.from(shown), Buffer.from(expected)];
  return one.length === other.length && timingSafeEqual(one, other);
}
