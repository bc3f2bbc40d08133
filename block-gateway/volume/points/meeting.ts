/** One volume's part in a group snapshot. */
export interface Seat {
  /** Resolves when all volumes are ready. */
  readonly arrive: () => Promise<void>;
  /** For a group on several gateways: called with writes paused, resolves when all are. */
  readonly paused?: () => Promise<void>;
}

export interface GroupCut {
  seat(): Seat;
  callOff(why: unknown): void;
}

/**
 * A barrier for crash-consistent snapshots of several volumes. All are cut in the same event loop
 * iteration, so no request comes between two cuts.
 */
export class Meeting implements GroupCut {
  private readonly all = Promise.withResolvers<void>();
  private missing: number;

  constructor(count: number) {
    this.missing = count;
    // Cancellation before any volume arrives must not be an unhandled rejection.
    this.all.promise.catch(() => undefined);
  }

  seat(): Seat {
    return { arrive: () => this.arrive() };
  }

  arrive(): Promise<void> {
    this.missing--;
    if (this.missing === 0) this.all.resolve();
    return this.all.promise;
  }

  /** Fails all waiting volumes with the error of one that cannot take part. */
  callOff(why: unknown): void {
    this.all.reject(why);
  }
}
