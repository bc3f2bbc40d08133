/**
 * A window over all blob streams of a connection, whose separate windows would together overflow
 * the connection's queue.
 */
import { type Clock, Gate } from '#common';
import type { WireSettings } from '../settings.ts';

/** The time constant of the moving average. Only time with parts in flight counts. */
const averageMs = 1000;

export class UploadWindow {
  private readonly clock: Clock;
  private readonly gate: Gate;
  private bytes = 0;
  private busyMs = 0;
  private countedMs = 0;

  constructor(clock: Clock, { pendingBytesMax, inFlightMax }: WireSettings) {
    this.clock = clock;
    this.gate = new Gate({
      name: 'blob parts',
      inFlightMax: pendingBytesMax / 2,
      waitingMax: inFlightMax,
    });
  }

  get bytesPerMs(): number {
    this.count();
    return this.bytes / Math.max(1, this.busyMs);
  }

  enter(bytes: number): Promise<void> {
    this.count();
    return this.gate.enter(bytes);
  }

  leave(bytes: number, outcome: 'acknowledged' | 'failed'): void {
    this.count();
    if (outcome === 'acknowledged') this.bytes += bytes;
    this.gate.leave(bytes);
  }

  private count(): void {
    const nowMs = this.clock.monotonicMs();
    const decay = this.gate.inUse > 0 ? Math.exp((this.countedMs - nowMs) / averageMs) : 1;
    this.bytes *= decay;
    this.busyMs = this.busyMs * decay + averageMs * (1 - decay);
    this.countedMs = nowMs;
  }
}
