/** Whether this process is the only client of its devices. A second machine ends that for good. */
export class SoleCoordinator {
  private active: boolean;
  private readonly running = new Set<Promise<unknown>>();

  constructor(isActive: boolean) {
    this.active = isActive;
  }

  get isActive(): boolean {
    return this.active;
  }

  /** Runs an operation that may rely on `isSole` until it ends. */
  async within<T>(run: (isSole: boolean) => Promise<T>): Promise<T> {
    if (!this.active) return await run(false);
    const running = run(true);
    this.running.add(running);
    try {
      return await running;
    } finally {
      this.running.delete(running);
    }
  }

  /** Resolves when no operation relies on `isSole` any more. */
  async end(): Promise<void> {
    this.active = false;
    await Promise.allSettled(this.running);
  }
}
