/** Calls other services' APIs as the caller, so their policies, messages and audit apply. */

import { Failure, type FailureKind } from '#common';
import type { ApiRequest, Caller, InProcessCall } from '#core/api';

export interface ServiceRequest {
  readonly method?: 'GET' | 'POST' | 'PUT';
  /** With the service's prefix: `/compute/v2.1/servers`. */
  readonly path: string;
  readonly body?: unknown;
  /** The microversion header, such as `compute 2.87`. */
  readonly version?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export type Json = Readonly<Record<string, unknown>>;

/** Returns the response body, or fails with the other service's error message. */
export async function callAsUser(
  call: InProcessCall,
  request: Pick<ApiRequest<Caller, unknown>, 'headers' | 'requestId'>,
  { method = 'GET', path, body, version, headers = {} }: ServiceRequest,
): Promise<Json> {
  const { status, text } = await call({
    method,
    path,
    headers: {
      ...headers,
      host: request.headers.host ?? 'localhost',
      'x-auth-token': String(request.headers['x-auth-token'] ?? ''),
      'x-openstack-request-id': request.requestId,
      ...(version === undefined ? {} : { 'openstack-api-version': version }),
      ...(body === undefined ? {} : { 'content-type': 'application/json' }),
    },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const reply: unknown = text === '' ? {} : JSON.parse(text);
  if (status < 400) return { ...(reply as Json) };
  const [kind, code] = refusals[status] ?? ['unreachable', 'neighbour-failed'];
  const detail = messageIn(reply) ?? `The request was answered with ${status}.`;
  throw new Failure(kind, code, detail, { facts: { detail, path, status }, worded: true });
}

const refusals: Readonly<Record<number, readonly [FailureKind, string]>> = {
  400: ['invalid', 'operator-invalid'],
  403: ['denied', 'operator-denied'],
  404: ['missing', 'operator-missing'],
  409: ['conflict', 'operator-conflict'],
  // The service is not enabled.
  501: ['missing', 'operator-missing'],
  503: ['busy', 'operator-busy'],
};

/** Every service puts `message` at the root of an error body, or one level below. */
function messageIn(reply: unknown): string | undefined {
  if (typeof reply !== 'object' || reply === null) return undefined;
  const values = Object.values(reply).filter((value) => typeof value === 'object');
  const messages = [reply, ...values].map((one) => (one as Json | null)?.message);
  return messages.find((one) => typeof one === 'string');
}
