/**
 * A write throttle like the throttle of ZFS. As buffers fill, each write is delayed a little, which
 * avoids long stalls. At 80 % full, writes run at the upload rate. A cleaner that is behind delays
 * writes in the same way.
 */
import type { Clock } from '#common';
import type { BufferPool } from './segments/buffers.ts';

/** Shorter delays are skipped. */
const slackMs = 4;
/** If uploads stall, memory soon fills up and writes wait for buffers instead. */
const waitMsMax = 1000;
/** The rate of writes at a backlog of one half, and the lowest rate, in bytes per millisecond. */
const halfwayPerMs = 64 * 1024;
const slowestPerMs = 1024;

export class WriteThrottle {
  private readonly buffers: BufferPool;
  private readonly clock: Clock;
  /** The monotonic time at which the next write may proceed. */
  private nextMs = 0;
  /** How far the cleaner is behind, from 0 to 1. */
  backlog = 0;

  constructor(buffers: BufferPool, clock: Clock) {
    this.buffers = buffers;
    this.clock = clock;
  }

  /** Admits a write, or returns false if it would have to wait. */
  take(bytes: number): boolean {
    if (this.backlog === 0 && !this.buffers.isFilling) return true;
    const nowMs = this.clock.monotonicMs();
    if (this.nextMs > nowMs + slackMs) return false;
    this.advance(nowMs, bytes);
    return true;
  }

  /** Resolves when the write may proceed. */
  async admit(bytes: number): Promise<void> {
    if (this.take(bytes)) return;
    const nowMs = this.clock.monotonicMs();
    const waitMs = this.nextMs - nowMs;
    this.advance(nowMs, bytes);
    await this.clock.sleep(waitMs);
  }

  private advance(nowMs: number, bytes: number): void {
    const { buffers, backlog } = this;
    const share = Math.max(0.1, (1 - buffers.pressure) / 0.2);
    const perMs = Math.min(
      buffers.isFilling ? buffers.storedPerMs * share : Number.POSITIVE_INFINITY,
      Math.max(slowestPerMs, (halfwayPerMs * (1 - backlog)) / backlog),
    );
    const next = Math.max(this.nextMs, nowMs) + bytes / perMs;
    this.nextMs = Math.min(next, nowMs + waitMsMax);
  }
}
