/**
 * The meters of rate limits, in a process's main thread. A spender waits until its own part has
 * drained. While a meter is in use, what the other members spend raises its level too.
 */
import { type Clock, RateLimiter } from '#common';
import type { AskPeers, RateLimit, Spending } from './quota-service.ts';

/** The allowance of this much time can be spent at once. */
const burstMs = 1_000;
const askEveryMs = 250;
/** What another member spent over a longer time than this has probably drained. */
const tallyAgeMsMax = 2_000;
/** Beyond this number, the meters that have drained are dropped. */
const metersMax = 10_000;

const both: Spending = { requests: 1, bytes: 1 };

class Meter {
  /** What this process has spent since the meter was created. */
  readonly spent = { requests: 0, bytes: 0 };
  /** What the other members had spent when they last answered. */
  readonly peers = new Map<string, Spending & { readonly atMs: number }>();
  private readonly requests: RateLimiter;
  private readonly bytes: RateLimiter;
  isWatched = false;

  constructor(clock: Clock) {
    this.requests = new RateLimiter(clock, Number.POSITIVE_INFINITY);
    this.bytes = new RateLimiter(clock, Number.POSITIVE_INFINITY);
  }

  follow({ requests, bytes }: RateLimit): void {
    this.requests.setRate(requests ?? Number.POSITIVE_INFINITY);
    this.bytes.setRate(bytes ?? Number.POSITIVE_INFINITY);
  }

  /** The time until the levels that `of` adds to are empty. */
  backlogMs(of: Spending): number {
    const ofRequests = of.requests > 0 ? this.requests.waitMs() : 0;
    return Math.max(ofRequests, of.bytes > 0 ? this.bytes.waitMs() : 0);
  }

  add({ requests, bytes }: Spending): void {
    this.requests.spend(requests);
    this.bytes.spend(bytes);
  }

  addPeer(member: string, { requests, bytes }: Spending, nowMs: number): void {
    const before = this.peers.get(member);
    this.peers.set(member, { requests, bytes, atMs: nowMs });
    if (before === undefined || nowMs - before.atMs > tallyAgeMsMax) return;
    // A tally starts again at zero when its member restarts.
    this.add({
      requests: Math.max(0, requests - before.requests),
      bytes: Math.max(0, bytes - before.bytes),
    });
  }
}

export class RateMeters {
  private readonly clock: Clock;
  private readonly askPeers: AskPeers;
  private readonly meters = new Map<string, Meter>();

  constructor(clock: Clock, askPeers: AskPeers) {
    this.clock = clock;
    this.askPeers = askPeers;
  }

  /** As `QuotaService.spend`. */
  spend(
    limits: readonly RateLimit[],
    amount: Spending,
    backlogMsMax: number | null,
  ): number | null {
    const meters = limits.map((limit) => this.meterOf(limit));
    if (backlogMsMax !== null && meters.some((meter) => meter.backlogMs(both) > backlogMsMax))
      return null;
    for (const meter of meters) {
      meter.add(amount);
      meter.spent.requests += amount.requests;
      meter.spent.bytes += amount.bytes;
    }
    return Math.max(0, ...meters.map((meter) => meter.backlogMs(amount) - burstMs));
  }

  findSpent(key: string): Spending | undefined {
    return this.meters.get(key)?.spent;
  }

  private meterOf(limit: RateLimit): Meter {
    const meter = this.meters.get(limit.key) ?? this.create(limit.key);
    meter.follow(limit);
    if (!meter.isWatched) this.watch(limit.key, meter);
    return meter;
  }

  private create(key: string): Meter {
    const { meters } = this;
    if (meters.size >= metersMax)
      for (const [old, meter] of meters) if (meter.backlogMs(both) === 0) meters.delete(old);
    const meter = new Meter(this.clock);
    meters.set(key, meter);
    return meter;
  }

  /**
   * Asks the other members, and asks again while spenders wait. No request waits for their answers.
   */
  private watch(key: string, meter: Meter): void {
    const { clock } = this;
    const answers = this.askPeers(key);
    meter.isWatched = answers.size > 0;
    if (!meter.isWatched) return;
    for (const [member, answer] of answers)
      void answer.then((tally) => {
        if (tally === undefined) return;
        const { objects: requests, bytes } = tally.admitted;
        meter.addPeer(member, { requests, bytes }, clock.monotonicMs());
      });
    clock.after(askEveryMs, () => {
      meter.isWatched = false;
      if (meter.backlogMs(both) > burstMs) this.watch(key, meter);
    });
  }
}
