/**
 * Probes a node once per `heartbeatMs`, to measure the round trip and detect silence before the
 * connection times out. Silence is counted in ticks, so a stall of this process is not blamed on
 * the node. An idle process has no requests to steer, and probes a responsive node rarely.
 */
import { type Clock, onGrid, restingTickMs, type Timer, untilRestingTick } from '#common';
import type { NodeContact } from '../device-service.ts';

export interface HeartbeatParts {
  readonly clock: Clock;
  readonly heartbeatMs: number;
  readonly probe: () => Promise<boolean>;
  readonly isIdle?: () => boolean;
  /** Called at each tick while the node has been silent for five intervals. */
  readonly onLongSilence?: () => void;
  readonly onTick?: () => void;
}

const ticksPerProbe = 2;
const ticksPerIdleProbe = 60;
const quietTicksMax = 5;
const samplesMax = 30;

export class Heartbeat implements NodeContact {
  isResponsive = true;
  sinceUs: number;
  roundTripMs: number | undefined;
  /** How often the node has connected, or responded again after a silence. */
  returns = 0;
  private readonly parts: HeartbeatParts;
  private samples: number[] = [];
  private ticks = 0;
  private quietTicks = 0;
  private isProbing = false;
  private timer: Timer;

  constructor(parts: HeartbeatParts) {
    this.parts = parts;
    this.sinceUs = parts.clock.nowUs();
    this.timer = this.tickLater();
  }

  get isSilent(): boolean {
    return this.quietTicks >= quietTicksMax;
  }

  connected(): void {
    if (this.isResponsive) this.returns += 1;
    this.noteMessage();
    void this.probe();
  }

  noteMessage(): void {
    this.quietTicks = 0;
    if (this.isResponsive) return;
    this.isResponsive = true;
    this.sinceUs = this.parts.clock.nowUs();
    this.returns += 1;
  }

  lost(): void {
    if (this.isResponsive) this.sinceUs = this.parts.clock.nowUs();
    this.isResponsive = false;
  }

  close(): void {
    this.timer.cancel();
  }

  private get isResting(): boolean {
    return this.isResponsive && !this.isProbing && this.parts.isIdle?.() === true;
  }

  private tickLater(): Timer {
    const { clock, heartbeatMs } = this.parts;
    const tickMs = heartbeatMs / ticksPerProbe;
    const stalledMs = clock.monotonicMs() + quietTicksMax * tickMs;
    // At rest, the process's one wake-up stands for both ticks of an interval.
    // A probe is followed by ticks of the usual length, which measure the node's silence.
    const mayProbe = this.ticks > 0 && this.ticks % ticksPerIdleProbe === 0;
    const isJoint = this.isResting && !mayProbe && heartbeatMs >= restingTickMs;
    const ticks = isJoint && this.ticks % ticksPerProbe === 0 ? ticksPerProbe : 1;
    return clock.after(ticks > 1 ? untilRestingTick(clock) : onGrid(clock, tickMs), () => {
      // This process was stalled, so its own devices may have missed writes.
      if (clock.monotonicMs() >= stalledMs) this.returns += 1;
      this.ticks += ticks;
      this.timer = this.tickLater();
      this.parts.onTick?.();
      if (this.ticks % ticksPerIdleProbe === 0 || !this.isResting) this.tick();
    });
  }

  private tick(): void {
    this.quietTicks += 1;
    if (this.isSilent) this.lost();
    if (this.quietTicks >= 2 * quietTicksMax) this.parts.onLongSilence?.();
    if (this.ticks % ticksPerProbe === 0) void this.probe();
  }

  private async probe(): Promise<void> {
    if (this.isProbing) return;
    const { clock, probe } = this.parts;
    const sentMs = clock.monotonicMs();
    this.isProbing = true;
    const isAnswered = await probe();
    this.isProbing = false;
    if (!isAnswered) return;
    this.samples = [clock.monotonicMs() - sentMs, ...this.samples].slice(0, samplesMax);
    this.roundTripMs = Math.min(...this.samples);
  }
}
