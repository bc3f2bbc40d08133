/** The audit records of Swift: logins, and changes of accounts and containers. */
import type { AuditSink } from '#common/audit/audit-record';
import type { Identity } from '../authenticator.ts';
import type { Exchange, Reply } from '../exchange.ts';
import { ownerId } from '../s3/access/owner-id.ts';
import { actorOf } from '../s3/audit.ts';
import { renderFailure } from './refusal.ts';
import type { SwiftHandler, SwiftRequest, SwiftServices } from './swift-request.ts';
import { encodePercent, fromHeader } from './text.ts';

const verbs: Readonly<Record<string, string>> = { PUT: 'create', POST: 'update', DELETE: 'delete' };

/** Headers that change an account or a container. */
const settings =
  /^x-(remove-)?(account-|container-(?!sync-auth)|versions-|history-location|storage-policy)/;
/** The headers whose values are recorded. Other headers may hold keys. */
const shown =
  /^x-(container-(read|write|sync-to)|account-access-control|versions-.*|history-location|storage-policy|(account|container)-(meta-)?(quota|web|access-control)-.*)$/;

/**
 * Wraps both the operations, which subrequests reach too, and the stages before them, which may
 * refuse a request themselves.
 */
export function createAudit(services: SwiftServices) {
  const { audit } = services;
  const recorded = new WeakSet<object>();
  const around =
    (next: SwiftHandler, isOutermost: boolean): SwiftHandler =>
    (request) => {
      const { path, exchange, query, caller } = request;
      if (audit === undefined || path.object !== undefined) return next(request);
      const isBulk = query.has('bulk-delete') || query.has('extract-archive');
      if (!Object.hasOwn(verbs, exchange.method) || (isOutermost && isBulk)) return next(request);
      const record = async (status: number) => {
        // Without a refusal, a request that reached no operation was a form upload or the like.
        if (isOutermost && (status < 400 || recorded.has(caller.origin ?? request))) return;
        recorded.add(caller.origin ?? request);
        await recordChange(request, status, { ...services, audit });
      };
      return next(request).then(
        (reply) => record(reply.status).then(() => reply),
        (error: unknown) => record(renderFailure(error).status).then(() => Promise.reject(error)),
      );
    };
  return {
    aroundOperations: (next: SwiftHandler) => around(next, false),
    aroundStages: (next: SwiftHandler) => around(next, true),
  };
}

async function recordChange(
  { exchange, path, caller }: SwiftRequest,
  status: number,
  { audit, clock }: Pick<SwiftServices, 'clock'> & { readonly audit: AuditSink },
): Promise<void> {
  const names = Object.keys(exchange.headers).filter((name) => settings.test(name));
  const existed = exchange.method === 'PUT' && status === 202;
  // Clients create the container before each upload.
  if (existed && names.length === 0) return;
  const { account, container } = path;
  const type = container === undefined ? 'account' : 'container';
  const verb = existed ? 'update' : verbs[exchange.method];
  const hidden = names.filter((name) => !shown.test(name));
  const textOf = (name: string) => fromHeader(String(exchange.headers[name])) ?? '';
  const owner = ownerId(account);
  await audit.record({
    ...lineOf(exchange, caller.identity),
    atUs: clock.latestUs(),
    action: `swift:${verb}_${type}`,
    description: `${verb} ${type}`,
    path: encodePercent(`/v1/${account}${container === undefined ? '' : `/${container}`}`),
    status,
    resourceType: type,
    resourceName: container ?? account,
    details: {
      ...(owner === caller.identity?.projectId ? {} : { owner }),
      ...(hidden.length === 0 ? {} : { fields: hidden.join(',') }),
      ...Object.fromEntries(
        names.filter((name) => shown.test(name)).map((name) => [name, textOf(name)]),
      ),
    },
  });
}

export interface Login {
  /** `project:user`, as the client sent it. */
  readonly name: string;
  readonly identity: Identity | undefined;
  readonly status: Reply['status'];
}

export async function recordLogin(
  exchange: Exchange,
  { name, identity, status }: Login,
  { audit, clock }: SwiftServices,
): Promise<void> {
  const record = {
    ...lineOf(exchange, identity),
    atUs: clock.latestUs(),
    action: 'swift:log_in',
    description: 'log in',
    path: '/auth/v1.0',
    status,
    resourceType: 'user',
    resourceName: name,
  };
  await audit?.record(record, { isRoutine: true });
}

function lineOf({ method, peer, transactionId }: Exchange, identity: Identity | undefined) {
  const from = peer?.remoteAddress ?? '';
  return { ...actorOf(identity), service: 'swift', method, from, requestId: transactionId };
}
