/** Compute's calls to the image, volume and network APIs, with the caller's token. */

import { tryParseJson } from '#common';
import type { ServiceCalls } from '#compute-hooks';
import type { InProcessCall } from '#core/api';
import type { Endpoints } from '#membership/endpoints';

export function serviceCalls(
  endpoints: Pick<Endpoints, 'image' | 'volume' | 'network'>,
  ask: InProcessCall,
): ServiceCalls {
  return {
    call: async ({ token, service, method, path, body, type, version, revision }) => {
      const bytes = body === undefined || Buffer.isBuffer(body) ? body : JSON.stringify(body);
      const kind =
        type ?? (Buffer.isBuffer(body) ? 'application/octet-stream' : 'application/json');
      const { host, pathname } = new URL(endpoints[service]);
      const { status, text } = await ask({
        method,
        path: `${pathname}${path}`,
        headers: {
          host,
          'x-auth-token': token,
          ...(version === undefined ? {} : { 'openstack-api-version': version }),
          ...(revision === undefined ? {} : { 'if-match': `revision_number=${revision}` }),
          ...(bytes === undefined ? {} : { 'content-type': kind }),
        },
        ...(bytes === undefined ? {} : { body: bytes }),
      });
      return { status, body: parsed(text) };
    },
  };
}

/** Callers read only JSON bodies, so any other body counts as empty. */
function parsed(text: string): Readonly<Record<string, unknown>> {
  const value = tryParseJson(text);
  return typeof value === 'object' && value !== null ? { ...value } : {};
}
