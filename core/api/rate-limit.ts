/** Per-caller rate limiting with token buckets. */
import { LRUCache } from 'lru-cache';
import type { Clock } from '#common';
import { upToEntries } from '#common/memory/cache-limit';

export interface RateLimit {
  /** 0 for no limit. */
  readonly perSecond: number;
  readonly burst: number;
}

interface Bucket {
  tokens: number;
  filledMs: number;
}

/** An evicted caller starts again with a full bucket. */
const bucketsMax = 10_000;

export class RateLimiter {
  private readonly limit: RateLimit;
  private readonly clock: Clock;
  private readonly buckets = new LRUCache<string, Bucket>(upToEntries(bucketsMax));

  constructor(limit: RateLimit, clock: Clock) {
    this.limit = limit;
    this.clock = clock;
  }

  /** Returns the seconds to wait, or 0 if the request is allowed. */
  take(caller: string): number {
    const { perSecond, burst } = this.limit;
    if (perSecond === 0) return 0;
    const nowMs = this.clock.monotonicMs();
    const bucket = this.buckets.get(caller) ?? { tokens: burst, filledMs: nowMs };
    const filled = bucket.tokens + ((nowMs - bucket.filledMs) / 1000) * perSecond;
    bucket.tokens = Math.min(burst, filled);
    bucket.filledMs = nowMs;
    this.buckets.set(caller, bucket);
    if (bucket.tokens < 1) return Math.max(1, Math.ceil((1 - bucket.tokens) / perSecond));
    bucket.tokens--;
    return 0;
  }
}
