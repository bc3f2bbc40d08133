/**
 * Idempotency keys for the calls that a keyed request makes to other services, so that a retried
 * server creation finds the volume of its first attempt. The keys derive from a secret seed, which
 * changes after an attempt has been rejected and has cleaned up.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { createHash } from 'node:crypto';

interface KeyScope {
  seed: string | undefined;
  /** Number of identical calls so far, by hash. */
  readonly counts: Map<string, number>;
}

const scopes = new AsyncLocalStorage<KeyScope>();

export async function withChildKeys<T>(seed: string, work: () => Promise<T>): Promise<T> {
  const scope: KeyScope = { seed, counts: new Map() };
  try {
    return await scopes.run(scope, work);
  } finally {
    // Background work that outlives the request must not derive keys from it.
    scope.seed = undefined;
  }
}

/** The key for the next nested creation; undefined outside a keyed request. */
export function childKey(path: string, body: string | Buffer = ''): string | undefined {
  const scope = scopes.getStore();
  if (scope?.seed === undefined) return undefined;
  const hash = createHash('sha256').update(`${scope.seed} ${path} `).update(body).digest('hex');
  const count = scope.counts.get(hash) ?? 0;
  scope.counts.set(hash, count + 1);
  return `${hash}.${count}`;
}
