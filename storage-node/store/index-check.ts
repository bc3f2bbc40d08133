/** Continuously verifies the index files, one at a time. */
import { type BackgroundWork, isFailure, type StepOutcome } from '#common';

export class IndexCheck implements BackgroundWork {
  readonly name = 'index-check';
  private readonly checkFiles: () => AsyncGenerator<void>;
  private readonly onDamage: (reason: string) => void;
  private pass: AsyncGenerator<void> | undefined;

  constructor(checkFiles: () => AsyncGenerator<void>, onDamage: (reason: string) => void) {
    this.checkFiles = checkFiles;
    this.onDamage = onDamage;
  }

  async step(): Promise<StepOutcome> {
    this.pass ??= this.checkFiles();
    try {
      const next = await this.pass.next();
      if (next.done !== true) return 'busy';
    } catch (error) {
      // The next step begins a new pass: the end of this one is no success.
      this.pass = undefined;
      if (!isFailure(error, 'corrupt')) throw error;
      this.onDamage(String(error.facts.path ?? error.message));
    }
    this.pass = undefined;
    return 'idle';
  }
}
