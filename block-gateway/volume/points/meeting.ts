/** One volume's part in a group snapshot. */
export interface Seat {
  /** Resolves when all volumes are ready. */
  readonly arrive: () => Promise<void>;
  /** For a group on several gateways: called with writes paused, and resolves when those of all volumes are. */
  readonly paused?: () => Promise<void>;
}

export interface GroupCut {
  seat(): Seat;
  callOff(why: unknown): void;
}

/** A barrier for crash-consistent snapshots of several volumes. All are cut in the same event loop iteration, so no request comes between two cuts. */
export class Meeting implements GroupCut {
  private readonly all = Promise.withResolvers<void>();
  private missing: number;

  constructor(count: number) {
    this.missing = count;
    // Called off with nobody there yet is no error of its own.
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

  /** One of them will not come: the others fail for the same reason. */
  callOff(why: unknown): void {
    this.all.reject(why);
  }
}
