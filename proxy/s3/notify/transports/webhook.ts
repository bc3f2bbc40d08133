/** A webhook confirms with a status of 2xx. */

import { request } from 'undici';
import { Failure } from '#common';
import { openClient } from '#common/http/outgoing';
import { parseRetryAfterMs } from '#common/http/retry-after';
import type { Connect, Endpoint } from './transport.ts';

export const connect: Connect = async (endpoint) => {
  const url = new URL(endpoint.url);
  url.username = '';
  const dispatcher = await openClient(url.href, {
    connect: { ...endpoint.tls },
    headersTimeout: 0,
  });
  const authorization = authorizationOf(endpoint);
  const ask = async (method: 'HEAD' | 'POST', body: string | null) => {
    const headers = { 'content-type': 'application/json', authorization };
    const answer = await request(url, { method, dispatcher, headers, body });
    await answer.body.dump();
    return answer;
  };
  return {
    publish: async (document) => {
      const { statusCode: status, headers } = await ask('POST', document);
      if (status < 300) return;
      throw new Failure('unreachable', 'webhook-refused', 'The webhook refused a notification', {
        facts: { status, retryAfterMs: parseRetryAfterMs(headers) },
      });
    },
    // Any answer will do, since few receivers serve more than POST.
    probe: async () => void (await ask('HEAD', null)),
    close: () => dispatcher.destroy(),
  };
};

function authorizationOf({ user, password = '', token }: Endpoint): string | undefined {
  if (user !== '' || password !== '')
    return `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`;
  // Like MinIO's `auth_token`, a token may name its own scheme.
  return token === undefined || token.includes(' ') ? token : `Bearer ${token}`;
}
