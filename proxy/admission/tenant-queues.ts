/**
 * One queue for each tenant, with a bound on its running steps and on their bytes. A tenant waits
 * only for its own steps, so a quiet tenant starts at once.
 */
import type { Clock, Timer } from '#common';

/** Enough small writes to share a sync, and few enough for a short turn of the event loop. */
export const runningMax = 40;
export const runningBytesMax = 1024 * 1024;
/** An older step no longer counts: it is waiting for a lock, a slow disk or another region. */
const countedMsMax = 100;
/** The same while the thread is mostly idle: the bounds protect only the thread's time. */
const idleCountedMsMax = 10;

/** A running step. */
export interface Slot {
  readonly queue: TenantQueue;
  readonly bytes: number;
  readonly startedMs: number;
}

interface TenantQueue {
  readonly tenant: string;
  /** The oldest first. */
  readonly running: Set<Slot>;
  runningBytes: number;
  readonly waiting: { readonly bytes: number; start(slot: Slot): void }[];
}

export class TenantQueues {
  private readonly clock: Clock;
  private readonly busyMs: () => number;
  /** Only those with running or waiting steps. */
  private readonly queues = new Map<string, TenantQueue>();
  /** The tenants with waiting steps divide the bounds, so many busy tenants act like one. */
  private readonly busy = new Set<TenantQueue>();
  private isStartDue = false;
  private timer: Timer | undefined;

  constructor(clock: Clock, busyMs: () => number) {
    this.clock = clock;
    this.busyMs = busyMs;
  }

  /** A tenant's steps start in order. Each slot needs a `release`. */
  take(tenant: string, bytes: number): Slot | Promise<Slot> {
    const queue = this.queues.getOrInsertComputed(tenant, emptyQueue);
    if (queue.waiting.length === 0 && this.hasRoom(queue, bytes)) return this.start(queue, bytes);
    this.busy.add(queue);
    this.watch();
    return new Promise((start) => queue.waiting.push({ bytes, start }));
  }

  release(slot: Slot): void {
    const { queue } = slot;
    if (!queue.running.delete(slot)) return;
    queue.runningBytes -= slot.bytes;
    if (queue.waiting.length > 0) this.startSoon();
    else if (queue.running.size === 0) this.queues.delete(queue.tenant);
  }

  private hasRoom({ running, runningBytes }: TenantQueue, bytes: number): boolean {
    const sharers = Math.max(1, this.busy.size);
    return (
      running.size === 0 ||
      (running.size * sharers < runningMax && (runningBytes + bytes) * sharers <= runningBytesMax)
    );
  }

  private start(queue: TenantQueue, bytes: number): Slot {
    const slot = { queue, bytes, startedMs: this.clock.monotonicMs() };
    queue.running.add(slot);
    queue.runningBytes += bytes;
    return slot;
  }

  /** Starting at once would let a chain of steps without I/O keep the sockets from being read. */
  private startSoon(): void {
    if (this.isStartDue) return;
    this.isStartDue = true;
    setImmediate(() => {
      this.isStartDue = false;
      for (const queue of this.busy) this.startWaiting(queue);
    });
  }

  private startWaiting(queue: TenantQueue): void {
    for (let [next] = queue.waiting; next !== undefined; [next] = queue.waiting) {
      if (!this.hasRoom(queue, next.bytes)) return;
      queue.waiting.shift();
      next.start(this.start(queue, next.bytes));
    }
    this.busy.delete(queue);
  }

  private watch(): void {
    if (this.timer !== undefined) return;
    const [sinceMs, wasBusyMs] = [this.clock.monotonicMs(), this.busyMs()];
    this.timer = this.clock.after(idleCountedMsMax / 2, () => {
      this.timer = undefined;
      const nowMs = this.clock.monotonicMs();
      const isIdle = this.busyMs() - wasBusyMs < (nowMs - sinceMs) / 2;
      const oldMs = nowMs - (isIdle ? idleCountedMsMax : countedMsMax);
      for (const { running } of this.queues.values())
        for (const slot of running) if (slot.startedMs <= oldMs) this.release(slot);
      if (this.busy.size === 0) return;
      this.startSoon();
      this.watch();
    });
  }
}

function emptyQueue(tenant: string): TenantQueue {
  return { tenant, running: new Set(), runningBytes: 0, waiting: [] };
}
