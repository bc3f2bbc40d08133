/** Long computations let others go on now and then, and end when nobody waits for them any more. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Failure } from '#common';

/** A few milliseconds of work. */
const valuesAtOnce = 20_000;

export class Pace {
  private readonly hasLeft: () => boolean;
  private readonly isLate: () => boolean;
  private left = valuesAtOnce;

  /** Asked whether the client has gone, and whether its timeout has passed. */
  constructor(hasLeft: () => boolean, isLate = () => false) {
    this.isLate = isLate;
    this.hasLeft = hasLeft;
  }

  /** Whether it is time to rest, after so many more values. */
  isDue(values: number): boolean {
    this.left -= values;
    return this.left <= 0;
  }

  async rest(): Promise<void> {
    this.left = valuesAtOnce;
    await nextTurn();
    if (this.hasLeft())
      throw new Failure('closed', 'client-left', 'Nobody waits for the answer any more');
    if (this.isLate())
      throw new Failure('busy', 'query-timeout', 'query timed out in expression evaluation');
  }
}
