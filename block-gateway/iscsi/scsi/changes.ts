/**
 * The changes of a volume that have started. Overlapping changes take effect in the order of their
 * start.
 */

export interface Range {
  readonly offset: number;
  readonly length: number;
}

export class Changes {
  private readonly started = new Map<Promise<unknown>, Range>();

  /** `work` starts at once, unless it overlaps an earlier change that has not ended. */
  async apply(range: Range, work: () => Promise<void>): Promise<undefined> {
    const earlier = this.overlapping(range);
    const done = earlier.length === 0 ? work() : Promise.allSettled(earlier).then(work);
    this.started.set(done, range);
    try {
      await done;
    } finally {
      this.started.delete(done);
    }
  }

  /** Resolves when the changes that have started so far have ended. */
  settled(): Promise<unknown> {
    return Promise.allSettled(this.started.keys());
  }

  private overlapping({ offset, length }: Range): Promise<unknown>[] {
    const found: Promise<unknown>[] = [];
    for (const [done, other] of this.started)
      if (other.offset < offset + length && offset < other.offset + other.length) found.push(done);
    return found;
  }
}
