/** The changes of a volume that have started. An exclusive one overlaps no other in time. */

export interface Range {
  readonly offset: number;
  readonly length: number;
  readonly isExclusive?: boolean;
}

export class Changes {
  private readonly started = new Map<Promise<unknown>, Range>();
  private exclusives = 0;

  /** `work` starts at once, unless it conflicts with an earlier change. */
  async apply(range: Range, work: () => Promise<void>): Promise<undefined> {
    const exclusives = Number(range.isExclusive === true);
    this.exclusives += exclusives;
    const earlier = this.exclusives === 0 ? [] : this.conflictsOf(range);
    const done = earlier.length === 0 ? work() : Promise.allSettled(earlier).then(work);
    this.started.set(done, range);
    try {
      await done;
    } finally {
      this.started.delete(done);
      this.exclusives -= exclusives;
    }
  }

  /** Resolves when the changes that have started so far have ended. */
  settled(): Promise<unknown> {
    return Promise.allSettled(this.started.keys());
  }

  private conflictsOf({ offset, length, isExclusive }: Range): Promise<unknown>[] {
    const conflicts = (other: Range) =>
      (isExclusive === true || other.isExclusive === true) &&
      other.offset < offset + length &&
      offset < other.offset + other.length;
    return [...this.started].flatMap(([done, other]) => (conflicts(other) ? [done] : []));
  }
}
