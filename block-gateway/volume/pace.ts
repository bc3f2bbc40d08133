/** A write throttle like that of ZFS. As buffers fill, each write is delayed a little, which avoids long stalls. At 80 % full, writes run at the upload rate. */
import type { Clock } from '#common';
import type { BufferPool } from './segments/buffers.ts';

/** A write that would wait for less does not wait. */
const slackMs = 4;
/** Nor for longer: when the store takes next to nothing, memory is full soon, and that is what they wait for then. */
const waitMsMax = 1000;

export class Pace {
  private readonly buffers: BufferPool;
  private readonly clock: Clock;
  /** When the next write may go. */
  private nextMs = 0;

  constructor(buffers: BufferPool, clock: Clock) {
    this.buffers = buffers;
    this.clock = clock;
  }

  /** Takes a turn for so many bytes, unless that has to wait. */
  take(bytes: number): boolean {
    if (!this.buffers.isFilling) return true;
    const nowMs = this.clock.monotonicMs();
    if (this.nextMs > nowMs + slackMs) return false;
    this.advance(nowMs, bytes);
    return true;
  }

  /** Resolves when it is the turn of so many bytes. */
  async turn(bytes: number): Promise<void> {
    if (this.take(bytes)) return;
    const nowMs = this.clock.monotonicMs();
    const waitMs = this.nextMs - nowMs;
    this.advance(nowMs, bytes);
    await this.clock.sleep(waitMs);
  }

  private advance(nowMs: number, bytes: number): void {
    const share = Math.max(0.1, (1 - this.buffers.pressure) / 0.2);
    const next = Math.max(this.nextMs, nowMs) + bytes / (this.buffers.storedPerMs * share);
    this.nextMs = Math.min(next, nowMs + waitMsMax);
  }
}
