/** Sends a resource's requests to other services, and converts their errors to failures. */
import { Failure, type FailureKind } from '#common';
import type { ServiceReply, StackCore } from '../core.ts';
import { at, isMap } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import type { ServiceRequest } from '../types/type.ts';

export interface ServiceCaller {
  /** Called for each request, because tokens expire. */
  token(): Promise<string>;
  /** The idempotency key of POSTs, which is the same for every retry. */
  readonly key: string;
}

const names: Readonly<Record<number, string>> = {
  400: 'BadRequest',
  401: 'Unauthorized',
  403: 'Forbidden',
  404: 'NotFound',
  409: 'Conflict',
  413: 'OverLimit',
};

export async function sendServiceRequest(
  core: StackCore,
  caller: ServiceCaller,
  request: ServiceRequest,
): Promise<ValueMap | undefined> {
  const { service, method, path, body, version, step = '', contentType, accept } = request;
  // Ids from templates and adoption data are parts of paths, and must not lead to another route.
  if (
    service !== 'object_store' &&
    /[\\#\s]|\/(\.|%2e){1,2}(\/|$)/i.test(path.split('?', 1)[0] ?? '')
  )
    throw new Failure(
      'invalid',
      'stack-validation',
      `The path ${path} contains an invalid id. Correct the property that supplies it`,
      { worded: true },
    );
  const header = version === undefined || version.includes(' ') ? version : `${service} ${version}`;
  const reply = await core.call({
    token: await caller.token(),
    service,
    method,
    path,
    headers: {
      ...request.headers,
      ...(header === undefined ? {} : { 'openstack-api-version': header }),
      ...(contentType === undefined ? {} : { 'content-type': contentType }),
      ...(accept === undefined ? {} : { accept }),
      ...(method === 'POST'
        ? { 'idempotency-key': `${caller.key}.${step}`.replace(/[^!-~]/g, '_').slice(0, 255) }
        : {}),
    },
    ...(body === undefined ? {} : { body }),
  });
  if (reply.status < 300 && reply.raw !== undefined) return { status: reply.status, ...reply.raw };
  if (reply.status < 300 && typeof reply.body === 'string') return { text: reply.body };
  if (reply.status < 300) return isMap(reply.body) ? reply.body : {};
  if (reply.status === 404 && (method === 'GET' || method === 'DELETE')) return undefined;
  throw refusal(reply);
}

/** A server runs one task at a time, and deleting a port is also a task of its server. */
const isAtWork = /while it is in task_state/;

function refusal({ status, body, requestId }: ServiceReply): Failure {
  const kinds: Readonly<Record<number, FailureKind>> = {
    404: 'missing',
    409: 'conflict',
    429: 'busy',
    498: 'busy',
    503: 'busy',
  };
  const name = names[status] ?? `HTTP ${status}`;
  const id = requestId === undefined ? '' : ` (Request-ID: ${requestId})`;
  const why = messageIn(body);
  const refused = kinds[status] ?? (status === 401 || status === 403 ? 'denied' : 'invalid');
  const kind = status === 409 && isAtWork.test(why) ? 'busy' : refused;
  return new Failure(kind, 'service-refused', `${name}: ${why}${id}`, {
    worded: true,
    facts: { status },
  });
}

/** `{"badRequest": {"message": …}}`, `{"NeutronError": {…}}`, and so on. */
function messageIn(body: unknown): string {
  if (!isMap(body)) return 'no reason was given';
  const values: readonly (Value | undefined)[] = [body, ...Object.values(body)];
  for (const value of values) {
    const message = isMap(value) ? (at(value, 'message') ?? at(value, 'faultstring')) : undefined;
    if (typeof message === 'string') return message.slice(0, 500);
  }
  return JSON.stringify(body).slice(0, 500);
}
