/** Runs small tasks inline, since starting a thread would take longer than the task. */
import { isFailure } from '../failure.ts';
import { Budget } from './budget.ts';
import type { Task, TaskFunction, TaskOptions, TaskPool } from './task.ts';

/** A task that charges its work in advance and has no side effects, so it can run twice. */
export interface RepeatableTask<Input, Output, Host = undefined> extends Task<Input, Output, Host> {
  readonly run: TaskFunction<Input, Output, Host>;
  /** What the task may use in the caller's thread. */
  readonly inlineMax: { readonly values: number; readonly bytes: number };
}

/** Reruns the task in the pool if it exceeds `inlineMax`. Only the final run is charged. */
export async function runInlineFirst<Input, Output, Host>(
  pool: TaskPool,
  task: RepeatableTask<Input, Output, Host>,
  input: Input,
  options: TaskOptions<Host>,
): Promise<Output> {
  const { budget } = options;
  const { limits, used } = budget;
  const trial = new Budget({
    ...limits,
    valuesMax: Math.min(task.inlineMax.values, limits.valuesMax - used.values),
    bytesMax: Math.min(task.inlineMax.bytes, limits.bytesMax - used.bytes),
  });
  try {
    const output = await task.run(input, { budget: trial, host: options.host as Host });
    budget.add(trial.used);
    return output;
  } catch (error) {
    if (!isFailure(error) || error.code !== 'limit-exceeded') throw error;
  }
  return await pool.run(task, input, options);
}
