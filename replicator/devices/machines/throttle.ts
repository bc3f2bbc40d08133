/**
 * Paces the copies of one machine.
 *
 * Copies start only in the first `share` of each second, on all machines at the same moment. Each
 * machine counts its clients' device calls in both parts of the second. The difference is what
 * repair costs them, whether the bottleneck is a disk, a processor or the network, and the share is
 * set so that they lose `lossTarget` of their rate. Without clients the share is 1.
 */
import type { Clock, Timer } from '#common';
import type { CopyLimits } from './protocol.ts';

export interface ThrottleParts {
  readonly clock: Clock;
  /** 0 for no limit. */
  readonly bytesPerSecond: number;
  /** A counter that wraps at 2^32; undefined where no clients are served. */
  readonly clientCalls: (() => number) | undefined;
}

interface Sample {
  calls: number;
  ms: number;
}

const periodMs = 1000;
/** Less than the 30 % that clients may lose, since copies in flight run on into the pause. */
const lossTarget = 0.1;
/** While there are clients, the pause is long enough to measure their rate. */
const measuredShareMax = 0.85;
const pauseMeasuredMsMin = 500;
/** Above this rate, clients get the longest pause until the cost of repair has been measured. */
const busyCallsPerMs = 0.02;
/** The weight that earlier samples keep with each new one. */
const memory = 0.85;
/** If the call rate in a pause drops by this factor, the clients have left: samples are reset. */
const leftFactor = 20;
/** The coordinator's limits expire, and sampling stops, this long after their last use. */
const expiryMs = 5000;
/** Timers are coarse; a shorter debt is carried over. */
const sleepMsMin = 5;

export class Throttle {
  private readonly parts: ThrottleParts;
  private given: (CopyLimits & { readonly atMs: number }) | undefined;
  private dueMs = 0;
  private usedMs = Number.NEGATIVE_INFINITY;
  private timer: Timer | undefined;
  private working: Sample = { calls: 0, ms: 0 };
  private pausing: Sample = { calls: 0, ms: 0 };

  constructor(parts: ThrottleParts) {
    this.parts = parts;
  }

  /** The share of time that this machine's clients can spare. */
  get ownShare(): number {
    const { working, pausing } = this;
    const calls = working.calls + pausing.calls;
    if (calls < 1) return 1;
    if (pausing.ms < pauseMeasuredMsMin)
      return calls > busyCallsPerMs * (working.ms + pausing.ms) ? lossTarget : measuredShareMax;
    // The random error of a count is about its square root.
    const slowed = (working.calls + Math.sqrt(working.calls) + 1) / Math.max(working.ms, 1);
    const loss = 1 - slowed / (pausing.calls / pausing.ms);
    return loss > 0 ? Math.min(measuredShareMax, lossTarget / loss) : measuredShareMax;
  }

  get phaseMs(): number {
    const { atMs = 0, phaseMs = 0 } = this.given ?? {};
    return (this.parts.clock.monotonicMs() - atMs + phaseMs) % periodMs;
  }

  follow(limits: CopyLimits): void {
    this.given = { ...limits, atMs: this.parts.clock.monotonicMs() };
    this.measure();
  }

  /** Call before copying `bytes`. */
  async wait(bytes: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.parts;
    signal.throwIfAborted();
    this.measure();
    const nowMs = clock.monotonicMs();
    const waitMs = this.dueMs - nowMs;
    this.dueMs = Math.max(nowMs, this.dueMs) + (bytes * 1000) / this.bytesPerSecond;
    if (waitMs > sleepMsMin) await clock.sleep(waitMs, signal);
    const { phaseMs } = this;
    if (phaseMs >= this.share * periodMs) await clock.sleep(periodMs - phaseMs, signal);
  }

  close(): void {
    this.timer?.cancel();
  }

  private get limits(): CopyLimits | undefined {
    const { given } = this;
    return given && this.parts.clock.monotonicMs() - given.atMs < expiryMs ? given : undefined;
  }

  private get share(): number {
    return Math.min(this.ownShare, this.limits?.share ?? 1);
  }

  private get bytesPerSecond(): number {
    const none = Number.POSITIVE_INFINITY;
    return Math.min(this.parts.bytesPerSecond || none, this.limits?.bytesPerSecond || none);
  }

  private measure(): void {
    const { clock, clientCalls } = this.parts;
    this.usedMs = clock.monotonicMs();
    if (clientCalls !== undefined && this.timer === undefined) this.sample(clientCalls);
  }

  /** Counts until the end of the current part of the second. */
  private sample(clientCalls: () => number): void {
    const { clock } = this.parts;
    const [startedMs, before] = [clock.monotonicMs(), clientCalls()];
    const { phaseMs } = this;
    const workMs = this.share * periodMs;
    const isWorking = phaseMs < workMs;
    this.timer = clock.after(Math.ceil((isWorking ? workMs : periodMs) - phaseMs) + 1, () => {
      const nowMs = clock.monotonicMs();
      const sample = isWorking ? this.working : this.pausing;
      const [calls, ms] = [(clientCalls() - before) >>> 0, nowMs - startedMs];
      const expected = (sample.calls * ms) / Math.max(sample.ms, 1);
      const haveLeft = !isWorking && expected > leftFactor * (calls + 1);
      sample.calls = sample.calls * memory + calls;
      sample.ms = sample.ms * memory + ms;
      // A second without a pause gives no baseline for later clients.
      if (workMs >= periodMs) this.pausing = { calls: 0, ms: 0 };
      this.timer = undefined;
      const isUsed = nowMs - this.usedMs < expiryMs;
      if (haveLeft || !isUsed) {
        this.working = { calls: 0, ms: 0 };
        this.pausing = { calls: 0, ms: 0 };
      }
      if (isUsed) this.sample(clientCalls);
    });
  }
}
