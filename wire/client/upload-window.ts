/** A window over all blob streams of a connection, whose own would overflow its queue together. */
import { type Clock, Gate } from '#common';
import type { WireSettings } from '../settings.ts';

/** The time constant of the moving average. Only time with parts in flight counts. */
const averageMs = 1000;
/** That of the best part's throughput, which few parts reach while streams queue behind others. */
const peakMs = 10_000;
/** On a link that has become slow, parts must shrink before they miss their deadline. */
const peakFactorMax = 8;

export class UploadWindow {
  private readonly clock: Clock;
  private readonly gate: Gate;
  private bytes = 0;
  private busyMs = 0;
  private countedMs = 0;
  private peakBytesPerMs = 0;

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

  /**
   * What the link can carry. The throughput is less while a processor or a disk is the limit, and
   * the smaller parts that would follow from it cost the processors still more.
   */
  get linkBytesPerMs(): number {
    const { bytesPerMs } = this;
    return Math.max(bytesPerMs, Math.min(this.peakBytesPerMs, peakFactorMax * bytesPerMs));
  }

  /** Resolves with the time at which the part may be sent. */
  async enter(bytes: number): Promise<number> {
    this.count();
    await this.gate.enter(bytes);
    return this.clock.monotonicMs();
  }

  /** `sentMs` is what `enter` gave, and undefined for a part that failed. */
  leave(bytes: number, sentMs?: number): void {
    this.count();
    this.gate.leave(bytes);
    if (sentMs === undefined) return;
    this.bytes += bytes;
    const bytesPerMs = bytes / Math.max(1, this.countedMs - sentMs);
    this.peakBytesPerMs = Math.max(this.peakBytesPerMs, bytesPerMs);
  }

  private count(): void {
    const nowMs = this.clock.monotonicMs();
    const passedMs = this.gate.inUse > 0 ? nowMs - this.countedMs : 0;
    const decay = Math.exp(-passedMs / averageMs);
    this.peakBytesPerMs *= Math.exp(-passedMs / peakMs);
    this.bytes *= decay;
    this.busyMs = this.busyMs * decay + averageMs * (1 - decay);
    this.countedMs = nowMs;
  }
}
