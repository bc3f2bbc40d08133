/**
 * The coordinator's hybrid logical clock. Versions always increase, follow wall time, and are newer
 * than every version that this process has seen. They are unique in the cluster only if
 * `coordinator` differs between processes and restarts.
 *
 * If wall time jumps back, versions advance by a microsecond each. If it jumps forward, they follow
 * and stay ahead until it catches up. Neither loses a write, because a superseded writer observes
 * the newer version and retries.
 */
import { type Clock, Failure } from '#common';
import { inEpoch, type Version } from '#wire';

// 2^53 µs is the year 2255. Adopting a broken clock's version near it would end all writes.
const timeUsMax = 2 ** 53 - 2 ** 43;

export class HybridClock {
  private readonly clock: Clock;
  private readonly coordinator: number;
  private lastUs = 0;

  constructor(clock: Clock, coordinator: number) {
    this.clock = clock;
    this.coordinator = coordinator;
  }

  next(epoch = 0): Version {
    this.lastUs = Math.max(this.clock.nowUs(), this.lastUs + 1);
    if (this.lastUs > timeUsMax) throw clockFailure(this.lastUs);
    return inEpoch({ timeUs: this.lastUs, coordinator: this.coordinator }, epoch);
  }

  /** Makes every later version of its epoch newer than this one. */
  observe(version: Version): void {
    if (version.timeUs > timeUsMax) throw clockFailure(version.timeUs);
    if (version.timeUs > this.lastUs) this.lastUs = version.timeUs;
  }
}

function clockFailure(timeUs: number): Failure {
  const message = "A row's timestamp is centuries in the future. Check the clocks of all nodes";
  return new Failure('bug', 'clock-out-of-range', message, { facts: { timeUs } });
}
