/**
 * Admits long listings a few at a time. They share one thread, so more at once finish no sooner,
 * but the rows that they all hold make every garbage collection, and so every other request,
 * slower.
 *
 * A listing counts as long if the last listing with the same key was long. Short listings never
 * wait.
 */
import type { Clock } from '#common';
import type { Page } from './fields.ts';

const longEntriesMin = 256;
const runningMax = 2;
/** A listing that waits this long for slow replicas releases its slot. */
const slotMsMax = 100;
const keysMax = 1_024;

export class ListingQueue {
  private readonly clock: Clock;
  private readonly longKeys = new Set<string>();
  /** Bounded by the number of requests in flight. */
  private readonly waiting: (() => void)[] = [];
  private running = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  async run<T>(key: string, list: () => Promise<Page<T>>): Promise<Page<T>> {
    const leave = this.longKeys.has(key) ? await this.enter() : undefined;
    try {
      const page = await list();
      this.note(key, page.entries.length >= longEntriesMin);
      return page;
    } finally {
      leave?.();
    }
  }

  private async enter(): Promise<() => void> {
    if (this.running < runningMax) this.running += 1;
    else await new Promise<void>((resolve) => this.waiting.push(resolve));
    let hasLeft = false;
    const leave = () => {
      if (hasLeft) return;
      hasLeft = true;
      timer.cancel();
      const next = this.waiting.shift();
      if (next === undefined) this.running -= 1;
      else next();
    };
    const timer = this.clock.after(slotMsMax, leave);
    return leave;
  }

  private note(key: string, isLong: boolean): void {
    this.longKeys.delete(key);
    if (!isLong) return;
    const [oldest] = this.longKeys;
    if (this.longKeys.size >= keysMax && oldest !== undefined) this.longKeys.delete(oldest);
    this.longKeys.add(key);
  }
}
