/**
 * The meters of rate limits, in a process's main thread. A meter is a leaky bucket: what is spent
 * raises its level, which falls at the limit's rate, and a spender waits until its own part has
 * drained. While a meter is in use, what the other members spend raises it too.
 */
import type { Clock } from '#common';
import type { AskPeers, RateLimit, Spending } from './quota-service.ts';

/** So much of a limit can be spent at once. */
const burstMs = 1_000;
const askEveryMs = 250;
/** What another member spent over a longer time than this has probably drained. */
const tallyAgeMsMax = 2_000;
/** Beyond this, the meters that have drained are dropped. */
const metersMax = 10_000;

const both: Spending = { requests: 1, bytes: 1 };

class Meter {
  /** By this process, since the meter was made. */
  readonly spent = { requests: 0, bytes: 0 };
  /** What the other members had spent when they last answered. */
  readonly peers = new Map<string, Spending & { readonly atMs: number }>();
  private limit: RateLimit;
  private requests = 0;
  private bytes = 0;
  private drainedMs: number;
  isWatched = false;

  constructor(limit: RateLimit, nowMs: number) {
    this.limit = limit;
    this.drainedMs = nowMs;
  }

  drain(nowMs: number, limit = this.limit): void {
    const seconds = (nowMs - this.drainedMs) / 1000;
    // A lowered limit keeps the backlog's time, or what the old one allowed would block it.
    const left = (level: number, rate: number | null, newRate: number | null) =>
      rate === null || newRate === null
        ? 0
        : Math.max(0, level - rate * seconds) * Math.min(1, newRate / rate);
    this.requests = left(this.requests, this.limit.requests, limit.requests);
    this.bytes = left(this.bytes, this.limit.bytes, limit.bytes);
    this.drainedMs = nowMs;
    this.limit = limit;
  }

  /** The time until the levels that `of` adds to are empty. */
  backlogMs(of: Spending): number {
    const { requests, bytes } = this.limit;
    const ofRequests = requests !== null && of.requests > 0 ? this.requests / requests : 0;
    return 1000 * Math.max(ofRequests, bytes !== null && of.bytes > 0 ? this.bytes / bytes : 0);
  }

  add({ requests, bytes }: Spending): void {
    this.requests += requests;
    this.bytes += bytes;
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
    this.drain(nowMs);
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
    const nowMs = this.clock.monotonicMs();
    const meters = limits.map((limit) => this.meterOf(limit, nowMs));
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

  private meterOf(limit: RateLimit, nowMs: number): Meter {
    const meter = this.meters.get(limit.key) ?? this.create(limit, nowMs);
    meter.drain(nowMs, limit);
    if (!meter.isWatched) this.watch(limit.key, meter);
    return meter;
  }

  private create(limit: RateLimit, nowMs: number): Meter {
    const { meters } = this;
    if (meters.size >= metersMax)
      for (const [key, meter] of meters) {
        meter.drain(nowMs);
        if (meter.backlogMs(both) === 0) meters.delete(key);
      }
    const meter = new Meter(limit, nowMs);
    meters.set(limit.key, meter);
    return meter;
  }

  /** Asks the other members, and again while spenders wait. No request waits for their answers. */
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
      meter.drain(clock.monotonicMs());
      if (meter.backlogMs(both) > burstMs) this.watch(key, meter);
    });
  }
}
