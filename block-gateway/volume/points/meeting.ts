/** A barrier for crash-consistent snapshots of several volumes. All are cut in the same event loop iteration, so no request comes between two cuts. */
export class Meeting {
  private readonly all = Promise.withResolvers<void>();
  private missing: number;

  constructor(count: number) {
    this.missing = count;
    // Called off with nobody there yet is no error of its own.
    this.all.promise.catch(() => undefined);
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
