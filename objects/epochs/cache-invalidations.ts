/** Tells the other API nodes to drop a changed account or container from their caches, before the change is acknowledged. */
import type { Clock } from '#common';

export interface Invalidation {
  readonly account: string;
  /** Absent when the account itself has changed. `fenceEpoch` saves the receiver a refused request. */
  readonly container?: { readonly name: string; readonly id: string; readonly fenceEpoch: number };
}

/** Resolves to true if every other API node has received it or is known to be down. */
export type SendInvalidation = (invalidation: Invalidation) => Promise<boolean>;

export class CacheInvalidations {
  private readonly clock: Clock;
  private readonly cacheMs: number;
  private readonly listeners: ((invalidation: Invalidation) => void)[] = [];
  private send: SendInvalidation | undefined;

  constructor(clock: Clock, cacheMs: number) {
    this.clock = clock;
    this.cacheMs = cacheMs;
  }

  /** Without a transport, other API nodes see a change when their cache entry expires. */
  sendWith(send: SendInvalidation | undefined): void {
    this.send = send;
  }

  follow(listener: (invalidation: Invalidation) => void): void {
    this.listeners.push(listener);
  }

  receive(invalidation: Invalidation): void {
    for (const listener of this.listeners) listener(invalidation);
  }

  /** True if all have it. A silent node is waited for only until its cache entry has expired anyway. */
  async announce(invalidation: Invalidation): Promise<boolean> {
    if (this.send === undefined) return false;
    const expired = Promise.withResolvers<boolean>();
    const timer = this.clock.after(this.cacheMs, () => expired.resolve(false));
    try {
      return await Promise.race([this.send(invalidation), expired.promise]);
    } finally {
      timer.cancel();
    }
  }
}
