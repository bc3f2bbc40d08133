/** Opens the orchestration service, which calls other services in-process as the stack's author. */

import type { Readings } from '#cloud/metering';
import {
  type CallService,
  createOrchestration,
  type LoadHistory,
  type Orchestration,
} from '#cloud/orchestration';
import { startJob, threadPool, tryParseJson } from '#common';
import type { InProcessCall, RawHandler } from '#core/api';
import { authenticatorFor, regionId } from '#core/identity';
import type { Endpoints } from '#membership/endpoints';
import type { ObjectStore } from '../../interfaces/storage-calls.ts';
import type { ServerContext } from '../../process/context.ts';
import type { ControlCore } from '../core.ts';
import type { Billing } from '../metering/billing.ts';
import { objectStoreCalls } from './object-store-calls.ts';
import { templateStore } from './template-store.ts';

type Parts = Pick<ControlCore, 'state' | 'operations' | 'identity' | 'sealer' | 'ask'> & {
  readonly objects: ObjectStore;
  readonly billing: Pick<Billing, 'hourlyPrice'>;
  readonly readings: Readings;
  /** Swift's handler, which exists before any operation runs. */
  readonly swiftHandler: RawHandler;
};

const schedulesEveryMs = 20_000;

export function openStacks(
  parts: Parts,
  context: ServerContext,
  endpoints: Endpoints,
  opened: AsyncDisposableStack,
): Orchestration {
  const { state, operations, identity, sealer, ask, objects, billing, readings } = parts;
  const log = context.log.child({ room: 'orchestration' });
  const { observers } = context;
  const orchestration = createOrchestration({
    state,
    operations,
    sealer,
    delegations: identity,
    call: callsTo(endpoints, ask, objectStoreCalls(endpoints, parts.swiftHandler)),
    templates: templateStore({ objects, identity, endpoints }, context),
    hourlyPrice: billing.hourlyPrice,
    loadHistory: loadIn(readings),
    settings: context.settings.orchestration,
    pool: threadPool,
    region: regionId,
    url: endpoints.orchestration,
    clock: context.clock,
    random: context.random,
    log,
    observers,
    authenticate: authenticatorFor(identity, 'orchestration'),
  });
  const options = { clock: context.clock, log, observers, restRatio: 1, idleMs: schedulesEveryMs };
  const schedules = startJob(orchestration.schedules, options);
  opened.defer(() => schedules.stop());
  return orchestration;
}

/** The sum and the count of the resources' measures are separate queries. */
const loadIn =
  (readings: Readings): LoadHistory =>
  async (projectId, { metric, resourceType, query, ...span }) => {
    const search = { resourceType, query };
    const [sums, counts] = await Promise.all(
      (['sum', 'count'] as const).map((together) =>
        readings.across(projectId, [metric], { ...span, together }, search),
      ),
    );
    const countAt = new Map(counts?.map(({ atUs, value }) => [atUs, value]));
    return (sums ?? []).map(({ atUs, value }) => ({
      atUs,
      sum: value,
      count: countAt.get(atUs) ?? 0,
    }));
  };

function callsTo(endpoints: Endpoints, ask: InProcessCall, objectStore: CallService): CallService {
  return async (call) => {
    const { token, service, method, path, headers, body } = call;
    if (service === 'object_store') return await objectStore(call);
    const { host, pathname } = new URL(endpoints[service]);
    const reply = await ask({
      method,
      path: `${pathname}${path}`,
      headers: {
        ...(body === undefined ? {} : { 'content-type': 'application/json' }),
        host,
        'x-auth-token': token,
        ...headers,
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const id = reply.headers['x-openstack-request-id'];
    return {
      status: reply.status,
      // Callers read only JSON bodies, so any other body is ignored.
      body: headers.accept === undefined ? tryParseJson(reply.text) : reply.text,
      requestId: typeof id === 'string' ? id : undefined,
    };
  };
}
