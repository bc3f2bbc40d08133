/**
 * Blob files are finished one by one, so each one's log record would take a sync of its own. While further files queue for the disk,
 * finished ones wait for each other and join one group commit. A store without such a queue never waits.
 */
import type { Clock, Timer } from '#common';

export const batchRecordsMax = 8;
export const batchWaitMsMax = 25;

export class RecordBatcher {
  private readonly clock: Clock;
  private readonly diskCallsMax: number;
  private unfinished = 0;
  private waiting: (() => void)[] = [];
  private timer: Timer | undefined;

  constructor(clock: Clock, diskCallsMax: number) {
    this.clock = clock;
    this.diskCallsMax = diskCallsMax;
  }

  /** Ends as `writing` does, when the file's record should be appended. */
  async after<T>(writing: Promise<T>): Promise<T> {
    this.unfinished += 1;
    try {
      return await writing;
    } finally {
      this.unfinished -= 1;
      await new Promise<void>((resolve) => this.add(resolve));
    }
  }

  private add(resolve: () => void): void {
    const isFull = this.waiting.push(resolve) === batchRecordsMax;
    if (isFull || this.unfinished <= this.diskCallsMax) this.release();
    else this.timer ??= this.clock.after(batchWaitMsMax, () => this.release());
  }

  private release(): void {
    this.timer?.cancel();
    this.timer = undefined;
    for (const resolve of this.waiting.splice(0)) resolve();
  }
}
