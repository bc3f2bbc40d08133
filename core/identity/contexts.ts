/** Caches authorization contexts until the epoch changes or one of their inputs expires. */
import { LRUCache } from 'lru-cache';
import { upToEntries } from '#common/memory/cache-limit';
import type { IdentityCore } from './core.ts';
import type { Facts } from './facts/facts.ts';
import { type Context, type ContextQuery, type Resolver, resolveContext } from './rules/context.ts';

interface Remembered {
  readonly epoch: number;
  readonly untilUs: number;
  readonly context: Context;
}

export class Contexts implements Resolver {
  private readonly core: IdentityCore;
  private readonly known: LRUCache<string, Remembered>;

  constructor(core: IdentityCore) {
    this.core = core;
    this.known = new LRUCache(upToEntries(core.settings.contextsMax));
  }

  async resolve(question: ContextQuery): Promise<Context | undefined> {
    const { epoch, facts, clock } = this.core;
    const nowUs = clock.latestUs();
    // Not cached, because a federated token's groups are not part of the cache key.
    if (question.federated !== undefined) return resolveContext(facts, question, nowUs);
    const key = keyOf(question);
    const remembered = this.known.get(key);
    if (remembered?.epoch === epoch && nowUs < remembered.untilUs) return remembered.context;
    // Memberships, trusts and application credentials expire without raising the epoch.
    let untilUs = Number.POSITIVE_INFINITY;
    const watched: Facts = {
      async find(kind, keys) {
        const rows = await facts.find(kind, keys);
        for (const row of rows) {
          const endUs = 'expires_at_us' in row ? Number(row.expires_at_us) : 0;
          if (endUs > nowUs) untilUs = Math.min(untilUs, endUs);
        }
        return rows;
      },
    };
    const context = await resolveContext(watched, question, nowUs);
    if (context === undefined) this.known.delete(key);
    else this.known.set(key, { epoch, untilUs, context });
    return context;
  }
}

function keyOf(question: ContextQuery): string {
  const { scope } = question;
  const where =
    scope.kind === 'project' ? scope.projectId : scope.kind === 'domain' ? scope.domainId : '';
  return JSON.stringify([
    question.userId,
    scope.kind,
    where,
    question.applicationCredentialId ?? '',
    question.trustId ?? '',
    question.cutoffUs,
    question.accessKeyHash,
  ]);
}
