/** Calls to services by name: between regions, and between a region's two planes. */
import { Failure } from '#common';

export interface Invocation {
  readonly service: string;
  readonly method: string;
  readonly args: unknown[];
}

export function remoteCalls<Calls extends object>(
  service: string,
  send: (invocation: Invocation) => Promise<unknown>,
): Calls {
  const get = (_target: object, method: string | symbol) =>
    // Without this exception, `await` would take the proxy for a promise.
    typeof method === 'symbol' || method === 'then'
      ? undefined
      : async (...args: unknown[]) => send({ service, method, args });
  return new Proxy({}, { get }) as Calls;
}

export async function invoke(
  calls: object | undefined,
  { service, method, args }: Invocation,
): Promise<unknown> {
  const handler: unknown = calls && Object.hasOwn(calls, method) && Reflect.get(calls, method);
  if (typeof handler === 'function') return await Reflect.apply(handler, calls, args);
  const message = `The region has no call ${service}/${method}. Wait until it has started, or upgrade all regions to the same release`;
  throw new Failure('busy', 'no-such-call', message);
}
