/** HTTP authentication by bearer token, or by an application credential as user and password. */
import { createHash } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import type { CallForClient } from '#core/api';

const tokensMax = 1_000;
/** How long a token is cached. It is still validated on every request. */
const tokenMs = 300_000;

export type TokenFor = (authorization: string, from: string) => Promise<string | undefined>;

export function tokensByCredential(ask: CallForClient): TokenFor {
  const tokens = new LRUCache<string, string>({ max: tokensMax, ttl: tokenMs });
  return async (authorization, from) => {
    const [, scheme = '', given = ''] = /^(\w+) +(\S+)$/.exec(authorization) ?? [];
    if (scheme.toLowerCase() === 'bearer') return given;
    if (scheme.toLowerCase() !== 'basic') return undefined;
    const key = createHash('sha256').update(given).digest('base64');
    const known = tokens.get(key);
    if (known !== undefined) return known;
    const text = Buffer.from(given, 'base64').toString();
    const colon = text.indexOf(':');
    const proof = { id: text.slice(0, colon), secret: text.slice(colon + 1) };
    const identity = { methods: ['application_credential'], application_credential: proof };
    const reply = await ask({
      method: 'POST',
      path: '/identity/v3/auth/tokens',
      from,
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ auth: { identity } }),
    });
    const token = reply.headers['x-subject-token'];
    if (reply.status !== 201 || typeof token !== 'string') return undefined;
    tokens.set(key, token);
    return token;
  };
}
