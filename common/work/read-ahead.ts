/** Keeps several reads in flight, and hands their results out in order. */
import type { MemoryBudget } from '../memory/memory-budget.ts';

export interface ReadAheadOptions<T> {
  /** The reads that have begun and whose results the consumer has not finished with. */
  readonly inFlightMax: number;
  /** The caller accounts for two results. Each further read needs spare memory. */
  readonly memory?: MemoryBudget | undefined;
  bytesOf?(item: T): number;
}

interface Begun<R> {
  readonly outcome: Promise<[PromiseSettledResult<R>]>;
  release(): void;
}

const accountedResults = 2;

/**
 * A read's failure is thrown when its result is due. When the iteration ends for any reason, the
 * generator waits for the reads that have begun. With `memory`, the iteration must be ended, as
 * `for await` does.
 */
export async function* readAhead<T, R>(
  items: Iterable<T> | AsyncIterable<T>,
  { inFlightMax, memory, bytesOf }: ReadAheadOptions<T>,
  read: (item: T) => Promise<R>,
): AsyncGenerator<R, void> {
  const begun: Begun<R>[] = [];
  const tryBegin = (item: T): boolean => {
    if (begun.length >= inFlightMax) return false;
    const bytes = begun.length < accountedResults ? 0 : (bytesOf?.(item) ?? 0);
    const spare = bytes > 0 ? memory?.takeSpare(bytes, bytes) : undefined;
    if (spare?.bytes === 0) return false;
    begun.push({ outcome: Promise.allSettled([read(item)]), release: () => spare?.release() });
    return true;
  };
  async function* oldest() {
    for (const one of begun.splice(0, 1)) {
      const [outcome] = await one.outcome.finally(one.release);
      if (outcome.status === 'rejected') throw outcome.reason;
      yield outcome.value;
    }
  }
  try {
    for await (const item of items) while (!tryBegin(item)) yield* oldest();
    while (begun.length > 0) yield* oldest();
  } finally {
    await Promise.all(begun.map(({ outcome, release }) => outcome.finally(release)));
  }
}
