/** The trace and the violations of a simulation that runs on the simulated storage network. */
import { createHash } from 'node:crypto';
import type { VirtualClock } from '#common';
import type { SimulationOptions } from './simulation-options.ts';
import { Verdicts } from './verdicts.ts';

export class Trace {
  readonly violations: string[] = [];
  private readonly hash = createHash('sha256');
  private readonly time: VirtualClock;
  private readonly options: SimulationOptions;

  constructor(time: VirtualClock, options: SimulationOptions) {
    this.time = time;
    this.options = options;
  }

  readonly add = (what: string): void => {
    this.hash.update(`${this.time.monotonicMs().toFixed(3)} ${what}\n`);
  };

  /** Like `add`, but `--events` also prints it. */
  readonly note = (what: string): void => {
    this.add(what);
    this.options.onEvent?.(`${(this.time.monotonicMs() / 60_000).toFixed(3)} min  ${what}`);
  };

  readonly report = (violation: string): void => {
    this.note(`VIOLATION ${violation}`);
    this.violations.push(violation);
  };

  /** Returns the run's report, except for its counts of operations, messages and faults. */
  finish() {
    return {
      seed: this.options.seed,
      violations: this.violations,
      days: this.time.monotonicMs() / 86_400_000,
      reclaimedBlobs: 0,
      verdicts: new Verdicts(),
      trace: this.hash.digest('hex').slice(0, 16),
    };
  }
}
