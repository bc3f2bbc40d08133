/** The budget of one request, and the tasks that run under it. */

import {
  Budget,
  Failure,
  type RepeatableTask,
  runInlineFirst,
  type TaskHost,
  type TaskPool,
} from '#common';
import { callerOf, tenantOf } from '#core/api';
import type { ReadRequest } from '../caller.ts';
import type { MeteringCore } from '../core.ts';

/** A caller who may read all projects has more series, and gets a larger budget. */
const operatorFactor = 10;
const checkEveryMs = 50;

const wordings = {
  query: { subject: 'The query', remedy: 'Ask for a shorter time or fewer series.' },
  write: { subject: 'The write request', remedy: 'Send fewer series and samples at a time.' },
};

export class RequestWork {
  readonly budget: Budget;
  private readonly core: MeteringCore;
  private readonly request: ReadRequest;
  private readonly untilMs: number;

  constructor(
    core: MeteringCore,
    request: ReadRequest,
    kind: keyof typeof wordings = 'query',
    timeoutMs = Number.POSITIVE_INFINITY,
  ) {
    const { requestValuesMax, requestBytesMax, requestProcessorMs } = core.settings;
    const factor = kind === 'query' && request.may('search resource', {}) ? operatorFactor : 1;
    this.core = core;
    this.request = request;
    this.untilMs = core.clock.monotonicMs() + timeoutMs;
    this.budget = new Budget({
      ...wordings[kind],
      valuesMax: factor * requestValuesMax,
      bytesMax: requestBytesMax,
      processorMsMax: factor * requestProcessorMs,
    });
  }

  run<Input, Output, Host>(
    task: RepeatableTask<Input, Output, Host>,
    input: Input,
    host?: Host & TaskHost<Host>,
  ): Promise<Output> {
    const options = { project: tenantOf(callerOf(this.request)), budget: this.budget };
    return runInlineFirst(this.watched, task, input, { ...options, ...(host && { host }) });
  }

  // Stops tasks when the client disconnects or the timeout expires.
  private readonly watched: TaskPool = {
    run: async (task, input, options) => {
      const { clock, pool } = this.core;
      const ending = new AbortController();
      const check = () => {
        const leftMs = this.untilMs - clock.monotonicMs();
        if (this.request.isDisconnected?.() === true)
          ending.abort(new Failure('closed', 'client-left', 'The client has disconnected'));
        else if (leftMs <= 0)
          ending.abort(
            new Failure('busy', 'query-timeout', 'query timed out in expression evaluation'),
          );
        else timer = clock.after(Math.min(checkEveryMs, leftMs), check);
      };
      let timer = clock.after(0, check);
      try {
        return await pool.run(task, input, { ...options, signal: ending.signal });
      } catch (error) {
        throw ending.signal.aborted ? ending.signal.reason : error;
      } finally {
        timer.cancel();
      }
    },
  };
}
