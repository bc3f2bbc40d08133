/**
 * Runs tasks in threads, with a fair share for each project.
 *
 * A task's budget normally stops it. For code that does not charge, such as a library's parser, the
 * pool reads each busy thread's processor time and memory from outside, and ends the thread when it
 * is past a limit. V8's heap limit is only the last resort: it does not count buffers, and
 * `--max-old-space-size` overrides it.
 */
import { fileURLToPath } from 'node:url';
import { MessageChannel, type MessagePort, type Worker } from 'node:worker_threads';
import type { Piscina } from 'piscina';
import { systemClock } from '../clock.ts';
import { Failure } from '../failure.ts';
import { FairGate } from '../shares/fair-gate.ts';
import { type Budget, limitExceeded } from './budget.ts';
import {
  type HostFunctions,
  type Task,
  type TaskOptions,
  type TaskPool,
  taskAborted,
} from './task.ts';
import {
  type Assignment,
  type HostReply,
  heldBytesOf,
  outcomeOf,
  type Report,
  type ThreadMessage,
  unwrap,
} from './task-messages.ts';

export interface ThreadPoolLimits {
  readonly threadsMax: number;
  readonly waitingMax: number;
  /** Heap and buffers of one task, and of all running tasks together. */
  readonly taskBytesMax: number;
  readonly totalBytesMax: number;
  /** A thread that holds more after its task is terminated, which frees its garbage. */
  readonly idleBytesMax: number;
  readonly idleMs: number;
  /** How long a task may hold a thread, waits for its host included. */
  readonly elapsedMsMax: number;
}

const mebibyte = 2 ** 20;

export const threadPoolLimits: ThreadPoolLimits = {
  threadsMax: 4,
  waitingMax: 256,
  taskBytesMax: 320 * mebibyte,
  totalBytesMax: 400 * mebibyte,
  idleBytesMax: 64 * mebibyte,
  idleMs: 20_000,
  elapsedMsMax: 120_000,
};

const checkEveryMs = 10;
/** Time for a task to notice the end of its budget by itself, which saves its thread. */
const graceMs = 100;

/** One thread. Each has its own `Piscina`, so the pool can monitor and terminate it. */
type Lane = Piscina<Assignment, Report>;

interface Running {
  readonly lane: Lane;
  readonly budget: Budget;
  /** Aborted with the failure that the caller gets. */
  readonly ending: AbortController;
  heldBytes: number;
}

export class ThreadPool implements TaskPool {
  private readonly limits: ThreadPoolLimits;
  private readonly gate: FairGate;
  /** A stack: the last used thread has the most compiled code, and the others may exit. */
  private readonly idle: Lane[] = [];
  private readonly running = new Set<Running>();

  constructor(limits: ThreadPoolLimits = threadPoolLimits) {
    this.limits = limits;
    const { threadsMax, waitingMax } = limits;
    this.gate = new FairGate({ name: 'pool threads', inFlightMax: threadsMax, waitingMax });
  }

  get threads(): number {
    return this.running.size + this.idle.filter((lane) => lane.threads.length > 0).length;
  }

  run<Input, Output, Host>(
    task: Task<Input, Output, Host>,
    input: Input,
    options: TaskOptions<Host>,
  ): Promise<Output> {
    const work = async () => unwrap((await this.inLane(task, input, options)).outcome) as Output;
    return this.gate.within(options.project, work, options.signal);
  }

  private async inLane<Host>(
    task: Pick<Task<unknown, unknown>, 'module' | 'name'>,
    input: unknown,
    { budget, host, signal }: TaskOptions<Host>,
  ): Promise<Report> {
    budget.checkTime();
    const lane = this.idle.pop() ?? (await this.newLane());
    const ending = new AbortController();
    const running: Running = { lane, budget, ending, heldBytes: 0 };
    const functions = (host ?? {}) as HostFunctions;
    const { port1, port2: port } = new MessageChannel();
    const release = this.attend(running, port1, functions, signal);
    const assignment: Assignment = {
      module: task.module.href,
      name: task.name,
      input,
      port,
      limits: budget.limits,
      used: budget.used,
      hostNames: Object.keys(functions),
    };
    let isReusable = false;
    try {
      // @ts-expect-error Piscina infers the list's type from the wrong overload of `postMessage`.
      const report = await lane.run(assignment, { transferList: [port], signal: ending.signal });
      budget.add(report.used);
      isReusable = report.heldBytes <= this.limits.idleBytesMax;
      return report;
    } catch (error) {
      if (ending.signal.aborted) throw ending.signal.reason;
      const isFull =
        error instanceof Error && 'code' in error && error.code === 'ERR_WORKER_OUT_OF_MEMORY';
      throw isFull ? limitExceeded(budget.limits, 'memory', this.limits.taskBytesMax) : error;
    } finally {
      release();
      if (isReusable) this.idle.push(lane);
      else await lane.destroy();
    }
  }

  private async newLane(): Promise<Lane> {
    const { Piscina } = await import('piscina');
    const lane: Lane = new Piscina({
      filename: fileURLToPath(new URL('./task-thread.ts', import.meta.url)),
      name: 'runTask',
      minThreads: 0,
      maxThreads: 1,
      idleTimeout: this.limits.idleMs,
      execArgv: [],
      atomics: 'disabled',
      recordTiming: false,
      resourceLimits: {
        // One allocation far past this limit would end the whole process, so it is above ours.
        maxOldGenerationSizeMb: (3 * this.limits.taskBytesMax) / mebibyte,
        maxYoungGenerationSizeMb: 24,
      },
    });
    // Piscina emits the errors of an idle thread, and starts a new one for the next task.
    lane.on('error', (error: Error) => process.emitWarning(error));
    return lane;
  }

  /** Answers the task's calls and watches it, until the returned function is called. */
  private attend(
    running: Running,
    port: MessagePort,
    host: HostFunctions,
    signal: AbortSignal | undefined,
  ): () => void {
    const { ending } = running;
    const abort = () => signal?.aborted === true && ending.abort(taskAborted(signal));
    abort();
    signal?.addEventListener('abort', abort);
    const { elapsedMsMax } = this.limits;
    const deadline = systemClock.after(elapsedMsMax, () =>
      ending.abort(overloaded(`The request did not finish within ${elapsedMsMax / 1_000} s.`)),
    );
    const answer = async (message: ThreadMessage) => {
      if ('startedMs' in message) return this.watch(running, message.startedMs);
      const outcome = await outcomeOf(() => host[message.name]?.(...message.values));
      port.postMessage({ id: message.id, outcome } satisfies HostReply);
    };
    port.on('message', (message: ThreadMessage) => {
      answer(message).catch((error: unknown) => ending.abort(error));
    });
    this.running.add(running);
    return () => {
      this.running.delete(running);
      signal?.removeEventListener('abort', abort);
      deadline.cancel();
      port.close();
    };
  }

  private watch(running: Running, startedMs: number): void {
    const { limits, used } = running.budget;
    const untilMs = startedMs + limits.processorMsMax - used.processorMs + graceMs;
    const check = async (thread: Worker) => {
      const [time, heap] = await Promise.all([thread.cpuUsage(), thread.getHeapStatistics()]);
      if (!this.running.has(running)) return;
      running.heldBytes = heldBytesOf(heap);
      if ((time.user + time.system) / 1_000 > untilMs)
        running.ending.abort(limitExceeded(limits, 'processor-time', limits.processorMsMax));
      else this.checkMemory();
      later();
    };
    const later = () =>
      systemClock.after(checkEveryMs, () => {
        const [thread] = running.lane.threads;
        if (thread === undefined || !this.running.has(running)) return;
        check(thread).catch((error: unknown) => {
          // A thread that has exited cannot be measured, and its task fails with the cause.
          if (running.lane.threads.includes(thread)) running.ending.abort(error);
        });
      });
    later();
  }

  /** Ends the largest task if it is past its own limit, or all together are past theirs. */
  private checkMemory(): void {
    const { taskBytesMax, totalBytesMax } = this.limits;
    const all = [...this.running].filter(({ ending }) => !ending.signal.aborted);
    const [largest] = all.sort((one, other) => other.heldBytes - one.heldBytes);
    if (largest === undefined) return;
    if (largest.heldBytes > taskBytesMax)
      largest.ending.abort(limitExceeded(largest.budget.limits, 'memory', taskBytesMax));
    else if (all.reduce((sum, { heldBytes }) => sum + heldBytes, 0) > totalBytesMax)
      largest.ending.abort(
        overloaded(
          `Running requests together exceed the limit of ${totalBytesMax / mebibyte} MiB of memory.`,
        ),
      );
  }
}

function overloaded(cause: string): Failure {
  const why = `${cause} Retry later.`;
  return new Failure('busy', 'overloaded', why, { facts: { why }, worded: true });
}

/** The pool of this process. It loads nothing and starts no thread before its first task. */
export const threadPool: TaskPool = /* @__PURE__ */ new ThreadPool();
