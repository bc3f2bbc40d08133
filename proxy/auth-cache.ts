/** A short-lived cache of validated credentials. Any revocation clears it. */
import type { Clock } from '#common';
import type { AccessKey, Authenticator, Identity, Owner, RequestLine } from './authenticator.ts';
import type { ProxySettings } from './settings.ts';

class RecentValues<T> {
  private readonly clock: Clock;
  private readonly lifeMs: number;
  private readonly max: number;
  private readonly held = new Map<string, { readonly value: T; readonly untilMs: number }>();

  constructor(clock: Clock, lifeMs: number, max: number) {
    this.clock = clock;
    this.lifeMs = lifeMs;
    this.max = max;
  }

  get(key: string): T | undefined {
    const entry = this.held.get(key);
    if (entry === undefined || entry.untilMs < this.clock.monotonicMs()) return undefined;
    return entry.value;
  }

  set(key: string, value: T): void {
    if (this.lifeMs === 0) return;
    this.held.delete(key);
    if (this.held.size >= this.max) {
      const [oldest] = this.held.keys();
      if (oldest !== undefined) this.held.delete(oldest);
    }
    this.held.set(key, { value, untilMs: this.clock.monotonicMs() + this.lifeMs });
  }

  clear(): void {
    this.held.clear();
  }
}

/** No valid token is longer, and longer strings would only fill the cache. */
const tokenBytesMax = 8_192;

export function cacheAuthenticator(
  inner: Authenticator,
  clock: Clock,
  settings: Pick<ProxySettings, 'authCacheMs' | 'authCacheMax'>,
): Authenticator & { close(): void } {
  const tokens = new RecentValues<Identity>(clock, settings.authCacheMs, settings.authCacheMax);
  const keys = new RecentValues<AccessKey>(clock, settings.authCacheMs, settings.authCacheMax);
  const owners = new RecentValues<Owner>(clock, settings.authCacheMs, settings.authCacheMax);
  const open = new RecentValues<true>(clock, settings.authCacheMs, settings.authCacheMax);
  // A validation that started before a revocation must not be cached after it.
  let generation = 0;
  const stop = inner.onRevoked(() => {
    generation += 1;
    tokens.clear();
    keys.clear();
    owners.clear();
    open.clear();
  });
  const recent = <T>(values: RecentValues<T>, key: string) =>
    inner.isCurrent?.() === false ? undefined : values.get(key);
  const isFresh = (identity: Identity) =>
    identity.expiresMs === undefined || identity.expiresMs > clock.latestUs() / 1000;
  const isFor = ({ permits }: Identity, line: RequestLine | undefined) =>
    permits === undefined || (line !== undefined && permits(line));
  const fetchKey = async (accessKey: string) => {
    const before = generation;
    const key = await inner.s3Secret(accessKey);
    if (key !== undefined && generation === before) keys.set(accessKey, key);
    return key;
  };
  return {
    openId: inner.openId,
    names: inner.names,
    authenticatePassword: (projectUser, key) => inner.authenticatePassword(projectUser, key),
    validateToken: async (token, line) => {
      if (token.length > tokenBytesMax) return undefined;
      const cached = recent(tokens, token);
      if (cached !== undefined) return isFresh(cached) && isFor(cached, line) ? cached : undefined;
      const before = generation;
      const identity = await inner.validateToken(token, line);
      if (identity === undefined || !isFresh(identity)) return undefined;
      if (generation === before) tokens.set(token, identity);
      return identity;
    },
    s3Secret: (accessKey) => {
      const cached = recent(keys, accessKey);
      return cached !== undefined && isFresh(cached.identity) ? cached : fetchKey(accessKey);
    },
    hasKey: async (accessKey) =>
      (await inner.hasKey?.(accessKey)) ?? (await inner.s3Secret(accessKey)) !== undefined,
    ...(inner.findOwner === undefined
      ? {}
      : {
          findOwner: async (query) => {
            const cached = recent(owners, query.id);
            if (cached !== undefined) return cached;
            const before = generation;
            const owner = await inner.findOwner?.(query);
            if (owner !== undefined && generation === before) owners.set(owner.id, owner);
            return owner;
          },
        }),
    hasUser: async (projectId, name) => (await inner.hasUser?.(projectId, name)) === true,
    ...(inner.findUser && { findUser: async (...user) => await inner.findUser?.(...user) }),
    isProjectOpen: async (id) => {
      if (recent(open, id) === true) return true;
      const before = generation;
      const isOpen = await inner.isProjectOpen(id);
      if (isOpen && generation === before) open.set(id, true);
      return isOpen;
    },
    onRevoked: (listener) => inner.onRevoked(listener),
    close: stop,
  };
}
