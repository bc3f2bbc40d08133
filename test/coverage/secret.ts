/** API coverage of Barbican 1.0 to 1.1. */
import type { Route } from '../../core/api/index.ts';
import type { SecretCaller } from '../../core/secret/caller.ts';

const notes: Readonly<Record<string, string>> = {
  'POST /v1/secrets': 'payload of 20,000 bytes at most; `transport_key_needed` is refused: 400',
  'POST /v1/orders':
    'types `key` and `asymmetric` (RSA, DSA); 501 for `certificate` and for a passphrase',
  'GET /v1/quotas': '`cas` is always -1',
  'PUT /v1/project-quotas/:project_id': '`cas` must be -1: CAs are not supported',
  'GET /v1/secret-stores': 'one: the cloud’s key store',
  'GET /v1/transport_keys': 'always empty',
};

/** Upstream operations without a route here. */
const refusals: readonly (readonly [operation: string, note: string])[] = [
  ['POST /v1/transport_keys', '501: use TLS to protect secrets in transit'],
  ['PUT /v1/orders', '405, as upstream'],
  ['GET, POST, DELETE /v1/cas', '404: the CA API was removed upstream'],
];

export function secretRows(routes: readonly Route<SecretCaller>[]): string[][] {
  const rows: string[][] = [];
  const refused = new Set(refusals.map(([operation]) => operation));
  for (const { method, path, policy, versions } of routes) {
    const operation = `${method} ${path}`;
    if (refused.has(operation)) continue;
    const since = versions?.from === undefined ? [] : [`since ${versions.from}`];
    const note = [`\`${policy}\``, ...since, ...(notes[operation] ? [notes[operation]] : [])];
    rows.push([`\`${operation}\``, 'works', note.join('; ')]);
  }
  for (const [operation, note] of refusals) rows.push([`\`${operation}\``, 'refused', note]);
  return rows.sort(([a = ''], [b = '']) => (a < b ? -1 : 1));
}
