/**
 * Rate limits, per process: container creation and deletion per account, and writes and listings
 * per container, by its size. A request is delayed, or rejected if the delay would be too long.
 */
import { LRUCache } from 'lru-cache';
import { RateLimiter } from '#common';
import { upToEntries } from '#common/memory/cache-limit';
import type { Reply } from '../../exchange.ts';
import { openContainer } from '../containers/open-container.ts';
import { textReply } from '../refusal.ts';
import {
  isContainerRequest,
  isObjectRequest,
  type SwiftRequest,
  type SwiftServices,
  type SwiftStage,
} from '../swift-request.ts';

const writes: ReadonlySet<string> = new Set(['PUT', 'DELETE', 'POST', 'COPY']);
const blockedSleepMs = 1_000;
const keysMax = 10_000;

type Rates = readonly (readonly [size: number, rate: number])[];

/** Interpolates linearly between the configured sizes; undefined below the first. */
export function rateAt(rates: Rates, size: number): number | undefined {
  let rate: number | undefined;
  for (const [at, [from, base]] of rates.entries()) {
    if (size < from) break;
    const next = rates[at + 1];
    const slope = next === undefined ? 0 : (next[1] - base) / (next[0] - from);
    rate = base + (size - from) * slope;
  }
  return rate;
}

export function createRateLimit(services: SwiftServices): SwiftStage | undefined {
  const { swift, clock, objects } = services;
  const { containerRates: written, listingRates: listed } = swift;
  const exempt = new Set(swift.rateExempt);
  const blocked = new Set(swift.rateBlocked);
  const { accountRateMax } = swift;
  if (accountRateMax === 0 && written.length + listed.length + blocked.size === 0) return undefined;
  const limiters = new LRUCache<string, RateLimiter>(upToEntries(keysMax));
  /** Returns the wait for a request. If that is too long, nothing is spent. */
  const reserve = (key: string, rate: number): number | undefined => {
    const limiter = limiters.get(key) ?? new RateLimiter(clock, rate);
    limiters.set(key, limiter);
    limiter.setRate(rate, rate * swift.rateBufferSeconds);
    const waitMs = limiter.waitMs();
    if (waitMs > swift.rateSleepMaxMs) return undefined;
    limiter.spend(1);
    return waitMs;
  };
  const { threads } = services;
  threads?.offer('swift rate', reserve);
  const take = (key: string, rate: number) =>
    threads?.call<number | undefined>(0, 'swift rate', [key, rate]) ?? reserve(key, rate);

  const rateOf = async (rates: Rates, request: SwiftRequest): Promise<number | undefined> => {
    const { account, container = '' } = request.path;
    if (rates.length === 0) return undefined;
    try {
      const found = await openContainer(request, services, account, container);
      return rateAt(rates, (await objects.containers.usage(found)).objects);
    } catch {
      // The operation itself reports the error.
      return undefined;
    }
  };
  const limitOf = async (request: SwiftRequest): Promise<readonly [string, number | undefined]> => {
    const { method } = request.exchange;
    const { account, container } = request.path;
    if (isObjectRequest(request))
      return writes.has(method)
        ? [`${account}/${container}`, await rateOf(written, request)]
        : ['', undefined];
    if (!isContainerRequest(request)) return ['', undefined];
    if (method === 'GET') return [`listing/${account}/${container}`, await rateOf(listed, request)];
    return method === 'PUT' || method === 'DELETE' ? [account, accountRateMax] : ['', undefined];
  };
  return async (request, next): Promise<Reply> => {
    const { account } = request.path;
    if (exempt.has(account)) return await next(request);
    if (blocked.has(account)) {
      await clock.sleep(blockedSleepMs);
      return textReply(497, 'Your account has been blacklisted');
    }
    const [key, rate] = await limitOf(request);
    if (!rate) return await next(request);
    const waitMs = await take(key, rate);
    if (waitMs === undefined) return textReply(498, 'Slow down');
    if (waitMs > 0) await clock.sleep(waitMs);
    return await next(request);
  };
}
