/** Invalidates caches in other workers and API nodes before a change is acknowledged. */
import { type Clock, type ThreadCalls, unlessLate } from '#common';

export interface Invalidation {
  readonly account: string;
  /** Absent if the account itself changed. `fenceEpoch` saves the receiver a refused request. */
  readonly container?: { readonly name: string; readonly id: string; readonly fenceEpoch: number };
  /** The receiver answers when its writes under earlier epochs of the fence have ended. */
  readonly drains?: true;
  /** The account's IAM users, keys or policies changed. */
  readonly isIam?: true;
  /** The targets of notifications changed. They belong to no account. */
  readonly isTargets?: true;
  /** A website of the account has this slot. The receiver answers when it listens at its port. */
  readonly siteSlot?: number;
}

type Listener = (invalidation: Invalidation) => void | Promise<void>;

/**
 * Resolves to true if every other API node has received the invalidation or is known to be down.
 */
export type SendInvalidation = (invalidation: Invalidation) => Promise<boolean>;

export class CacheInvalidations {
  private readonly clock: Clock;
  private readonly cacheMs: number;
  private readonly listeners: Listener[] = [];
  private readonly threads: ThreadCalls | undefined;
  private send: SendInvalidation | undefined;

  constructor(clock: Clock, cacheMs: number, threads?: ThreadCalls) {
    this.clock = clock;
    this.cacheMs = cacheMs;
    this.threads = threads;
    threads?.offer('invalidate', (one: Invalidation) => this.apply(one));
    threads?.offer('announce', (one: Invalidation) => this.notifyNodes(one));
  }

  /** Without a transport, other API nodes see a change when their cache entry expires. */
  sendWith(send: SendInvalidation | undefined): void {
    this.send = send;
  }

  follow(listener: Listener): void {
    this.listeners.push(listener);
  }

  /** Takes an invalidation from another API node, and resolves when every worker has it. */
  async receive(invalidation: Invalidation): Promise<void> {
    if (this.threads === undefined) await this.apply(invalidation);
    else await this.threads.callAll('invalidate', [invalidation]);
  }

  /**
   * True if all nodes received the invalidation. Waits at most until their cache entries expire.
   */
  async announce(invalidation: Invalidation): Promise<boolean> {
    if (this.threads === undefined) return await this.notifyNodes(invalidation);
    // Only the main thread is linked to the other nodes.
    const notified = this.threads.call<boolean>(0, 'announce', [invalidation]);
    return (await Promise.all([notified, this.receive(invalidation)]))[0];
  }

  private async apply(invalidation: Invalidation): Promise<void> {
    await Promise.all(this.listeners.map((listener) => listener(invalidation)));
  }

  private async notifyNodes(invalidation: Invalidation): Promise<boolean> {
    if (this.send === undefined) return false;
    return (await unlessLate(this.clock, this.cacheMs, this.send(invalidation))) ?? false;
  }
}
