/**
 * Idempotency keys for the calls that a keyed request makes to other services, so that a retried
 * server creation finds the volume of its first attempt. The keys derive from a secret seed, which
 * changes after an attempt has been rejected and has cleaned up.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { createHash } from 'node:crypto';

interface KeyScope {
  word: string | undefined;
  /** Number of identical calls so far, by hash. */
  readonly asked: Map<string, number>;
}

const scopes = new AsyncLocalStorage<KeyScope>();

export async function withChildKeys<T>(seed: string, work: () => Promise<T>): Promise<T> {
  const scope: KeyScope = { word: seed, asked: new Map() };
  try {
    return await scopes.run(scope, work);
  } finally {
    // Background work that outlives the request must not derive keys from it.
    scope.word = undefined;
  }
}

/** The key for the next nested creation; undefined outside a keyed request. */
export function childKey(path: string, body: string | Buffer = ''): string | undefined {
  const scope = scopes.getStore();
  if (scope?.word === undefined) return undefined;
  const hash = createHash('sha256').update(`${scope.word} ${path} `).update(body).digest('hex');
  const count = scope.asked.get(hash) ?? 0;
  scope.asked.set(hash, count + 1);
  return `${hash}.${count}`;
}
