/** Limits the requests of each caller. */
import { LRUCache } from 'lru-cache';
import { type Clock, RateLimiter } from '#common';
import { upToEntries } from '#common/memory/cache-limit';

export interface RateLimit {
  /** 0 for no limit. */
  readonly perSecond: number;
  readonly burst: number;
}

/** Counts a request and returns 0, or else returns the seconds that the caller must wait. */
export type CallerLimit = (caller: string) => number;

/** An evicted caller starts again with a full burst. */
const callersMax = 10_000;

export function limitCallers({ perSecond, burst }: RateLimit, clock: Clock): CallerLimit {
  if (perSecond === 0) return () => 0;
  const limiters = new LRUCache<string, RateLimiter>(upToEntries(callersMax));
  return (caller) => {
    const limiter = limiters.get(caller) ?? new RateLimiter(clock, perSecond, burst);
    limiters.set(caller, limiter);
    const waitMs = limiter.waitMs(1);
    if (waitMs === 0) limiter.spend(1);
    return Math.ceil(waitMs / 1000);
  };
}
