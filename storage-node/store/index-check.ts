/** Continuously verifies the index files, one at a time. */
import { type BackgroundWork, isFailure, type RoundProgress, type StepOutcome } from '#common';
import type { FilesChecked } from '../index/index-store.ts';

export class IndexCheck implements BackgroundWork {
  readonly name = 'index-check';
  readonly job = 'index check';
  private checked: FilesChecked | undefined;
  private readonly checkFiles: () => AsyncGenerator<FilesChecked>;
  private readonly onDamage: (reason: string) => void;
  private pass: AsyncGenerator<FilesChecked> | undefined;

  constructor(checkFiles: () => AsyncGenerator<FilesChecked>, onDamage: (reason: string) => void) {
    this.checkFiles = checkFiles;
    this.onDamage = onDamage;
  }

  progress(): RoundProgress | undefined {
    return this.pass && this.checked && { ...this.checked, unit: 'files' };
  }

  async step(): Promise<StepOutcome> {
    this.pass ??= this.checkFiles();
    try {
      const next = await this.pass.next();
      this.checked = next.done === true ? undefined : next.value;
      if (next.done !== true) return 'busy';
    } catch (error) {
      // The failed generator is finished, which must not count as a successful pass.
      this.pass = undefined;
      if (!isFailure(error, 'corrupt')) throw error;
      this.onDamage(String(error.facts.path ?? error.message));
    }
    this.pass = undefined;
    return 'idle';
  }
}
