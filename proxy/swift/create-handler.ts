/** The Swift request handler: authenticates, runs the stages and renders failures. */
import type { Random } from '#common';
import { accessRules, type Caller, isOwner } from '../access/caller.ts';
import { accountOf } from '../authenticator.ts';
import type { Exchange, Handler, Reply } from '../exchange.ts';
import { loadAccountRight } from './access/account-acl.ts';
import { startAccountReaper } from './accounts/account-reaper.ts';
import { createAudit } from './audit.ts';
import { storagePolicies } from './containers/storage-policies.ts';
import { startSyncJob } from './containers/sync-job.ts';
import { type Declaration, declarations } from './dispatch/declarations.ts';
import { createHostNames } from './host-names.ts';
import { startExpirer } from './objects/expirer.ts';
import { composeStages } from './pipeline.ts';
import { refusal, renderFailure, textReply } from './refusal.ts';
import { dispatch } from './routes.ts';
import { createServiceEndpoints } from './service-endpoints.ts';
import { atSiteOrigins } from './site-origin.ts';
import { parsePath, parseQuery, type Query } from './swift-path.ts';
import { headerOf, type SwiftServices } from './swift-request.ts';

const methodsAt = (level: Declaration['level']): readonly string[] => [
  ...new Set(
    Object.values<Declaration>(declarations).flatMap((route) =>
      route.level === level ? route.methods : [],
    ),
  ),
];

/** The methods by resource type, for tests that must cover all of them. */
export const swiftOperations: Readonly<Record<string, readonly string[]>> = {
  account: methodsAt('account'),
  container: methodsAt('container'),
  object: methodsAt('object'),
};

export type SwiftHandlerOptions = Pick<
  SwiftServices,
  | 'objects'
  | 'authenticator'
  | 'clock'
  | 'log'
  | 'observers'
  | 'settings'
  | 'swift'
  | 'threads'
  | 'isPaused'
  | 'audit'
  | 'sites'
>;

function servicesOf(options: SwiftHandlerOptions): SwiftServices {
  const { swift } = options;
  return {
    ...options,
    rules: accessRules(swift),
    policies: storagePolicies(
      swift,
      options.settings.erasurePolicies,
      () => options.objects.regions.joined?.policyNames() ?? [],
    ),
    offers: new Set(swift.pipeline),
  };
}

export function startSwiftJobs(
  options: SwiftHandlerOptions,
  random: Random,
): { close(): Promise<void> } {
  const services = servicesOf(options);
  const jobs = [
    startSyncJob(services, random),
    startAccountReaper(services),
    startExpirer(services),
  ];
  return {
    close: async () => {
      await Promise.all(jobs.map((job) => job?.stop()));
    },
  };
}

export function createSwiftHandler(options: SwiftHandlerOptions): Handler {
  const services = servicesOf(options);
  const serve = createServe(services);
  return async (exchange) => {
    let reply: Reply;
    try {
      reply = await serve(exchange);
    } catch (error) {
      exchange.failure = error;
      reply = renderFailure(error);
      if (reply.status === 500)
        options.log.error({ err: error, transaction: exchange.transactionId }, 'request failed');
    }
    const { transactionId } = exchange;
    const headers = {
      ...reply.headers,
      'X-Trans-Id': transactionId,
      'X-Openstack-Request-Id': transactionId,
    };
    return reply.body === undefined
      ? { status: reply.status, headers }
      : { status: reply.status, headers, body: reply.body };
  };
}

function createServe(services: SwiftServices): Handler {
  const audit = createAudit(services);
  const operations = audit.aroundOperations((request) => dispatch(request, services));
  const handle = audit.aroundStages(composeStages(services, operations));
  const byHostName = createHostNames(services);
  const serveEndpoint = createServiceEndpoints(services);
  const serve: Handler = async (exchange) => {
    const { url } = exchange;
    const question = url.indexOf('?');
    const parsed = parsePath(question < 0 ? url : url.slice(0, question));
    if (parsed.is === 'undecodable') return textReply(412, 'Invalid UTF8 or contains NULL');
    if (parsed.is === 'malformed') return textReply(412, 'Bad URL');
    const query = parseQuery(question < 0 ? '' : url.slice(question + 1));
    if (query === undefined) throw refusal('bad-request', 'parameters not valid UTF-8');
    if (parsed.is === 'other') {
      return await serveEndpoint({ name: parsed.name, exchange, query });
    }
    const { path } = parsed;
    exchange.account = path.account;
    exchange.addressed = path;
    const caller = await identify(exchange, query, services);
    const { trace = {} } = exchange;
    trace.method = exchange.method;
    trace.caller = caller;
    trace.account = path.account;
    trace.bucket = path.container;
    trace.object = path.object;
    // Bulk requests and copies reach the routes only as subrequests.
    trace.operation = operationOf(exchange.method, query);
    const projectId = caller.identity?.projectId;
    const admitted = exchange.admit?.({
      caller: projectId === undefined ? undefined : accountOf(projectId),
      account: path.account,
      bucket: path.container ?? '',
      hasKey: path.object !== undefined,
    });
    exchange.ticket = admitted instanceof Promise ? await admitted : admitted;
    if (!isOwner(caller, path.account)) await loadAccountRight(caller, path.account, services);
    return await handle({ exchange, path, query, caller, found: {} });
  };
  const atApi: Handler = byHostName ? (exchange) => byHostName(exchange, serve) : serve;
  return atSiteOrigins(services, serve, atApi);
}

function operationOf(method: string, query: Query): string | undefined {
  if (method === 'COPY') return 'CopyObject';
  if (query.has('bulk-delete')) return 'BulkDelete';
  return query.has('extract-archive') ? 'ExtractArchive' : undefined;
}

/** An invalid token counts as anonymous, so that public containers stay readable. */
async function identify(
  exchange: Exchange,
  query: Query,
  { authenticator, clock, rules }: SwiftServices,
): Promise<Caller> {
  const token = headerOf(exchange, 'x-auth-token') ?? headerOf(exchange, 'x-storage-token');
  const service = headerOf(exchange, 'x-service-token');
  const line = { method: exchange.method, path: exchange.url.split('?', 1)[0] ?? '' };
  return {
    identity: token ? await authenticator.validateToken(token, line) : undefined,
    service: service ? await authenticator.validateToken(service, line) : undefined,
    referer: headerOf(exchange, 'referer'),
    origin: { exchange, query, nowMs: clock.nowUs() / 1000 },
    rules,
    rights: new Map(),
    accountStates: new Map(),
  };
}
