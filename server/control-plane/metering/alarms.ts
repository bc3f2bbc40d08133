/** Opens the alarm service, which reads measures in this process and runs the alarms' actions. */

import { type AlarmMeasures, type Alarms, type CallAction, createAlarms } from '#cloud/alarm';
import { postToAllowedHost } from '#cloud/image';
import type { Readings as Measures } from '#cloud/metering';
import { metadataAddress } from '#cloud/orchestration';
import { Failure, isFailure, messageOf } from '#common';
import { isTransientStatus } from '#common/http/retry-after';
import { type OutgoingGate, passGate } from '#common/outgoing-gate';
import type { SignalHandler } from '#compute-hooks';
import { authenticatorFor } from '#core/identity';
import type { Endpoints } from '#membership/endpoints';
import type { ServerContext } from '../../process/context.ts';
import type { ControlCore } from '../core.ts';

export interface AlarmParts
  extends Pick<ControlCore, 'state' | 'operations' | 'quotas' | 'events' | 'identity' | 'ask'> {
  readonly takeSignal: SignalHandler;
  readonly endpoints: Endpoints;
  readonly outgoing: OutgoingGate;
  readonly readings: Measures;
}

export function openAlarms(
  parts: AlarmParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Alarms {
  const { state, operations, quotas, events, identity, readings } = parts;
  const alarms = createAlarms({
    state,
    operations,
    quotas,
    events,
    delegations: identity,
    readings: readingsOf(readings),
    callAction: actionsBy(parts, context),
    settings: context.settings.alarm,
    clock: context.clock,
    random: context.random,
    log: context.log.child({ room: 'alarm' }),
    observers: context.observers,
    authenticate: authenticatorFor(identity, 'alarming'),
  });
  opened.defer(() => alarms.close());
  return alarms;
}

const readingsOf = (measures: Measures): AlarmMeasures => ({
  methods: measures.methods,
  checkSearch: (search) => measures.checkSearch(search),
  read: async (projectId, { of, ...span }) => {
    if (of.kind === 'metrics') return await measures.across(projectId, of.ids, span);
    const { metric, resourceType } = of;
    if (of.kind === 'search')
      return await measures.across(projectId, [metric], span, { resourceType, query: of.query });
    const resource = { metric, type: resourceType, id: of.resourceId };
    return await measures.ofResource(projectId, resource, span);
  },
});

const answerTimeoutMs = 30_000;
const signals = `${metadataAddress}/signals/`;

/**
 * This cloud's URLs are called in-process. Other URLs must be public or allowed by the operator.
 */
function actionsBy(
  { endpoints, ask, takeSignal, outgoing }: AlarmParts,
  { settings }: ServerContext,
): CallAction {
  const guard = {
    webDownloadHosts: settings.alarm.actionHosts,
    webDownloadPorts: ['*'],
    webDownloadTimeoutMs: answerTimeoutMs,
    uploadIdleMs: answerTimeoutMs,
  };
  const post = async ({
    url,
    token,
    body,
    signal,
  }: Parameters<CallAction>[0]): ReturnType<typeof postToAllowedHost> => {
    const { origin, pathname, search } = new URL(url);
    if (origin !== new URL(endpoints.api).origin) {
      passGate(outgoing, 'call webhooks');
      return await sent(guard, url, { body, signal });
    }
    const headers = {
      host: new URL(url).host,
      'content-type': 'application/json',
      ...(token === undefined ? {} : { 'x-auth-token': token }),
    };
    const reply = await ask({ method: 'POST', path: `${pathname}${search}`, headers, body });
    return { status: reply.status };
  };
  return async (call) => {
    if (call.url.startsWith(signals)) {
      const name = call.url.slice(signals.length);
      await takeSignal({ serverId: '', projectId: call.projectId, name, body: call.body });
      return;
    }
    const { status, retryAfterMs } = await post(call);
    if (status < 300) return;
    throw new Failure(
      isTransientStatus(status) ? 'busy' : 'invalid',
      'action-refused',
      `The webhook at ${new URL(call.url).host} answered ${status}. Check the receiver and the alarm's action URL`,
      { facts: { retryAfterMs } },
    );
  };
}

async function sent(
  guard: Parameters<typeof postToAllowedHost>[0],
  url: string,
  message: Parameters<typeof postToAllowedHost>[2],
): ReturnType<typeof postToAllowedHost> {
  try {
    return await postToAllowedHost(guard, url, message);
  } catch (error) {
    if (isFailure(error)) throw error;
    const cause = error instanceof Error && error.cause !== undefined ? error.cause : error;
    throw new Failure(
      'unreachable',
      'action-unreachable',
      `Cannot reach the webhook at ${new URL(url).host}: ${messageOf(cause)}. Check the receiver and the alarm's action URL`,
    );
  }
}
