/**
 * Runs jobs under the single budget of a request or an operation step.
 *
 * A job starts on the main thread, where ordinary templates take a few milliseconds. If it exceeds
 * a small allowance, or reaches work of unknown cost (YAQL, backtracking patterns), it restarts in
 * a pool thread with a heap limit and a deadline. Its result and its charge are the same.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { setImmediate } from 'node:timers/promises';
import { Budget, type Task, type Usage } from '#common';
import type { StackCore } from '../core.ts';
import { limitExceeded } from '../template/meter.ts';
import {
  type Attempt,
  asRequestLimit,
  attemptInline,
  inlineMax,
  type JobAllowance,
  outputOf,
} from './attempt.ts';
import type { Job } from './job.ts';
import type { JobRequest } from './thread.ts';
import { packed, unpacked } from './transfer.ts';

export interface JobOwner {
  readonly core: StackCore;
  /** Pool threads are shared fairly between projects. */
  readonly stack: { readonly project_id: string };
}

class Account {
  readonly budget: Budget;
  /** Jobs run in sequence, so the remaining budget is exact and a request holds one thread. */
  turn: Promise<unknown> = Promise.resolve();
  yieldedAt: Usage;

  constructor({ settings }: Pick<StackCore, 'settings'>, factor = 1) {
    this.budget = new Budget({
      subject: 'The template',
      remedy: 'Make it smaller.',
      valuesMax: factor * settings.requestValuesMax,
      bytesMax: factor * settings.requestBytesMax,
      processorMsMax: factor * settings.requestProcessorMs,
    });
    this.yieldedAt = this.budget.used;
  }
}

/** The budget is in the async context, since nested attributes are evaluated many calls deep. */
const scopes = new AsyncLocalStorage<{ account?: Account }>();

/** All jobs of `work` share one budget. A job outside such a scope gets its own. */
export const withBudget = <T>(work: () => Promise<T>): Promise<T> => scopes.run({}, work);

function accountOf(core: StackCore): Account {
  const scope = scopes.getStore() ?? {};
  scope.account ??= new Account(core);
  return scope.account;
}

/** Earlier versions stored stacks without a budget, and those must still open. */
const storedFactor = 4;

/** With `stored`, the job reads a stored stack and gets a larger budget of its own. */
export function compute<Input, Output>(
  owner: JobOwner,
  job: Job<Input, Output>,
  input: Input,
  origin?: 'stored',
): Promise<Output> {
  const isStored = origin === 'stored';
  const account = isStored ? new Account(owner.core, storedFactor) : accountOf(owner.core);
  const done = account.turn.then(async () => {
    const terms = { budget: account.budget, isStored };
    const attempt = attemptInline(job, input, terms) ?? (await inThread(owner, job, input, terms));
    await letOthersRun(account);
    return outputOf(attempt);
  });
  account.turn = Promise.allSettled([done]).then(() => undefined);
  return done;
}

async function letOthersRun(account: Account): Promise<void> {
  const { budget, yieldedAt } = account;
  const { values, bytes } = budget.used;
  if (values - yieldedAt.values < inlineMax.values && bytes - yieldedAt.bytes < inlineMax.bytes)
    return;
  account.yieldedAt = budget.used;
  await setImmediate();
}

const task: Task<JobRequest, Attempt<unknown>> = {
  module: new URL('./thread.ts', import.meta.url),
  name: 'runJob',
};

async function inThread<Input, Output>(
  { core, stack }: JobOwner,
  job: Job<Input, Output>,
  input: Input,
  { budget, isStored }: JobAllowance,
): Promise<Attempt<Output>> {
  const order = { name: job.name, input: packed(job.narrow?.(input) ?? input), isStored };
  try {
    const attempt = await core.pool.run(task, order, { project: stack.project_id, budget });
    return unpacked(attempt) as Attempt<Output>;
  } catch (error) {
    const refusal = asRequestLimit(error);
    // A terminated thread has not reported its time, so the request's budget is exhausted.
    if (refusal !== error)
      budget.add({ values: 0, bytes: 0, processorMs: budget.limits.processorMsMax + 1 });
    throw refusal;
  }
}

/** Charges for a part of a response that repeats for each stack or resource. */
export function chargeResponse<T extends object>(core: StackCore, part: T): T {
  const { budget } = accountOf(core);
  budget.add({ values: 0, bytes: JSON.stringify(part).length, processorMs: 0 });
  const { bytesMax } = budget.limits;
  if (budget.used.bytes <= bytesMax) return part;
  throw limitExceeded(
    `The response would have more than ${bytesMax} bytes. Request fewer stacks or resources at a time.`,
  );
}
