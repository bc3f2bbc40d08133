/** The clock, randomness, trace and violations of one run of a cluster simulation. */

import { createHash } from 'node:crypto';
import { assert, isFailure, type Random, type VirtualClock } from '#common';
import { TestReplicas } from '../../../quorum/testing/world.ts';
import type { SimulationReport } from '../simulation/simulation.ts';
import type { SimulationOptions } from '../simulation/simulation-options.ts';
import { Verdicts } from '../simulation/verdicts.ts';

export class SimulationRun {
  readonly world: TestReplicas;
  readonly clock: VirtualClock;
  readonly random: Random;
  readonly violations = new Set<string>();
  readonly trace = createHash('sha256');
  operations = 0;
  messages = 0;
  faults = 0;
  protected readonly options: SimulationOptions;

  constructor(options: SimulationOptions) {
    this.options = options;
    this.world = new TestReplicas({ seed: options.seed });
    this.clock = this.world.clock;
    this.random = this.world.random;
  }

  get days(): number {
    return this.clock.monotonicMs() / 86_400_000;
  }

  get isOver(): boolean {
    return this.days >= this.options.days || this.violations.size > 0;
  }

  report(): SimulationReport {
    const { days, operations, messages, faults } = this;
    return {
      seed: this.options.seed,
      days,
      operations,
      messages,
      faults,
      violations: [...this.violations],
      reclaimedBlobs: 0,
      verdicts: new Verdicts(),
      trace: this.trace.digest('hex').slice(0, 16),
    };
  }

  pick<T>(choices: readonly T[]): T {
    const choice = choices[Math.floor(this.random.unit() * choices.length)];
    assert(choice !== undefined, 'there is a choice');
    return choice;
  }

  note(event: string): void {
    const line = `${this.clock.monotonicMs().toFixed(0)} ${event}`;
    this.trace.update(line);
    this.options.onEvent?.(line);
  }

  fault(event: string): void {
    this.faults++;
    this.note(event);
  }

  check(holds: boolean, violation: string): void {
    if (!holds) this.violations.add(violation);
  }

  /** Returns the code of an expected failure, or undefined on success. */
  async attempt(work: () => Promise<unknown>): Promise<string | undefined> {
    try {
      await work();
      return undefined;
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      return error.code;
    }
  }
}
