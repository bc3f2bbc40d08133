/**
 * Tries mutants against one test file.
 *
 * 1. All tests run without a mutant, which shows the tests in which each one changes anything.
 * 2. Each mutant runs against those, the last killer first and then the cheapest, until one fails.
 * 3. That test runs again without the mutant, and then with it. The failure counts only if the test
 *    passes and then fails again, since it may come from load or from what an earlier mutant left.
 */
import { Failure } from '#common/failure';
import type { Cost, TestTrace, TrialProcess, TrialResult } from './trial-process.ts';

export interface Effort {
  /** No further test of the file starts for a mutant that has taken this long. */
  readonly mutantMsMax: number;
  /** Longer tests are not used. */
  readonly testMsMax: number;
}

/** A mutant is `stalled` if a test twice gives no result with it. Load can cause that too. */
export type Verdict = 'killed' | 'stalled' | 'survived' | 'unreached';

const untraced: Cost = { processorMs: 120_000, idleMs: 120_000 };
const loadingMs = 10_000;
const stalls = ['hung', 'endless', 'exited'];

export class FileTrials {
  private readonly process: TrialProcess;
  private readonly file: string;
  private readonly effort: Effort;
  private tests: readonly TestTrace[] = [];
  /** The cost of the file beyond its tests: its modules, and the hooks of its suites. */
  private fixtureIdleMs = 0;
  private fixtureMs = 0;
  private lastKiller: TestTrace | undefined;
  /** Tests that pass only after the earlier ones of the file. */
  private readonly dependent = new Set<TestTrace>();

  constructor(process: TrialProcess, file: string, effort: Effort) {
    this.process = process;
    this.file = file;
    this.effort = effort;
  }

  async trace(): Promise<void> {
    const trial = { file: this.file, hitsMax: 0, costMax: untraced };
    let result = await this.process.run(trial);
    if (result.failure !== undefined) {
      // An earlier mutant may have left a shared module in a wrong state.
      this.process.stop();
      result = await this.process.run(trial);
    }
    if (result.failure !== undefined) throw this.failsUnmutated(result);
    this.tests = result.tests.toSorted((a, b) => msOf(a.cost) - msOf(b.cost));
    const { processorMs, idleMs } = totalOf(this.tests);
    this.fixtureMs = result.cost.processorMs - processorMs;
    this.fixtureIdleMs = result.cost.idleMs - idleMs;
  }

  async judge(mutant: number): Promise<Verdict> {
    const reaching = this.tests.filter(({ hits }) => hits.has(mutant));
    const usable = reaching.filter(({ cost }) => cost.processorMs <= this.effort.testMsMax);
    // A costly killer would use up the time of the cheap tests.
    const first = usable.filter(
      (test) => test === this.lastKiller && test.cost.processorMs < this.effort.mutantMsMax / 2,
    );
    let spentMs = 0;
    for (const test of new Set([...first, ...usable])) {
      if (spentMs > this.effort.mutantMsMax) break;
      const failure = await this.findFailure(test, mutant);
      if (failure !== undefined) {
        if (stalls.includes(failure)) return 'stalled';
        this.lastKiller = test;
        return 'killed';
      }
      spentMs += test.cost.processorMs;
    }
    return reaching.length > 0 ? 'survived' : 'unreached';
  }

  private async findFailure(test: TestTrace, mutant: number): Promise<string | undefined> {
    const first = await this.run(test, mutant);
    if (first.failure === undefined) return undefined;
    if ((await this.run(test)).failure === undefined) {
      // A loop is measured in steps, so load cannot cause it.
      if (first.failure === 'looped') return first.failure;
      return (await this.run(test, mutant)).failure;
    }
    // Either the process is ruined, by this mutant or an earlier one, or the test is dependent.
    this.process.stop();
    if ((await this.run(test)).failure !== undefined) {
      this.dependent.add(test);
      const control = await this.run(test);
      if (control.failure !== undefined) throw this.failsUnmutated(control);
    }
    const { failure } = await this.run(test, mutant);
    if (failure !== undefined && !this.dependent.has(test)) this.process.stop();
    return failure;
  }

  private run(test: TestTrace, mutant?: number): Promise<TrialResult> {
    const isNeeded = ({ index }: TestTrace) => this.dependent.has(test) && index < test.index;
    const tests = [...this.tests.filter(isNeeded), test];
    const { processorMs, idleMs } = totalOf(tests);
    const extraMs = this.process.isCold ? loadingMs : 0;
    return this.process.run({
      file: this.file,
      only: tests.map(({ index }) => index),
      mutant,
      hitsMax: 20_000 + 100 * (test.hits.get(mutant ?? -1) ?? 0),
      costMax: {
        processorMs: 2000 + 5 * processorMs + this.fixtureMs + extraMs,
        idleMs: 1000 + 3 * idleMs + this.fixtureIdleMs + extraMs,
      },
    });
  }

  private failsUnmutated({ failure }: TrialResult): Failure {
    const message = `${this.file} fails without a mutant (${failure}). Fix it, or name other tests in guard-files.yaml`;
    return new Failure('conflict', 'fails-unmutated', message);
  }
}

const msOf = ({ processorMs, idleMs }: Cost) => processorMs + idleMs;

const totalOf = (tests: readonly TestTrace[]): Cost => ({
  processorMs: tests.reduce((total, { cost }) => total + cost.processorMs, 0),
  idleMs: tests.reduce((total, { cost }) => total + cost.idleMs, 0),
});
