/**
 * A semaphore with fair queuing: one queue per tenant. Slots are divided as in `Shares`. A free
 * slot goes to the waiting tenant that holds the fewest, round robin among equals. When the queues
 * are full, the tenant with the longest queue loses its newest waiter.
 */
import type { GateOptions } from '../bounds.ts';
import { Failure } from '../failure.ts';
import { Shares } from './shares.ts';

interface Waiter {
  readonly slots: number;
  admit(): void;
  refuse(failure: Failure): void;
}

export class FairGate {
  private readonly options: GateOptions;
  private readonly shares: Shares;
  /** No queue is empty. The tenant that was served longest ago comes first. */
  private readonly queues = new Map<string, Waiter[]>();
  private waiters = 0;

  constructor(options: GateOptions) {
    this.options = options;
    this.shares = new Shares(options.inFlightMax);
  }

  get slotsMax(): number {
    return this.options.inFlightMax;
  }

  get inUse(): number {
    return this.shares.inUse;
  }

  get waiting(): number {
    return this.waiters;
  }

  /**
   * Waits for slots. Fails `busy` if the tenant has too many waiters, and `closed` if `signal`
   * aborts first. Each success needs one `leave` of as many, by the same tenant.
   */
  enter(tenant: string, signal?: AbortSignal, slots = 1): Promise<void> {
    if (signal?.aborted === true) return Promise.reject(this.aborted(signal));
    if (this.tryEnter(tenant, slots)) return Promise.resolve();
    if (this.waiters >= this.options.waitingMax && !this.evictFor(tenant))
      return Promise.reject(this.busy());
    return new Promise((resolve, reject) => {
      const abort = () => {
        this.remove(tenant, waiter);
        reject(this.aborted(signal));
        // The waiters behind the removed waiter may need fewer slots.
        this.admitWaiters();
      };
      const waiter: Waiter = {
        slots,
        admit: () => {
          signal?.removeEventListener('abort', abort);
          resolve();
        },
        refuse: (failure) => {
          signal?.removeEventListener('abort', abort);
          reject(failure);
        },
      };
      signal?.addEventListener('abort', abort, { once: true });
      const queue = this.queues.get(tenant);
      if (queue === undefined) this.queues.set(tenant, [waiter]);
      else queue.push(waiter);
      this.waiters++;
    });
  }

  tryEnter(tenant: string, slots = 1): boolean {
    return !this.queues.has(tenant) && this.shares.tryTake(tenant, slots);
  }

  leave(tenant: string, slots = 1): void {
    this.shares.release(tenant, slots);
    this.moveToBack(tenant);
    this.admitWaiters();
  }

  async within<T>(tenant: string, work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    await this.enter(tenant, signal);
    try {
      return await work();
    } finally {
      this.leave(tenant);
    }
  }

  private admitWaiters(): void {
    for (let next = this.neediest(); next !== undefined; next = this.neediest()) {
      const waiter = this.queues.get(next)?.[0];
      // Tenants that hold more slots wait behind this waiter, even if they need fewer.
      if (waiter === undefined || !this.shares.tryTake(next, waiter.slots)) return;
      this.remove(next, waiter);
      this.moveToBack(next);
      waiter.admit();
    }
  }

  private neediest(): string | undefined {
    let next: string | undefined;
    let fewest = Number.POSITIVE_INFINITY;
    for (const tenant of this.queues.keys()) {
      const held = this.shares.heldBy(tenant);
      if (held === 0) return tenant;
      if (held < fewest) [next, fewest] = [tenant, held];
    }
    return next;
  }

  /** Rejects the newest waiter of the longest queue, unless `tenant` would have the longest. */
  private evictFor(tenant: string): boolean {
    let victim: readonly [string, Waiter[]] | undefined;
    let longest = (this.queues.get(tenant)?.length ?? 0) + 1;
    for (const entry of this.queues)
      if (entry[1].length > longest) [victim, longest] = [entry, entry[1].length];
    const waiter = victim?.[1].at(-1);
    if (victim === undefined || waiter === undefined) return false;
    this.remove(victim[0], waiter);
    waiter.refuse(this.busy());
    return true;
  }

  private remove(tenant: string, waiter: Waiter): void {
    const queue = this.queues.get(tenant) ?? [];
    queue.splice(queue.indexOf(waiter), 1);
    if (queue.length === 0) this.queues.delete(tenant);
    this.waiters--;
  }

  private moveToBack(tenant: string): void {
    const queue = this.queues.get(tenant);
    if (queue === undefined) return;
    this.queues.delete(tenant);
    this.queues.set(tenant, queue);
  }

  private busy(): Failure {
    const facts = { gate: this.options.name, waiting: this.waiters };
    return new Failure('busy', 'too-many-waiting', 'Too many requests are waiting; retry later', {
      facts,
    });
  }

  private aborted(signal: AbortSignal | undefined): Failure {
    return new Failure('closed', 'wait-aborted', 'The request was cancelled while it waited', {
      facts: { gate: this.options.name },
      cause: signal?.reason,
    });
  }
}
