/**
 * Starts and ends the worker threads of a process, the highest number first. A worker that fails
 * ends the process.
 *
 * A worker ends only when nothing refers to it: it has no connection, no store and no queued work,
 * no call to or from it is pending, and no other thread can read its memory.
 */

import { KeyedLocks, type Logger, pollUntil, ThreadCalls, unlessLate } from '#common';
import type { WorkerRole } from '../process/context.ts';
import type { Machine, Thread, Threads, WorkerStart } from '../process/machine.ts';
import { watchUtilization } from './event-loop.ts';
import { callsOf, type WorkerCalls } from './worker-calls.ts';
import { addCounts } from './worker-metrics.ts';

export interface PoolParts {
  readonly group: Threads;
  readonly start: Omit<WorkerStart, 'self'>;
  readonly machine: Pick<Machine, 'clock' | 'busyMs'>;
  readonly log: Logger;
}

/** A thread does not end while one of its calls waits for a hung disk. */
const terminateMsMax = 2000;
const settleEveryMs = 50;

export class WorkerPool {
  readonly threads: ThreadCalls;
  /** The counters and histograms of the workers that have ended, as JSON. */
  private endedMetrics = '[]';
  private readonly parts: PoolParts;
  /** By number. Includes those that are loading or ending. */
  private readonly spawned = new Map<number, Thread>();
  private readonly meters = new WeakMap<object, () => number>();
  private readonly roles: WorkerRole<never>[] = [];
  private readonly changes = new KeyedLocks();
  /** A worker is taking or leaving its roles. */
  private resizing: Promise<unknown> | undefined;
  private isClosed = false;

  constructor(parts: PoolParts) {
    this.parts = parts;
    this.threads = new ThreadCalls(parts.group.transport);
  }

  /** A worker that starts meanwhile is called too, or takes its roles after the call began. */
  async each<Calls extends object, Result>(
    call: (worker: Calls) => Promise<Result>,
  ): Promise<Result[]> {
    while (this.resizing !== undefined) await this.resizing;
    return await Promise.all(this.running().map((worker) => call(callsOf(this.threads, worker))));
  }

  /** The result takes the role from the workers again. */
  async addRole<Calls extends object>(role: WorkerRole<Calls>): Promise<() => Promise<void>> {
    const onAll = (step: 'join' | 'leave') =>
      Promise.all(this.running().map((one) => role[step](callsOf(this.threads, one), one)));
    await this.changes.within('roles', async () => {
      await onAll('join');
      this.roles.push(role);
    });
    return () =>
      this.changes.within('roles', async () => {
        if (!this.roles.includes(role)) return;
        this.roles.splice(this.roles.indexOf(role), 1);
        await onAll('leave');
      });
  }

  /** Resolves when this many workers run, the main thread included. */
  async start(workers: number): Promise<void> {
    if (workers <= this.threads.running && this.resizing === undefined) return;
    await this.changes.within('threads', async () => {
      const { running } = this.threads;
      const numbers = Array.from({ length: workers - running }, (_, at) => running + at);
      const loads = numbers.map((worker) => this.load(worker));
      try {
        const loaded = numbers.slice(0, await countUntilFailure(loads));
        if (this.isClosed) return;
        await this.resize(() => this.join(loaded));
        await Promise.all(loads);
      } finally {
        for (const worker of numbers) if (worker >= this.threads.running) await this.remove(worker);
      }
    });
  }

  /** Does nothing if the worker still has work. */
  end(worker: number, isUnused: () => boolean): Promise<void> {
    return this.changes.within('threads', async () => {
      const calls = callsOf<never>(this.threads, worker);
      if (worker !== this.threads.running - 1) return;
      for (const role of [...this.roles])
        if ((await role.mayLeave?.(calls, worker)) === false) return;
      await this.resize(async () => {
        if (!isUnused() || this.isClosed) return;
        try {
          await this.leave(worker, this.roles);
        } finally {
          this.threads.running = worker;
        }
      }).finally(() => worker === this.threads.running && this.remove(worker));
    });
  }

  /** Of each running worker's event loop, since the last call. */
  takeUtilizations(): number[] {
    return [0, ...this.running()].map((worker) => {
      const { machine } = this.parts;
      const thread = this.spawned.get(worker) ?? machine;
      const meter =
        this.meters.get(thread) ?? watchUtilization({ ...thread, clock: machine.clock });
      this.meters.set(thread, meter);
      return meter();
    });
  }

  async close(): Promise<void> {
    this.isClosed = true;
    const ended = [...this.spawned.values()].map((worker) => worker.terminate());
    await unlessLate(this.parts.machine.clock, terminateMsMax, Promise.all(ended));
    this.parts.group.close();
  }

  private running(): number[] {
    return Array.from({ length: this.threads.running - 1 }, (_, at) => at + 1);
  }

  private control(worker: number): WorkerCalls {
    return callsOf(this.threads, worker);
  }

  private resize(work: () => Promise<void>): Promise<void> {
    return this.changes.within('roles', async () => {
      const done = work();
      this.resizing = Promise.allSettled([done]).then(() => {
        this.resizing = undefined;
      });
      await this.resizing;
      await done;
    });
  }

  /** The slow part of a start, which holds nothing else up. */
  private async load(self: number): Promise<void> {
    const { group, start, log } = this.parts;
    const worker = await group.spawn({ ...start, self }, (error) => {
      log.fatal({ err: error, worker: self }, 'a worker failed; ending the process');
      throw error;
    });
    if (this.isClosed) return await worker.terminate();
    this.spawned.set(self, worker);
    for (const role of [...this.roles]) await role.load?.(callsOf<never>(this.threads, self));
  }

  /** All at once, because each step waits for a turn of the saturated main thread. */
  private async join(workers: readonly number[]): Promise<void> {
    const all = [...this.running(), ...workers];
    const connect = (worker: number) =>
      all.filter((other) => other < worker).flatMap((other) => this.connect(worker, other));
    await Promise.all(workers.flatMap(connect));
    const joins = workers.map((worker) => this.takeRoles(worker).then(() => worker));
    const joined = await countUntilFailure(joins);
    this.threads.running += joined;
    // Running workers have no gap in their numbers. The first failure is the one to report.
    const undo = async (join: Promise<number>) => this.leave(await join, this.roles);
    await Promise.allSettled(joins.slice(joined).map(undo));
    await Promise.all(joins);
  }

  private connect(one: number, other: number): Promise<void>[] {
    this.parts.group.link(one, other);
    return [this.control(one).connect(), this.control(other).connect()];
  }

  private async takeRoles(worker: number): Promise<void> {
    const taken: WorkerRole<never>[] = [];
    try {
      for (const role of this.roles) {
        taken.push(role);
        await role.join(callsOf<never>(this.threads, worker), worker);
      }
    } catch (error) {
      // The first failure is the one to report.
      await Promise.allSettled([this.leave(worker, taken)]);
      throw error;
    }
  }

  private async leave(worker: number, roles: readonly WorkerRole<never>[]): Promise<void> {
    const steps = new AsyncDisposableStack();
    for (const role of roles)
      steps.defer(() => role.leave(callsOf<never>(this.threads, worker), worker));
    await steps.disposeAsync();
  }

  /** Ends a thread that has left its roles. */
  private async remove(worker: number): Promise<void> {
    const { clock } = this.parts.machine;
    const thread = this.spawned.get(worker);
    if (thread !== undefined) {
      const calls = this.control(worker);
      const isSettled = async () => {
        if (this.isClosed) return true;
        const waits = await this.each((other: WorkerCalls) => other.isWaitingFor(worker));
        return (
          !waits.includes(true) && (await calls.isSettled()) && !this.threads.isWaitingFor(worker)
        );
      };
      const polling = { clock, everyMs: settleEveryMs, limitMs: Number.POSITIVE_INFINITY };
      await pollUntil(polling, isSettled);
      if (this.isClosed) return;
      const metrics = await calls.metrics();
      this.endedMetrics = await addCounts(this.endedMetrics, metrics);
      this.spawned.delete(worker);
      const mappings = await calls.disownMappings();
      await calls.flushLog();
      // A scrape may have called it meanwhile.
      await pollUntil(polling, () => !this.threads.isWaitingFor(worker));
      await thread.terminate(mappings);
    }
    this.parts.group.disconnect(worker);
    await this.each((other: WorkerCalls) => other.disconnect(worker));
  }

  /** As JSON. Counters never fall, so a worker that has just ended is counted exactly once. */
  async metrics(): Promise<string[]> {
    for (;;) {
      const { endedMetrics } = this;
      const own = await Promise.all(
        [...this.spawned.keys()].map((one) => this.control(one).metrics()),
      );
      if (endedMetrics === this.endedMetrics) return [endedMetrics, ...own];
    }
  }
}

/** Waits for all, and counts those before the first that failed. */
async function countUntilFailure(work: readonly Promise<unknown>[]): Promise<number> {
  const failed = (await Promise.allSettled(work)).findIndex(({ status }) => status === 'rejected');
  return failed < 0 ? work.length : failed;
}
