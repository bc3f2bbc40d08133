/** One metered run of a job, on the main thread or in a pool thread. */
import { Budget, type Facts, Failure, type FailureKind, isFailure } from '#common';
import { limitExceeded, type Meter, metered } from '../template/meter.ts';
import { isLimit, originalMessageOf } from '../template/problem.ts';
import type { Job } from './job.ts';

interface Refusal {
  readonly kind: FailureKind;
  readonly code: string;
  readonly message: string;
  readonly facts: Facts;
  /** The message without its template path. */
  readonly bare: string;
}

export type Attempt<Output> = { readonly output: Output } | { readonly refusal: Refusal };

export function outputOf<Output>(attempt: Attempt<Output>): Output {
  if ('output' in attempt) return attempt.output;
  const { kind, code, message, facts, bare } = attempt.refusal;
  const cause = bare === message ? undefined : new Failure(kind, code, bare, { worded: true });
  throw new Failure(kind, code, message, { facts, worded: true, cause });
}

/** The budget of a job on the main thread: about 10 ms. */
export const inlineMax = { values: 20_000, bytes: 2 ** 20 };

export interface JobAllowance {
  readonly budget: Budget;
  readonly isStored: boolean;
}

/** Returns undefined, and charges nothing, if the job needs a pool thread. */
export function attemptInline<Input, Output>(
  job: Job<Input, Output>,
  input: Input,
  { budget, isStored }: JobAllowance,
): Attempt<Output> | undefined {
  const trial = new Budget(budget.limits);
  trial.add(budget.used);
  const meter = new JobMeter({ budget: trial, isStored }, 'inline');
  try {
    const result = attempt(job, input, meter);
    if (meter.stop === needsThread) return undefined;
    budget.add({ values: meter.values, bytes: meter.bytes, processorMs: 0 });
    return result;
  } catch (error) {
    if (meter.stop === needsThread) return undefined;
    throw error;
  }
}

export const attemptInThread = <Input, Output>(
  job: Job<Input, Output>,
  input: Input,
  terms: JobAllowance,
): Attempt<Output> => attempt(job, input, new JobMeter(terms, 'thread'));

function attempt<Input, Output>(
  job: Job<Input, Output>,
  input: Input,
  meter: JobMeter,
): Attempt<Output> {
  try {
    const output = metered(meter, () => {
      meter.spend(jobValues, 0);
      return job.run(input);
    });
    // Invariant: a limit holds even if the job has caught its failure.
    if (meter.stop !== undefined) throw meter.stop;
    return { output };
  } catch (thrown) {
    const error = isLimit(thrown) ? thrown : (meter.stop ?? overflowOf(thrown, meter));
    if (!isFailure(error)) throw error;
    const { kind, code, message, facts } = error;
    return { refusal: { kind, code, message, facts, bare: originalMessageOf(error) } };
  }
}

/** The call stack bounds chains of conditions and dependencies. A pool thread's stack is larger. */
function overflowOf(error: unknown, meter: JobMeter): unknown {
  if (!(error instanceof RangeError)) return error;
  meter.requireThread();
  return limitExceeded(`The template is nested too deeply or too large: ${error.message}.`);
}

const jobValues = 10;

const needsThread = new Error('The job needs a thread');

const units: Readonly<Record<string, string>> = {
  values: 'values',
  bytes: 'bytes',
  'processor-time': 'ms of processor time',
  memory: 'bytes of memory',
};

export function asRequestLimit(error: unknown): unknown {
  if (!isFailure(error) || error.code !== 'limit-exceeded') return error;
  const { limit, max } = error.facts;
  return limitExceeded(
    `The templates need more than ${max} ${units[String(limit)]}. Simplify them, or split the stack.`,
  );
}

class JobMeter implements Meter {
  readonly isStored: boolean;
  stop: unknown;
  values = 0;
  bytes = 0;
  private readonly budget: Budget;
  private readonly isInline: boolean;

  constructor({ budget, isStored }: JobAllowance, mode: 'inline' | 'thread') {
    this.budget = budget;
    this.isStored = isStored;
    this.isInline = mode === 'inline';
  }

  spend(values: number, bytes: number): void {
    if (this.stop !== undefined) throw this.stop;
    this.values += values;
    this.bytes += bytes;
    try {
      this.budget.charge(values, bytes);
    } catch (error) {
      this.stop = asRequestLimit(error);
      throw this.stop;
    }
    if (this.values > inlineMax.values || this.bytes > inlineMax.bytes) this.requireThread();
  }

  requireThread(): void {
    if (!this.isInline) return;
    this.stop = needsThread;
    throw needsThread;
  }
}
