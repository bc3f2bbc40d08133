/**
 * Limits the reads of one container's row that are in flight. A row with rules can have megabytes,
 * and every request needs it once its lease has expired.
 *
 * Invariant: a caller gets the result of a read that began after its call, as if it had its own.
 */

/** With two, a read that waits for a slow device holds up no other caller. */
const runningMax = 2;

interface Reads<T> {
  running: number;
  /** The shared result for the callers that arrived while `runningMax` reads were running. */
  next?: PromiseWithResolvers<T> | undefined;
}

export class SharedReads<T> {
  private readonly reads = new Map<string, Reads<T>>();

  /** All calls with one key must pass an equivalent `read`. */
  run(key: string, read: () => Promise<T>): Promise<T> {
    const reads = this.reads.getOrInsertComputed(key, () => ({ running: 0 }));
    if (reads.running < runningMax) return this.start(key, reads, read);
    reads.next ??= Promise.withResolvers();
    return reads.next.promise;
  }

  private async start(key: string, reads: Reads<T>, read: () => Promise<T>): Promise<T> {
    reads.running += 1;
    try {
      return await read();
    } finally {
      const { next } = reads;
      reads.running -= 1;
      reads.next = undefined;
      if (next !== undefined) next.resolve(this.start(key, reads, read));
      else if (reads.running === 0) this.reads.delete(key);
    }
  }
}
