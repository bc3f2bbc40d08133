/**
 * Batches the log records of blob files, which finish one by one and would each take a sync. While
 * more files queue for the disk, finished files wait to join one group commit.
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

  /** Settles like `writing`, at the moment when the file's record should be appended. */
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
