/** Counts the results of linearizability checks. Only a few may exceed their step limit. */
import type { findViolation } from '../../storm/linearizability.ts';

const undecidedShareMax = 0.01;

export class Verdicts {
  histories = 0;
  undecided = 0;

  /** Records a search's result. False if it found a violation. */
  isFine(found: ReturnType<typeof findViolation>): boolean {
    this.histories += 1;
    if (found === 'undecided') this.undecided += 1;
    return found === undefined || found === 'undecided';
  }

  add({ histories, undecided }: Verdicts): void {
    this.histories += histories;
    this.undecided += undecided;
  }

  /** Whether too many histories were undecided for the run to count as a pass. */
  get isVague(): boolean {
    return this.undecided > Math.max(1, this.histories * undecidedShareMax);
  }

  toString(): string {
    return `${this.undecided} of ${this.histories} histories undecided`;
  }
}
