/** A stack of undo steps, which run in reverse order unless `keep` was called. */

export class Undo {
  private steps: (() => Promise<void> | void)[] = [];

  add(step: () => Promise<void> | void): void {
    this.steps.push(step);
  }

  keep(): void {
    this.steps = [];
  }

  /** Runs all steps in reverse order, even if some fail, and throws the failures together. */
  async run(): Promise<void> {
    const steps = this.steps.reverse();
    this.steps = [];
    const failures: unknown[] = [];
    for (const step of steps) {
      try {
        await step();
      } catch (error) {
        failures.push(error);
      }
    }
    if (failures.length > 0) throw new AggregateError(failures, 'Some undo steps failed');
  }
}
