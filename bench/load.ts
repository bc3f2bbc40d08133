/** Starts the load threads, splits jobs among them and sums their results. */
import { Worker } from 'node:worker_threads';
import { Failure } from '#common';
import type { NamedObject } from './lane.ts';
import type { Job, JobReply, LoadResult, WorkerStart } from './load-worker.ts';
import { addTally, newTally } from './tally.ts';
import type { ObjectWorkload } from './workload.ts';

export class Load {
  readonly #workers: readonly Worker[];

  constructor(options: Omit<WorkerStart, 'worker'> & { readonly workers: number }) {
    const { workers, ...start } = options;
    this.#workers = Array.from({ length: workers }, (_, worker) => {
      const workerData: WorkerStart = { ...start, worker };
      return new Worker(new URL('./load-worker.ts', import.meta.url), { workerData });
    });
  }

  async timed(workload: ObjectWorkload, durationS: number): Promise<LoadResult> {
    return await this.#all((worker, count) => {
      const lanes = share(workload.concurrency, worker, count);
      return { kind: 'timed', workload, lanes, durationS };
    });
  }

  /** Runs one operation on each object. The caller must check the errors. */
  async once(
    operation: 'read' | 'write' | 'delete',
    objects: readonly NamedObject[],
    concurrency: number,
  ): Promise<LoadResult> {
    return await this.#all((worker, count) => ({
      kind: 'once',
      operation,
      lanes: Math.max(1, share(concurrency, worker, count)),
      objects: objects.filter((_, at) => at % count === worker),
    }));
  }

  /** Sets the objects that timed deletes may remove. */
  async offer(objects: readonly NamedObject[]): Promise<void> {
    await this.#all((worker, count) => ({
      kind: 'offer',
      objects: objects.filter((_, at) => at % count === worker),
    }));
  }

  async close(): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.terminate()));
  }

  async #all(jobOf: (worker: number, count: number) => Job): Promise<LoadResult> {
    const count = this.#workers.length;
    const answers = await Promise.all(
      this.#workers.map((worker, at) => submit(worker, jobOf(at, count))),
    );
    const tally = newTally();
    for (const answer of answers) addTally(tally, answer.tally);
    return {
      tally,
      elapsedS: Math.max(...answers.map((answer) => answer.elapsedS)),
      utilization: Math.max(...answers.map((answer) => answer.utilization)),
      written: answers.flatMap((answer) => answer.written),
    };
  }
}

const share = (total: number, worker: number, count: number): number =>
  Math.floor(total / count) + (worker < total % count ? 1 : 0);

function submit(worker: Worker, job: Job): Promise<LoadResult> {
  return new Promise((resolve, reject) => {
    const onError = (cause: unknown): void => {
      reject(
        new Failure(
          'bug',
          'bench-worker',
          'A load generator thread failed. Check the cause, or lower --workers',
          { cause },
        ),
      );
    };
    const onExit = (code: number): void => onError(new Error(`exit ${code}`));
    worker.once('error', onError);
    worker.once('exit', onExit);
    worker.once('message', (answer: JobReply) => {
      worker.off('error', onError);
      worker.off('exit', onExit);
      if ('done' in answer) resolve(answer.done);
      else onError(new Error(answer.failed));
    });
    worker.postMessage(job);
  });
}
