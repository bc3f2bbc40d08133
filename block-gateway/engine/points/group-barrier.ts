/** One volume's part in a group snapshot. */
export interface BarrierParticipant {
  /** Resolves when all volumes are ready. */
  readonly arrive: () => Promise<void>;
  /**
   * For a group on several gateways: called with writes paused, resolves when all volumes are
   * paused.
   */
  readonly paused?: () => Promise<void>;
}

export interface GroupBarrier {
  join(): BarrierParticipant;
  cancel(why: unknown): void;
}

/** The barrier of a group snapshot, which cuts all volumes in one event loop iteration. */
export class LocalBarrier implements GroupBarrier {
  private readonly all = Promise.withResolvers<void>();
  private missing: number;

  constructor(count: number) {
    this.missing = count;
    // Cancellation before any volume arrives must not be an unhandled rejection.
    this.all.promise.catch(() => undefined);
  }

  join(): BarrierParticipant {
    return { arrive: () => this.arrive() };
  }

  arrive(): Promise<void> {
    this.missing--;
    if (this.missing === 0) this.all.resolve();
    return this.all.promise;
  }

  /** Fails all waiting volumes with the error of a volume that cannot take part. */
  cancel(why: unknown): void {
    this.all.reject(why);
  }
}
