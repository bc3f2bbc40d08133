/** Semaphores and locks with bounded queues. A full queue fails as `busy`. */
import { Failure } from './failure.ts';

export interface GateOptions {
  readonly name: string;
  /** The maximum number of holders, or of units if `enter` is called with a weight. */
  readonly inFlightMax: number;
  readonly waitingMax: number;
}

interface Waiter {
  readonly weight: number;
  readonly admit: () => void;
}

/** A first-in-first-out counting semaphore. */
export class Gate {
  private readonly options: GateOptions;
  private inFlight = 0;
  private waiters: Waiter[] = [];

  constructor(options: GateOptions) {
    this.options = options;
  }

  get inUse(): number {
    return this.inFlight;
  }

  get waiting(): number {
    return this.waiters.length;
  }

  /** Throws `busy` if the queue is full. Each `enter` needs a `leave` of the same weight. */
  enter(weight = 1): Promise<void> {
    const units = Math.min(weight, this.options.inFlightMax);
    if (this.waiters.length === 0 && this.inFlight + units <= this.options.inFlightMax) {
      this.inFlight += units;
      return Promise.resolve();
    }
    if (this.waiters.length >= this.options.waitingMax) {
      const facts = { gate: this.options.name, waiting: this.waiters.length };
      return Promise.reject(
        new Failure('busy', 'too-many-waiting', 'The request queue is full. Retry later', {
          facts,
        }),
      );
    }
    return new Promise((resolve) => {
      this.waiters.push({ weight: units, admit: resolve });
    });
  }

  tryEnter(weight = 1): boolean {
    const hasCapacity =
      this.waiters.length === 0 && this.inFlight + weight <= this.options.inFlightMax;
    if (hasCapacity) this.inFlight += weight;
    return hasCapacity;
  }

  leave(weight = 1): void {
    this.inFlight -= Math.min(weight, this.options.inFlightMax);
    let next = this.waiters[0];
    while (next !== undefined && this.inFlight + next.weight <= this.options.inFlightMax) {
      this.waiters.shift();
      this.inFlight += next.weight;
      next.admit();
      next = this.waiters[0];
    }
  }

  async within<T>(work: () => Promise<T>, weight = 1): Promise<T> {
    await this.enter(weight);
    try {
      return await work();
    } finally {
      this.leave(weight);
    }
  }
}

/** A FIFO mutex per key, in one process. Work starts synchronously if its key is free. */
export class KeyedLocks {
  private readonly tails = new Map<string, Promise<unknown>>();
  private readonly waitingMax: number;
  private waiting = 0;

  /** `waitingMax` counts holders and waiters of all keys. */
  constructor(waitingMax = Number.POSITIVE_INFINITY) {
    this.waitingMax = waitingMax;
  }

  async within<T>(key: string, work: () => Promise<T>): Promise<T> {
    if (this.waiting >= this.waitingMax) {
      const message = 'Too many row updates are waiting. Retry later';
      throw new Failure('busy', 'too-many-waiting', message, { facts: { waiting: this.waiting } });
    }
    const before = this.tails.get(key);
    const run = before === undefined ? work() : before.then(work, work);
    this.tails.set(key, run);
    this.waiting += 1;
    try {
      return await run;
    } finally {
      this.waiting -= 1;
      if (this.tails.get(key) === run) this.tails.delete(key);
    }
  }
}
