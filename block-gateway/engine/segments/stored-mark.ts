/** The high-water mark of stored segments, and its waiters. Uploads finish in any order. */
import type { Failure } from '#common';

interface Waiter {
  readonly number: number;
  readonly resolve: () => void;
  readonly reject: (failure: Failure) => void;
}

export class StoredMark {
  /** All segments up to this number are durable. */
  through: number;
  private readonly ahead = new Set<number>();
  private waiters: Waiter[] = [];

  constructor(through: number) {
    this.through = through;
  }

  get isAwaited(): boolean {
    return this.waiters.length > 0;
  }

  /** Resolves when all segments up to `number` are durable. */
  reached(number: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.waiters.push({ number, resolve, reject });
    });
  }

  note(number: number): void {
    this.ahead.add(number);
    while (this.ahead.delete(this.through + 1)) this.through++;
    const reached = this.waiters.filter((waiter) => waiter.number <= this.through);
    this.waiters = this.waiters.filter((waiter) => waiter.number > this.through);
    for (const waiter of reached) waiter.resolve();
  }

  /** Fails all waiters for segment `from` or a later segment. */
  refuse(failure: Failure, from = 0): void {
    const refused = this.waiters.filter((waiter) => waiter.number >= from);
    this.waiters = this.waiters.filter((waiter) => waiter.number < from);
    for (const waiter of refused) waiter.reject(failure);
  }
}
