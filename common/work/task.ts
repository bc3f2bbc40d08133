/** Tasks: computations on users' input that run outside the event loop that serves requests. */
import { Failure } from '../failure.ts';
import type { Budget } from './budget.ts';

/** Asynchronous functions that a task calls in the thread that started it, to read data. */
export type TaskHost<Host> = {
  readonly [Name in keyof Host]: (...values: never[]) => Promise<unknown>;
};

export interface TaskContext<Host = undefined> {
  readonly budget: Budget;
  readonly host: Host;
}

/** Input, output and all that passes to and from the host are copied as by `structuredClone`. */
export type TaskFunction<Input, Output, Host = undefined> = (
  input: Input,
  context: TaskContext<Host>,
) => Output | Promise<Output>;

/** The export `name` of `module`, which is a `TaskFunction`. */
export interface Task<Input, Output, Host = undefined> {
  readonly module: URL;
  readonly name: string;
  /** Never set: the field only carries the types. */
  readonly signature?: TaskFunction<Input, Output, Host>;
}

export interface TaskOptions<Host> {
  /** The project whose share of the pool the task uses. */
  readonly project: string;
  readonly budget: Budget;
  readonly host?: Host & TaskHost<Host>;
  /** Ends the task, whether it waits or runs. */
  readonly signal?: AbortSignal;
}

export interface TaskPool {
  run<Input, Output, Host>(
    task: Task<Input, Output, Host>,
    input: Input,
    options: TaskOptions<Host>,
  ): Promise<Output>;
}

export type HostFunctions = Readonly<Record<string, (...values: unknown[]) => Promise<unknown>>>;

export async function loadTask<Input, Output, Host>(
  module: string,
  name: string,
): Promise<TaskFunction<Input, Output, Host>> {
  const exported: Readonly<Record<string, unknown>> = await import(module);
  if (typeof exported[name] === 'function')
    return exported[name] as TaskFunction<Input, Output, Host>;
  const message = 'The module of the thread does not export the task. Report this as a bug';
  throw new Failure('bug', 'task-missing', message, { facts: { module, name } });
}

export const taskAborted = (signal: AbortSignal): Failure =>
  new Failure('closed', 'task-aborted', 'The request was cancelled', { cause: signal.reason });

/**
 * For tests and simulations: runs tasks in the caller's thread and copies data as a thread would.
 * Values and bytes are limited. Processor time and memory are not, so a run does not depend on the
 * machine.
 */
export const inProcessPool: TaskPool = {
  async run<Input, Output, Host>(
    task: Task<Input, Output, Host>,
    input: Input,
    { budget, host, signal }: TaskOptions<Host>,
  ): Promise<Output> {
    const run = await loadTask<Input, Output, Host>(task.module.href, task.name);
    const check = () => {
      if (signal?.aborted === true) throw taskAborted(signal);
    };
    const copying = Object.entries((host ?? {}) as HostFunctions).map(([name, call]) => [
      name,
      async (...values: unknown[]) => {
        check();
        return structuredClone(await call(...structuredClone(values)));
      },
    ]);
    check();
    const context = { budget, host: Object.fromEntries(copying) as Host };
    return structuredClone(await run(structuredClone(input), context));
  },
};
