/** Calls other services' APIs with the caller's token, and passes on their error messages. */
import { isFailure, retry } from '#common';
import { callerOf, type Request } from './caller.ts';
import type { ComputeCore } from './core.ts';
import { type ComputeCode, computeFailure } from './failures.ts';
import type { ServiceCallRequest, ServiceCallResponse } from './neighbours.ts';

const codes: Readonly<Record<number, ComputeCode>> = {
  400: 'refused',
  401: 'unauthorized',
  403: 'forbidden',
  404: 'missing',
  412: 'revision-changed',
  413: 'over-quota',
  501: 'not-implemented',
};

export type ServiceApiCall = Omit<ServiceCallRequest, 'token'>;

export const neutronCall = (
  method: ServiceApiCall['method'],
  path: string,
  body?: object,
): ServiceApiCall => ({
  service: 'network',
  method,
  path: `/v2.0${path}`,
  ...(body === undefined ? {} : { body }),
});

/** A Neutron resource as it was read. */
export interface Revised {
  readonly id: string;
  readonly revision_number?: number;
}

/** Fails with `revision-changed` if the resource has changed since it was read. */
export async function updateIfUnchanged(
  core: ComputeCore,
  request: Request,
  member: 'port' | 'floatingip',
  { id, revision_number: revision }: Revised,
  values: object,
): Promise<void> {
  const call = neutronCall('PUT', `/${member}s/${id}`, { [member]: values });
  await callService(core, request, { ...call, revision });
}

/** Repeats `work`, which reads and then calls `updateIfUnchanged`, until nothing intervenes. */
export function untilUnchanged<T>({ clock, random }: ComputeCore, work: () => Promise<T>) {
  const isRetryable = (error: unknown) => isFailure(error) && error.code === 'revision-changed';
  return retry({ clock, random, firstMs: 5, maxMs: 500, attemptsMax: 20, isRetryable }, work);
}

export async function tryService(
  core: ComputeCore,
  request: Request,
  call: ServiceApiCall,
): Promise<ServiceCallResponse> {
  if (core.services === undefined)
    throw computeFailure('not-implemented', { what: `Calling the ${call.service} service` });
  return await core.services.call({ ...call, token: callerOf(request).token });
}

/** Returns the body or throws. `conflict` maps a 409, which early Nova rarely returned. */
export async function callService(
  core: ComputeCore,
  request: Request,
  call: ServiceApiCall,
  conflict: ComputeCode = 'refused-conflict',
): Promise<Readonly<Record<string, unknown>>> {
  const { status, body } = await tryService(core, request, call);
  if (status < 400) return body;
  const code = status === 409 ? conflict : (codes[status] ?? 'refused');
  const why =
    messageIn(body) ??
    `The ${call.service} service returned status ${status}. Retry, or check it with pileus status.`;
  throw computeFailure(code, { why, what: why });
}

/** Services wrap their error message in one or two objects with varying keys. */
export function messageIn(body: unknown): string | undefined {
  if (typeof body !== 'object' || body === null) return undefined;
  if ('message' in body && typeof body.message === 'string') return body.message;
  for (const inner of Object.values(body)) {
    const nested = messageIn(inner);
    if (nested !== undefined) return nested;
  }
  return undefined;
}
