/** The time in which at least one request to the target was under way. */
import type { Clock } from '#common';
import type { OpenStore } from './repository/file-store.ts';

export class WaitingTime {
  private readonly clock: Clock;
  private requests = 0;
  private sinceMs = 0;
  private earlierMs = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  get totalMs(): number {
    return this.earlierMs + (this.requests > 0 ? this.clock.monotonicMs() - this.sinceMs : 0);
  }

  measuring(open: OpenStore): OpenStore {
    return (...place) => {
      const store = open(...place);
      return {
        ...store,
        put: (...call) => this.during(store.put(...call)),
        get: (...call) => this.during(store.get(...call)),
        has: (name) => this.during(store.has(name)),
        delete: (name) => this.during(store.delete(name)),
        list: (folder) => this.during(store.list(folder)),
        pages: (range) => this.duringEach(store.pages(range)),
      };
    };
  }

  private during<T>(request: Promise<T>): Promise<T> {
    this.count(1);
    return request.finally(() => this.count(-1));
  }

  private async *duringEach<T>(pages: AsyncIterable<T>): AsyncGenerator<T, void> {
    const iterator = pages[Symbol.asyncIterator]();
    for (;;) {
      const { done, value } = await this.during(iterator.next());
      if (done) return;
      yield value;
    }
  }

  private count(change: number): void {
    [this.earlierMs, this.sinceMs] = [this.totalMs, this.clock.monotonicMs()];
    this.requests += change;
  }
}
